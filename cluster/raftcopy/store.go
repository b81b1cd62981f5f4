package raftcopy

import (
	"errors"
	"io"
	"runtime"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// watched is a store that ends the seat when it comes across damage. It belongs below the
// watchdog, which would repeat a write to a damaged file without end.
type watched struct {
	raftlink.Store

	seat *Seat
}

// GetLog doesn't return if the entry is damaged and Raft runs. Raft would panic if it has to apply
// that entry, so the goroutine ends with the seat instead.
//
// The oldest entry is an exception once it is applied. A leader reads it every ten seconds for a
// metric, and can go on without it.
func (w watched) GetLog(index uint64, l *raft.Log) error {
	err := w.Store.GetLog(index, l)
	if damage.Is(err) && w.isOldestAndApplied(index) {
		w.seat.Suspect(err)
		return err
	}
	if damage.Is(w.check(err)) && w.seat.running.Load() {
		<-w.seat.done
		runtime.Goexit()
	}
	return err
}

func (w watched) isOldestAndApplied(index uint64) bool {
	first, err := w.FirstIndex()
	r := w.seat.started()
	return err == nil && index == first && r != nil && index <= r.AppliedIndex()
}

func (w watched) StoreLogs(entries []*raft.Log) error {
	err := w.check(w.Store.StoreLogs(entries))
	for _, l := range entries {
		if isConfiguration(l) {
			w.seat.configured.Store(new(time.Now()))
			w.seat.recordOtherVoters(l)
		}
	}
	return err
}

func isConfiguration(l *raft.Log) bool { return l.Type == raft.LogConfiguration }

func (w watched) StoreLog(l *raft.Log) error        { return w.StoreLogs([]*raft.Log{l}) }
func (w watched) DeleteRange(from, to uint64) error { return w.check(w.Store.DeleteRange(from, to)) }
func (w watched) Set(key, value []byte) error       { return w.check(w.Store.Set(key, value)) }

func (w watched) SetUint64(key []byte, value uint64) error {
	return w.check(w.Store.SetUint64(key, value))
}

func (w watched) Get(key []byte) ([]byte, error) {
	value, err := w.Store.Get(key)
	return value, w.check(err)
}

func (w watched) GetUint64(key []byte) (uint64, error) {
	value, err := w.Store.GetUint64(key)
	return value, w.check(err)
}

func (w watched) check(err error) error {
	if damage.Is(err) {
		w.seat.guard.Damage.Found(wholeCopy, err)
		w.seat.giveUp(err)
	}
	return err
}

// snapshots is a store that reports the damage that it comes across.
type snapshots struct {
	raft.SnapshotStore

	seat *Seat
}

func (s snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.seat.configured.Store(new(time.Now())) // Raft opens each snapshot that it receives
	meta, content, err := s.SnapshotStore.Open(id)
	if damage.Is(err) {
		s.seat.Suspect(err)
	}
	return meta, content, err
}

// newRaft is like [raft.NewRaft], but returns the error of an entry that can't be read. Raft panics
// with that error, before it has started any goroutine.
func newRaft(
	cfg *raft.Config, state raft.FSM, log raft.LogStore, stable raft.StableStore, snaps raft.SnapshotStore, peers raft.Transport,
) (_ *raft.Raft, err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case runtime.Error:
			panic(cause)
		case error:
			err = cause
		default:
			panic(cause)
		}
	}()
	return raft.NewRaft(cfg, state, log, stable, snaps, peers)
}

// explain returns the error of starting Raft together with the damage that caused it, if any. Raft
// keeps only the text of its stores' errors.
func (s *Seat) explain(err error) error {
	select {
	case cause := <-s.unfit:
		return errors.Join(cause, err)
	case cause := <-s.suspected:
		return errors.Join(cause, err)
	default:
		return err
	}
}

// withoutGaps makes Raft delete the whole log when it receives a snapshot. Otherwise it keeps the
// newest entries, which may never have been committed, and may send them to others later.
type withoutGaps struct{ raft.LogStore }

// IsMonotonic implements [raft.MonotonicLogStore].
func (withoutGaps) IsMonotonic() bool { return true }
