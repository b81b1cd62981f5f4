package diskwatch

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
)

// watched runs a watch whose probes call write. It returns the number of changes, too.
func watched(t *testing.T, write func() error) (*Watch, *atomic.Int32) {
	t.Helper()
	changes := new(atomic.Int32)
	w := New(Config{
		Limit: 5 * time.Second, Alone: func() bool { return false }, Changed: func() { changes.Add(1) },
		Log: slog.New(slog.DiscardHandler),
	})
	w.write = func(string) error { return write() }
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- w.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return w, changes
}

func TestStateChangesOnceWhileADiskStaysTheSame(t *testing.T) {
	for name, c := range map[string]struct {
		seconds []int // of the probes, in turns
		err     error
		changes int32
	}{
		"good":             {[]int{0}, nil, 0},
		"slow":             {[]int{4}, nil, 0},
		"full":             {[]int{0}, syscall.ENOSPC, 0},
		"hanging":          {[]int{1e4}, nil, 1},
		"read-only":        {[]int{0}, syscall.EROFS, 1},
		"around the limit": {[]int{6, 3, 4}, nil, 1},
		"stalling often":   {[]int{6, 0, 0, 0}, nil, 3}, // it gets a second chance
	} {
		synctest.Test(t, func(t *testing.T) {
			probes := 0
			w, changes := watched(t, func() error {
				time.Sleep(time.Duration(c.seconds[probes%len(c.seconds)]) * time.Second)
				probes++
				return c.err
			})
			time.Sleep(time.Hour)
			if changes.Load() != c.changes || w.Bad() != (c.changes > 0) {
				t.Errorf("%s: bad is %t after %d changes, want %d", name, w.Bad(), changes.Load(), c.changes)
			}
		})
	}
}

func TestDiskIsBadUntilNoWriterIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := watched(t, func() error { return nil })
		for n, step := range []struct {
			writer string
			stuck  bool
			wait   time.Duration
			bad    bool
		}{
			{"keys", true, 0, true},
			{"keys", false, time.Millisecond, false},
			{"keys", false, relapseWithin, false},
			{"keys", true, 0, true},
			{"databases", true, time.Minute, true},
			{"keys", false, time.Minute, true},
			{"databases", false, time.Second, false},
			{"keys", true, 0, true},
			{"keys", false, probation - time.Second, true},
			{"keys", false, 2 * time.Second, false},
		} {
			w.Report(step.writer, step.stuck)
			time.Sleep(step.wait)
			if w.Bad() != step.bad {
				t.Fatalf("after step %d, bad is %t", n, w.Bad())
			}
		}
	})
}

func TestProbeWritesARealFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "probe")
	if err := writeProbe(path); err != nil {
		t.Error(err)
	}
	if err := writeProbe(filepath.Join(path, "below a file")); err == nil || isShortage(err) {
		t.Errorf("an impossible write returns %v", err)
	}
}

func TestDiskIsBadIfOnlyItsSyncsFail(t *testing.T) {
	dir := t.TempDir()
	disktest.Intercept(t, dir, func(*os.File) error { return syscall.EIO })
	w := New(Config{Path: filepath.Join(dir, "probe"), Limit: time.Hour, Changed: func() {}, Log: slog.New(slog.DiscardHandler)})
	w.probe()
	if !w.Bad() {
		t.Error("the disk counts as good")
	}
}
