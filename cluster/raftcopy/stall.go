package raftcopy

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// While a write to the log hangs or fails, Raft's loop may wait for that write. It then still names
// the old leader, which may be this node, and completes no future. If the other voters can continue
// without this node, the seat is stalled: it answers in Raft's place, as if the leadership were
// lost.

// leastToContinue is how many voters a group needs to continue without one of them.
const leastToContinue = 3

// period lasts until the seat stalls.
type period struct {
	context.Context

	end context.CancelFunc
}

func newPeriod() *period {
	ctx, end := context.WithCancel(context.Background())
	return &period{ctx, end}
}

// setCut is called when the watchdog has cut or restored the connections.
func (s *Seat) setCut(cut bool) {
	s.isCut.Store(cut)
	switch r := s.started(); {
	case !cut && s.stalled():
		s.working.Store(newPeriod())
	case cut && r != nil && len(raftlink.Voters(r)) >= leastToContinue:
		// Callers are told that the leadership is lost, so it must not continue when the write returns.
		s.transport.Abandon(r.CurrentTerm())
		s.working.Load().end()
	}
	if s.Cut != nil {
		s.Cut(cut)
	}
}

func (s *Seat) stalled() bool { return s.working.Load().Err() != nil }

// Stalled returns a channel that is closed if the seat is stalled, or when it stalls next.
func (s *Seat) Stalled() <-chan struct{} { return s.working.Load().Done() }

// Leads reports whether Raft leads, in a term that this node hasn't abandoned.
func (s *Seat) Leads() bool {
	return s.Raft.State() == raft.Leader && !s.stalled() && !s.transport.Abandoned(s.Raft.CurrentTerm())
}

// Leader returns the id of the leader, or "" if this node knows none.
func (s *Seat) Leader() string {
	_, id := s.Raft.LeaderWithID()
	if s.stalled() || string(id) == s.guard.cfg.NodeID && !s.Leads() {
		return ""
	}
	return string(id)
}

// Apply passes an entry to Raft, however long that takes. It returns an error if the seat stalls
// first. Raft may still append the entry then, also in a later term.
func (s *Seat) Apply(entry []byte) (raft.ApplyFuture, error) {
	accepted := make(chan raft.ApplyFuture, 1)
	go func() { accepted <- s.Raft.Apply(entry, 0) }() // ends with Raft at the latest
	select {
	case f := <-accepted:
		return f, nil
	case <-s.Stalled():
		return nil, raft.ErrLeadershipLost
	}
}

// Wait waits for a Raft future until ctx ends, Raft stops or the seat stalls.
func (s *Seat) Wait(ctx context.Context, f raft.Future) error {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.working.Load(), cancel)()
	err := raftlink.Wait(waiting, f, s.gone)
	if err != nil && waiting.Err() != nil && ctx.Err() == nil {
		return raft.ErrLeadershipLost
	}
	return err
}
