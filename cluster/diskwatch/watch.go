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
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// probeEvery is the pause between two probes, and probeAgain the pause while the disk is bad.
	probeEvery, probeAgain = 3 * time.Second, 500 * time.Millisecond
	// A disk that is bad again within relapseWithin must then work for the time of probation.
	relapseWithin, probation = 10 * time.Minute, 30 * time.Second
	// prober is the name under which the probe reports.
	prober = "probe"
)

// Config configures a [Watch]. All fields are required.
type Config struct {
	// Path is the file that the probe writes.
	Path string
	// Limit is the time after which a write hangs. A fast probe takes at most half of it.
	Limit time.Duration
	// Alone reports whether there is no node that could take over. A good disk isn't probed then.
	Alone func() bool
	// Changed is called after the state has changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Watch holds the state of a disk. It is safe for concurrent use.
type Watch struct {
	cfg   Config
	write func(path string) error
	freed chan struct{} // has a token when a write is no longer stuck
	bad   atomic.Bool   // changes only under mu

	mu        sync.Mutex      // guards the fields below
	stuck     map[string]bool // the writers whose write hangs or fails
	troubled  time.Time       // when a write was last stuck or slow
	recovered time.Time       // when the disk last became good
	mustWork  time.Duration   // for how long, until it is good again
}

// New returns the watch of a good disk.
func New(cfg Config) *Watch {
	return &Watch{cfg: cfg, write: writeProbe, freed: make(chan struct{}, 1), stuck: map[string]bool{}}
}

// Bad reports whether the disk hangs or fails, or hasn't recovered from that yet.
func (w *Watch) Bad() bool { return w.bad.Load() }

// Report records whether the current write of a writer hangs or fails.
func (w *Watch) Report(writer string, stuck bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stuck[writer] == stuck {
		return
	}
	w.troubled = time.Now()
	if !stuck {
		delete(w.stuck, writer)
		wake.Up(w.freed)
		return
	}
	w.stuck[writer] = true
	if w.bad.Swap(true) {
		return
	}
	w.mustWork = 0
	if time.Since(w.recovered) < relapseWithin {
		w.mustWork = probation
	}
	w.cfg.Changed()
}

// Run probes the disk until ctx ends.
func (w *Watch) Run(ctx context.Context) error {
	for pause := probeEvery; ; {
		select {
		case <-time.After(pause):
		case <-w.freed:
		case <-ctx.Done():
			return nil
		}
		if w.Bad() || !w.cfg.Alone() {
			w.probe()
		}
		pause = probeEvery
		if w.Bad() {
			pause = probeAgain
		}
	}
}

func (w *Watch) probe() {
	began, reported := time.Now(), make(chan struct{})
	stop := AfterHang(w.cfg.Limit, func() {
		defer close(reported)
		w.probeFailed(errors.New("a write hangs"))
	})
	err := w.write(w.cfg.Path)
	if !stop() {
		<-reported
	}
	if err != nil && !isShortage(err) {
		w.probeFailed(err)
		return
	}
	w.Report(prober, false)
	if w.probed(time.Since(began)) {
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

// probed takes the duration of a probe that has succeeded, and reports whether that makes the disk
// good again.
func (w *Watch) probed(took time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if took > w.cfg.Limit/2 {
		w.troubled = time.Now()
		return false
	}
	if !w.Bad() || len(w.stuck) > 0 || time.Since(w.troubled) < w.mustWork {
		return false
	}
	w.recovered = time.Now()
	w.bad.Store(false)
	w.cfg.Changed()
	return true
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
