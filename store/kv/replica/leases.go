package replica

import (
	"context"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/store/kv/lease"
)

var errAskLeader = capability.Errorf(capability.Unavailable, "only the leader of the replicated keys can answer this read")

// Own returns a store that reads this follower's own copy, with the same results as the leader. If
// it can't be sure of that, it returns Unavailable at once.
func (s *Store) Own() *Store {
	own := *s
	own.own = true
	return &own
}

// OwnCopy returns [Store.Own] for a provider.
func (g *Group) OwnCopy(providerID string) capability.KV {
	return g.Store(providerID, capability.Quota{}).Own()
}

// readOwn is like [Store.read] on a follower. fn must return errAskLeader for an expired key.
func (g *Group) readOwn(slot lease.Slot, fn func(w *working, now int64) error) error {
	s := g.Current()
	if s == nil || !g.MayLease() {
		return errAskLeader
	}
	r, ok := s.State.leases.Begin(slot)
	if !ok || s.State.view(func(w *working) error { return fn(w, r.Clock) }) != nil || !s.State.leases.End(r) {
		return errAskLeader // also if this copy is damaged, which view has reported
	}
	g.ownReads.Inc()
	return nil
}

// keepLeases gives and renews the promises of a seat, until ctx ends.
func (g *Group) keepLeases(ctx context.Context, s *seat) {
	past := lease.Past{Refounded: s.Refounded()}
	past.Term, past.Member = s.LastTerm()
	s.State.leases.Run(ctx, lease.Config{
		Duration: g.promises, Past: past,
		Standing: func() lease.Standing { return g.standing(s) },
		Dial:     func(nodeID string) (net.Conn, error) { return g.OpenLine(s, nodeID) },
		Publish:  func() { s.Raft.Barrier(raftgroup.EnqueueTimeout) }, // commits travel with the next entry
	})
}

func (g *Group) standing(s *seat) lease.Standing {
	_, leader := s.Raft.LeaderWithID()
	now := lease.Standing{ // in this order
		Self: g.nodeID, Leader: string(leader), Term: s.Raft.CurrentTerm(), Leads: s.Leads(), Committed: s.Raft.CommitIndex(),
		Voters: raftlink.Voters(s.Raft), Applied: s.State.past.applied.Load(), Clock: s.State.now(),
	}
	if term := s.Raft.CurrentTerm(); term != now.Term {
		now.Term, now.Leads = term, false
	}
	return now
}

// serveLine implements [raftgroup.Kind.Serve]. The first byte says what the line is for.
func (g *Group) serveLine(ctx context.Context, s *seat, line net.Conn) {
	defer context.AfterFunc(ctx, func() { _ = line.Close() })() // ends the reads and writes
	if line.SetDeadline(time.Now().Add(askTimeout)) != nil {
		return
	}
	var first [1]byte
	switch _, err := io.ReadFull(line, first[:]); {
	case err != nil:
	case first[0] == lease.Greeting:
		s.State.leases.Serve(ctx, line)
	default:
		g.tellTime(line)
	}
}

// Resign hands this node's leadership over, and ends its lease.
func (g *Group) Resign(ctx context.Context) error {
	err := g.Group.Resign(ctx)
	if s := g.Current(); s != nil {
		s.State.leases.Retire()
	}
	return err
}

var _ raftcopy.Promiser = (*fsm)(nil)

// BeforeStore implements [raftcopy.Promiser].
func (f *fsm) BeforeStore(stop <-chan struct{}, entries []*raft.Log) bool {
	e := lease.Entries{Term: entries[len(entries)-1].Term, First: entries[0].Index}
	for _, l := range entries {
		switch l.Type {
		case raft.LogCommand:
			e.LastWrite = l.Index
		case raft.LogConfiguration:
			e.LastConfiguration = l.Index
		}
	}
	e.Slots = func(yield func(lease.Slot) bool) {
		for _, l := range entries {
			// A sweep removes only keys that have expired, which followers leave to the leader.
			if c, err := decode(l.Data); l.Type == raft.LogCommand && err == nil && c.Op != opSweep {
				if !yield(slotOf(c.Provider, c.Bucket, c.Key)) || !yield(slotOf(c.Provider, c.Bucket, wholeBucket)) {
					return
				}
			}
		}
	}
	return f.leases.BeforeStore(stop, e)
}

// BeforeCommit implements [raftcopy.Promiser].
func (f *fsm) BeforeCommit(stop <-chan struct{}, index uint64) bool {
	return f.leases.BeforeCommit(stop, index)
}

// wholeBucket is the key of a read that lists keys.
const wholeBucket = ""

func slotOf(provider, bucket, key string) lease.Slot {
	return lease.SlotOf(path(provider, bucket, key))
}
