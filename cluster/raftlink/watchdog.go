package raftlink

import (
	"errors"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	bbolterrors "go.etcd.io/bbolt/errors"

	"github.com/wasmatrix/wasmatrix/cluster/diskwatch"
	"github.com/wasmatrix/wasmatrix/internal/disktime"
)

// Store holds Raft's log, term and vote.
type Store interface {
	raft.LogStore
	raft.StableStore
}

// ErrClosed is the error of a store that was closed.
var ErrClosed = bbolterrors.ErrDatabaseNotOpen

// Watchdog is a Raft store that cuts the node's Raft connections while a write hangs or fails.
//
// Raft alone never replaces a leader whose disk hangs, because heartbeats and log writes run in
// different goroutines (hashicorp/raft#503). If it can't store its term, it panics. So a write that
// fails is repeated until it succeeds. Once the connections are cut, the others elect a new leader.
// They are restored when a write succeeds.
//
// A disk that has just completed a slow write doesn't hang, and the quorum may need it. If each of
// its writes cut the connections, no leader would last until a commit. So the next write gets more
// time. The host's score decides whether a slow node may lead.
type Watchdog struct {
	Store

	// Limit is how long a write may take before the connections are cut, unless the disk is slow.
	Limit  time.Duration
	Stream StreamLayer
	Log    *slog.Logger
	// Done is closed before Raft is shut down. Writes that fail are not repeated after that.
	Done <-chan struct{}
	// Probed returns how long the last probe of the disk has taken. It may be nil.
	Probed func() time.Duration
	// Optional hooks: Wrote runs after each write, Cut when the connections are cut or restored.
	Wrote func(took time.Duration)
	Cut   func(cut bool)

	mu      sync.Mutex  // guards the fields below
	writing int         // writes in flight
	stop    func() bool // of the timer that fires when no write has ended for Limit; nil without writes in flight
	round   uint64      // identifies that timer, so that one that was replaced has no effect
	cut     bool
	failed  bool // the last write has failed

	lastTook  time.Duration // by the last write, or 0 if it has failed
	lastEnded time.Time
}

const (
	// writeAgain is the delay after a write that failed.
	writeAgain = time.Second
	// For slowFor after a write, the next one may take slowFactor times as long. A write of the term
	// has twice the syncs of a write to the log.
	slowFor, slowFactor = time.Minute, 3
	// longestFactor times the limit ends that, so that one long hang doesn't excuse the next.
	longestFactor = 12
)

// StoreLog stores one entry.
func (w *Watchdog) StoreLog(l *raft.Log) error {
	return w.watch(func() error { return w.Store.StoreLog(l) })
}

// StoreLogs stores several entries.
func (w *Watchdog) StoreLogs(l []*raft.Log) error {
	return w.watch(func() error { return w.Store.StoreLogs(l) })
}

// DeleteRange removes entries.
func (w *Watchdog) DeleteRange(from, to uint64) error {
	return w.watch(func() error { return w.Store.DeleteRange(from, to) })
}

// Set stores a value, such as the candidate that this node voted for.
func (w *Watchdog) Set(key, value []byte) error {
	return w.watch(func() error { return w.Store.Set(key, value) })
}

// SetUint64 stores a number, such as the term. It returns only if that succeeds. When Raft has been
// shut down, the goroutine ends instead: Raft handles heartbeats on the goroutine of their
// connection, which its shutdown doesn't wait for, and would panic.
func (w *Watchdog) SetUint64(key []byte, value uint64) error {
	if w.watch(func() error { return w.Store.SetUint64(key, value) }) != nil {
		runtime.Goexit()
	}
	return nil
}

// watch carries out a write. It returns an error only if Raft is being shut down.
func (w *Watchdog) watch(write func() error) error {
	w.mu.Lock()
	w.writing++
	w.startTimerLocked()
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.writing--
		w.stop()
		w.stop = nil
		w.startTimerLocked()
	}()
	for {
		began, op := time.Now(), disktime.Begin() // as a whole, because bbolt also reads and syncs in it
		err := write()
		op.End(err)
		took := time.Since(began)
		if w.Wrote != nil {
			w.Wrote(took)
		}
		if errors.Is(err, ErrClosed) {
			return err
		}
		w.wrote(took, err)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(writeAgain):
		case <-w.Done:
			return err
		}
	}
}

// wrote cuts or restores the connections after a write.
func (w *Watchdog) wrote(took time.Duration, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastTook, w.lastEnded = took, time.Now()
	if err != nil {
		w.lastTook = 0
	}
	switch {
	case err != nil && !w.failed:
		w.failed = true
		w.cutLocked(true)
		w.Log.Error("could not write to the raft log: this node takes no part in raft until that works; check its disk", "err", err)
	case err == nil && w.cut:
		w.failed = false
		w.cutLocked(false)
		w.Log.Info("the disk works again; raft connections are restored")
	}
}

// startTimerLocked starts the timer if writes are in flight and it isn't running.
func (w *Watchdog) startTimerLocked() {
	if w.writing > 0 && w.stop == nil {
		w.round++
		round, limit := w.round, w.limitLocked()
		w.stop = diskwatch.AfterHang(limit, func() { w.hangs(round, limit) })
	}
}

// limitLocked returns how long the next write may take. An idle log has only the probe to go by.
func (w *Watchdog) limitLocked() time.Duration {
	limit := w.Limit
	if time.Since(w.lastEnded) < slowFor {
		limit = max(limit, slowFactor*w.lastTook)
	}
	if w.Probed != nil {
		limit = max(limit, slowFactor*w.Probed())
	}
	return min(limit, longestFactor*w.Limit)
}

// hangs cuts the connections when a timer fires, unless a write ended at the same moment.
func (w *Watchdog) hangs(round uint64, limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cut || w.stop == nil || w.round != round {
		return
	}
	w.cutLocked(true)
	w.Log.Error("a write to the raft log hangs: raft connections are cut so that another node can lead; check this node's disk",
		"duration", limit)
}

// cutLocked cuts or restores the connections, unless that has been done.
func (w *Watchdog) cutLocked(cut bool) {
	if w.cut == cut {
		return
	}
	w.cut = cut
	if cut {
		w.Stream.Cut()
	} else {
		w.Stream.Restore()
	}
	if w.Cut != nil {
		w.Cut(cut)
	}
}
