package journal

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
)

func always(err error) func(string) error { return func(string) error { return err } }

func TestDiskErrorIsReportedAndRetried(t *testing.T) {
	for _, c := range []struct {
		err  syscall.Errno
		hint string
	}{
		{syscall.ENOSPC, "free space on the disk of "},
		{syscall.EDQUOT, "free space on the disk of "},
		{syscall.EIO, "check the disk of "},
		{syscall.EROFS, "mount the disk of "},
		{syscall.EACCES, "writable for the user"},
	} {
		t.Run(c.err.Error(), func(t *testing.T) {
			disk, log := disktest.New(t, t.TempDir()), newLogged()
			cfg := Config{Dir: disk.Dir, Retry: time.Millisecond, Log: slog.New(log)}
			j, _, stop := start(t, cfg)
			wait(t, j.Put(record("a", 0, 1)))
			disk.BeforeSync(always(c.err))
			first := j.Put(record("b", 0, 1))
			err := first.Wait(t.Context())
			if !errors.Is(err, c.err) || !strings.Contains(err.Error(), c.hint) || !strings.Contains(err.Error(), cfg.Dir) {
				t.Fatalf("got %v", err)
			}
			if err := j.Trouble(); !errors.Is(err, c.err) {
				t.Fatalf("its trouble is %v", err)
			}
			if n := testutil.ToFloat64(j.metrics.failures); n == 0 {
				t.Fatal("it counts no failure")
			}
			j.Remove("a", 0)
			second := j.Put(record("c", 0, 1))
			if err := second.Wait(t.Context()); !errors.Is(err, c.err) {
				t.Fatalf("got %v", err)
			}
			disk.BeforeSync(nil)
			for second.Wait(t.Context()) != nil { // each tells how it stands
				time.Sleep(time.Millisecond)
			}
			wait(t, first)
			if err := j.Trouble(); err != nil {
				t.Fatalf("after it was overcome, its trouble is %v", err)
			}
			for log.at(slog.LevelInfo) == 0 && t.Context().Err() == nil { // logged just after the error is cleared
				time.Sleep(time.Millisecond)
			}
			if errors, infos := log.at(slog.LevelError), log.at(slog.LevelInfo); errors != 1 || infos != 1 {
				t.Fatalf("logged %d errors and %d other lines", errors, infos)
			}
			stop()
			_, found := open(t, cfg)
			if got := describe(byID(found.Records)); got != "b/0/1 c/0/1" || len(found.Damage) != 0 {
				t.Fatalf("holds %s, damage %v", got, found.Damage)
			}
		})
	}
}

func TestStartOnAFullDiskKeepsTheOldFile(t *testing.T) {
	s := newSample(t)
	cfg := written(t, s.data)
	disktest.New(t, cfg.Dir).BeforeSync(always(syscall.ENOSPC))
	cfg.Retry = time.Millisecond
	j, _ := open(t, cfg)
	stop := run(j)
	if err := j.Put(record("x", 0, 1)).Wait(t.Context()); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v", err)
	}
	if err := stop(); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("ended with %v", err)
	}
	expect(t, cfg, s.without(t, -1))
	entries, err := os.ReadDir(cfg.Dir)
	if err != nil || len(entries) != 1 {
		t.Fatalf("attempts left %v, %v", entries, err)
	}
}

func TestFailedCompactionLosesNothing(t *testing.T) {
	log := newLogged()
	cfg := Config{Dir: t.TempDir(), CompactAbove: 1, Log: slog.New(log)}
	j, _, stop := start(t, cfg)
	wait(t, j.Put(record("a", 0, 0)))
	if err := os.Mkdir(j.path+".new", 0o700); err != nil {
		t.Fatal(err)
	}
	for n := range uint64(50) {
		wait(t, j.Put(record("a", 0, n)))
	}
	if n := log.at(slog.LevelWarn); n < 1 || n > 5 {
		t.Fatalf("%d warnings", n)
	}
	stop()
	_, found := open(t, cfg)
	if got := describe(byID(found.Records)); got != "a/0/49" || len(found.Damage) != 0 {
		t.Fatalf("holds %s, damage %v", got, found.Damage)
	}
}

// After a failed directory sync, it is unknown which file the name refers to. Appending to either
// could lose entries.
func TestCompactionIsRepeatedAfterAFailedDirectorySync(t *testing.T) {
	disk := disktest.New(t, t.TempDir())
	cfg := Config{Dir: disk.Dir, CompactAbove: 1, Retry: time.Millisecond}
	j, _, stop := start(t, cfg)
	wait(t, j.Put(record("a", 0, 0)))
	// The sync fails until a ticket has reported it. A retry that succeeds first would hide the error.
	var reported atomic.Bool
	disk.BeforeSync(func(path string) error {
		if path == cfg.Dir && !reported.Load() {
			return syscall.EIO
		}
		return nil
	})
	for n := range uint64(20) {
		ticket := j.Put(record("a", 0, n))
		for ticket.Wait(t.Context()) != nil {
			reported.Store(true)
			time.Sleep(time.Millisecond)
		}
		data, err := os.ReadFile(filepath.Join(cfg.Dir, fileName))
		if err != nil {
			t.Fatal(err)
		}
		if c, err := decode(data); err != nil || c.records["a"].GetRevision() != n {
			t.Fatalf("the file has revision %d and not %d, %v", c.records["a"].GetRevision(), n, err)
		}
	}
	if !reported.Load() {
		t.Fatal("no compaction failed")
	}
	stop()
}

func TestDamagedFileIsReplacedEvenIfItCannotBeKeptAside(t *testing.T) {
	s := newSample(t)
	cfg := written(t, s.data[:s.ends[5]+1])
	log := newLogged()
	cfg.Log = slog.New(log)
	j, _ := open(t, cfg)
	if err := errors.Join(os.Remove(j.path), run(j)()); err != nil {
		t.Fatal(err)
	}
	expect(t, cfg, s.without(t, 6))
	if log.at(slog.LevelWarn) != 1 {
		t.Fatalf("logged %v", log.lines)
	}
}

func TestHangingDiskBlocksOnlyWaiters(t *testing.T) {
	disk := disktest.New(t, t.TempDir())
	cfg := Config{Dir: disk.Dir, FlushTimeout: 10 * time.Millisecond}
	j, _ := open(t, cfg)
	stop := run(j)
	wait(t, j.SetMeta("epoch", []byte{1}))
	hanging, answer := make(chan struct{}), make(chan struct{})
	hang := sync.OnceFunc(func() { close(hanging) })
	disk.BeforeSync(func(string) error {
		hang()
		<-answer
		return nil
	})
	first := j.Put(record("a", 0, 1))
	<-hanging
	if j.Writing() <= 0 || j.Trouble() != nil {
		t.Errorf("while the disk hangs the journal has written for %s, and its trouble is %v", j.Writing(), j.Trouble())
	}
	for n := range uint64(1000) { // what comes and goes is not remembered
		j.Put(record("b", 0, n))
		j.Put(record("c", 0, n))
		j.Remove("c", 0)
		j.Put(record(string(rune('d'+n)), 0, n))
		j.Remove(string(rune('d'+n)), 0)
	}
	j.mu.Lock()
	changes := len(j.changes)
	j.mu.Unlock()
	if changes != 1 {
		t.Fatalf("%d changes are kept for one instance", changes)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	for _, ticket := range []Ticket{first, j.SetMeta("epoch", []byte{2})} {
		if err := ticket.Wait(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v", err)
		}
	}
	if err := stop(); err == nil || !strings.Contains(err.Error(), "has not responded") {
		t.Fatalf("ended with %v", err)
	}
	close(answer)
	wait(t, first)
	for j.Writing() != 0 && t.Context().Err() == nil { // the rest is written
		time.Sleep(time.Millisecond)
	}
}
