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

func TestProbeMeasuresAnIdleDisk(t *testing.T) {
	for name, c := range map[string]struct {
		takes, want time.Duration
		err         error
		bad, failed bool
	}{
		"good":      {takes: time.Millisecond, want: time.Millisecond},
		"slow":      {takes: 4 * time.Second, want: 4 * time.Second},
		"full":      {takes: time.Millisecond, want: time.Millisecond, err: syscall.ENOSPC},
		"hanging":   {takes: time.Hour, want: 57 * time.Second, bad: true},
		"read-only": {takes: time.Millisecond, want: 5 * time.Second, err: syscall.EROFS, bad: true, failed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, changes := watched(t, func() error {
				time.Sleep(c.takes)
				return c.err
			})
			time.Sleep(time.Minute)
			took, failed := w.Measure()
			if took.Round(time.Millisecond) != c.want || failed != c.failed || w.Bad() != c.bad || c.bad != (changes.Load() == 1) {
				t.Errorf("%s: it takes %s, fails: %t, and is bad: %t, after %d changes", name, took, failed, w.Bad(), changes.Load())
			}
			if again, failed := w.Measure(); again != took || failed {
				t.Errorf("%s: without further work, it takes %s, and fails: %t", name, again, failed)
			}
		})
	}
}

func TestProbesComeSoonerOnlyInAHurry(t *testing.T) {
	for hurries, want := range map[bool]int32{false: 20, true: 120} {
		synctest.Test(t, func(t *testing.T) {
			var probes atomic.Int32
			w, _ := watched(t, func() error { probes.Add(1); return nil })
			for range 601 {
				if hurries {
					w.Hurry()
				}
				time.Sleep(100 * time.Millisecond)
			}
			if probes.Load() != want {
				t.Errorf("there were %d probes in a minute, want %d", probes.Load(), want)
			}
		})
	}
}

func TestDiskIsBadUntilNoWriterIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := watched(t, func() error { return nil })
		for n, step := range []struct {
			writer     string
			stuck, bad bool
		}{{"keys", true, true}, {"databases", true, true}, {"keys", false, true}, {"databases", false, false}} {
			w.Report(step.writer, step.stuck)
			time.Sleep(time.Minute)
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
