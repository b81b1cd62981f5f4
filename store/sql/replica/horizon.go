package replica

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// horizon says up to which entry files may have blocks when they are opened. Until the replica has
// applied those entries again, it can't tell such blocks from damage.
type horizon struct {
	reach uint64 // of the replica that has sent the files
	// The end of this node's log. A leader of a later term may replace it by fewer entries.
	last, term uint64
}

func horizonOf(m *pb.DatabaseManifest, log raft.LogStore, received bool) (*horizon, error) {
	h := &horizon{reach: max(m.GetReach(), m.GetIndex())}
	last, err := log.LastIndex()
	if err != nil || received || last <= h.reach {
		return h, err
	}
	var l raft.Log
	err = log.GetLog(last, &l)
	h.last, h.term = last, l.Term
	return h, err
}

// catchUp reports whether the replica has passed the horizon, and tells the files when it has.
func (f *fsm) catchUp(s *seat) bool {
	if f.caughtUp.Load() {
		return true
	}
	f.mu.Lock()
	h := f.horizon
	f.mu.Unlock()
	return h != nil && (s.Leads() || f.passed(h, s.Raft.AppliedIndex())) && f.pass(h)
}

// passed reports whether the files have no blocks of entries that aren't applied. Raft has passed
// on the entries up to committed.
func (f *fsm) passed(h *horizon, committed uint64) bool {
	end := max(h.reach, h.last)
	if committed >= h.reach && committed < end {
		var l raft.Log
		if f.snapshots.log.GetLog(committed, &l) == nil && l.Term > h.term {
			end = committed
		}
	}
	return f.reached(end, max(committed, h.last)) // only commands have blocks, committed or not
}

// pass tells the files that they have passed a horizon, unless other files have replaced them.
func (f *fsm) pass(h *horizon) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.horizon != h {
		return false
	}
	for _, s := range f.stored {
		s.file.CatchUp()
	}
	f.caughtUp.Store(true)
	f.heal.send()
	return true
}

// reached reports whether the files have all entries up to index. Raft has passed on the entries up
// to committed, but the state gets only the commands, and gets them later.
func (f *fsm) reached(index, committed uint64) bool {
	applied := f.applied.Load()
	if m := f.snapshots.current(); m.GetOrigin() == f.loadedOrigin() { // the log may have dropped the entries up to it
		applied = max(applied, m.GetIndex())
	}
	for ; index > applied; index-- {
		var l raft.Log
		if index > committed || f.snapshots.log.GetLog(index, &l) != nil || l.Type == raft.LogCommand {
			return false
		}
	}
	return true
}

// loadedOrigin returns the origin of the open files. That of the manifest changes earlier.
func (f *fsm) loadedOrigin() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.origin
}

// lagPatience is how long a replica may take to apply an entry that another one has applied. An
// idle leader tells the others within 10 s what is committed.
const lagPatience = 15 * time.Second

// await waits until the replica has passed the horizon and an entry, and reports whether it has.
func await(ctx context.Context, s *seat, index uint64) bool {
	return until(ctx, lagPatience, func() bool { return s.State.catchUp(s) && s.State.reached(index, s.Raft.AppliedIndex()) })
}

// publish makes a leader tell the others at once what is committed. The next entry does that.
func publish(s *seat) {
	if s.Leads() && s.EndsWithCommand() {
		s.Raft.Barrier(time.Second)
	}
}

// until waits until a condition is met, and reports whether that happened in time.
func until(ctx context.Context, patience time.Duration, met func() bool) bool {
	deadline := time.Now().Add(patience)
	for again := (retry.Backoff{First: time.Millisecond, Most: 100 * time.Millisecond}); !met(); {
		if time.Now().After(deadline) || !again.Wait(ctx) {
			return false
		}
	}
	return true
}

// signal wakes a loop. Signals that arrive while it is busy count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() { wake.Up(s) }

// wait waits for a signal, and at most for pause unless that is 0. It reports whether ctx lasts.
func (s signal) wait(ctx context.Context, pause time.Duration) bool {
	var again <-chan time.Time
	if pause > 0 {
		again = time.After(pause)
	}
	select {
	case <-s:
	case <-again:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
