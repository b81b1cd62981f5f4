package diskwatch

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/disktime"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// probeEvery is the interval between probes, and probeSoon the same while a disk is slow or stuck.
	probeEvery, probeSoon = 3 * time.Second, 500 * time.Millisecond
	// prober is the name under which the probe reports.
	prober = "probe"
)

// Config configures a [Watch]. All fields are required.
type Config struct {
	// Path is the file that the probe writes.
	Path string
	// Limit is the time after which a write is stuck.
	Limit time.Duration
	// Alone reports whether there is no node that could take over. A good disk isn't probed then.
	Alone func() bool
	// Changed is called after the result of [Watch.Bad] has changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Watch holds the state of a disk. It is safe for concurrent use.
type Watch struct {
	cfg     Config
	write   func(path string) error
	hurried chan struct{} // has a token when the next probe should come soon
	bad     atomic.Bool   // changes only under mu
	probed  atomic.Int64  // see [Watch.Probed]

	mu     sync.Mutex      // guards the fields below
	stuck  map[string]bool // the writers whose write hangs or fails
	totals disktime.Totals // at the last measurement
	took   time.Duration   // by the operations that ended last
}

// New returns the watch of a good disk.
func New(cfg Config) *Watch {
	return &Watch{cfg: cfg, write: writeProbe, hurried: make(chan struct{}, 1), stuck: map[string]bool{}, totals: disktime.Read()}
}

// Bad reports whether a write hangs or fails.
func (w *Watch) Bad() bool { return w.bad.Load() }

// Probed returns how long the last probe has taken for its one sync, or 0 if it has failed.
func (w *Watch) Probed() time.Duration { return time.Duration(w.probed.Load()) }

// Report records whether the current write of a writer hangs or fails.
func (w *Watch) Report(writer string, stuck bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stuck[writer] = true
	if !stuck {
		delete(w.stuck, writer)
	}
	if bad := len(w.stuck) > 0; w.bad.Swap(bad) != bad {
		w.cfg.Changed()
	}
}

// Measure returns how long the disk takes at present, and whether it has returned an error since
// the last call. A stuck write counts at least with the limit.
func (w *Watch) Measure() (took time.Duration, failed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, now := w.totals, disktime.Read()
	if typical, anyEnded := now.Typical(before); anyEnded {
		w.took = typical
	}
	w.totals, took = now, max(w.took, now.Oldest)
	if w.Bad() {
		took = max(took, w.cfg.Limit)
	}
	return took, now.Errors > before.Errors
}

// Hurry makes the next probe come soon.
func (w *Watch) Hurry() { wake.Up(w.hurried) }

// Run probes the disk until ctx ends.
func (w *Watch) Run(ctx context.Context) error {
	for began := time.Now(); retry.Pause(ctx, probeSoon-time.Since(began)); {
		select {
		case <-time.After(probeEvery - probeSoon):
		case <-w.hurried:
		case <-ctx.Done():
			return nil
		}
		began = time.Now()
		if w.Bad() || !w.cfg.Alone() {
			w.probe()
		}
	}
	return nil
}

func (w *Watch) probe() {
	reported := make(chan struct{})
	stop := AfterHang(w.cfg.Limit, func() {
		defer close(reported)
		w.probeFailed(errors.New("a write hangs"))
	})
	began, op := time.Now(), disktime.Begin()
	err := w.write(w.cfg.Path)
	op.End(err)
	took := time.Since(began)
	if err != nil {
		took = 0
	}
	w.probed.Store(int64(took))
	if !stop() {
		<-reported
	}
	if err != nil && !isShortage(err) {
		w.probeFailed(err)
		w.Hurry()
		return
	}
	wasBad := w.Bad()
	w.Report(prober, false)
	if wasBad && !w.Bad() {
		w.cfg.Log.Info("this node's disk is good again")
	}
}

// probeFailed logs last, because the log may be on the same disk.
func (w *Watch) probeFailed(err error) {
	known := w.Bad()
	w.Report(prober, true)
	if !known {
		w.cfg.Log.Error("this node's disk is bad, so other nodes take over its work; check the disk", "path", w.cfg.Path, "err", err)
	}
}

// writeProbe overwrites a few bytes in place, which needs no free space on most file systems.
func writeProbe(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(time.Now().UTC().Format(time.RFC3339) + "\n")
	return errors.Join(err, atomicfile.Sync(f), f.Close())
}

// isShortage reports whether an error says that the node lacks space, memory or descriptors. Its
// disk may well be good then.
func isShortage(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	return slices.Contains([]syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE}, errno)
}

// AfterHang calls hangs after the limit, unless stop is called first. stop reports whether it was.
//
// The last fifth of the limit has a timer of its own. After a pause of the host, all timers fire at
// once, and a write that was in flight still gets that time.
func AfterHang(limit time.Duration, hangs func()) (stop func() bool) {
	var decided atomic.Bool
	first := time.AfterFunc(limit-limit/5, func() {
		time.AfterFunc(limit/5, func() {
			if !decided.Swap(true) {
				hangs()
			}
		})
	})
	return func() bool {
		first.Stop()
		return !decided.Swap(true)
	}
}
