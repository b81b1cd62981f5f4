package raftgroup

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
)

// confirmer verifies that this node still leads. All readers that arrive during one check share the
// next one.
//
// Raft's VerifyLeader is not enough: it counts answers to heartbeats that were sent earlier. After
// a pause of the process, such an answer may be older than the election of another leader
// (docs/internals/decisions/006-on-partition.md). Instead, the confirmer asks the voters for their
// term. If a majority is in no later term, no other leader was elected before the question. So this
// leader has everything that had been acknowledged by then.
type confirmer struct {
	mu      sync.Mutex // guards the fields below
	waiting *round     // the next round; nil if nobody waits
	running bool
	// The last round that succeeded: its term, and when it began.
	term  uint64
	began time.Time
}

// round is one check on behalf of all readers that arrived before it started.
type round struct {
	done chan struct{}
	err  error // set before done is closed
}

// Confirm returns nil if no other leader had served anything at some moment after the call. It
// returns a [*NotLeader] if it can't confirm that.
func (g *Group[S]) Confirm(ctx context.Context, s *Seat[S]) error {
	c := &s.confirmer
	c.mu.Lock()
	left := g.leaseLeftLocked(s)
	leased := left > 0
	if leased && (c.running || left > g.kind.Lease/2) {
		c.mu.Unlock()
		return nil
	}
	if c.waiting == nil {
		c.waiting = &round{done: make(chan struct{})}
	}
	r := c.waiting
	if !c.running {
		c.running = true
		go g.confirmRounds(s) // ends when nobody waits
	}
	c.mu.Unlock()
	if leased { // the round renews the lease
		return nil
	}
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// LeaseLeft returns for how long no other leader will serve anything. It is not positive unless
// [Group.Confirm] has succeeded lately.
func (g *Group[S]) LeaseLeft(s *Seat[S]) time.Duration {
	s.confirmer.mu.Lock()
	defer s.confirmer.mu.Unlock()
	return g.leaseLeftLocked(s)
}

func (g *Group[S]) leaseLeftLocked(s *Seat[S]) time.Duration {
	c := &s.confirmer
	if c.term != s.Raft.CurrentTerm() || !s.Leads() {
		return 0
	}
	// Some systems stop the monotonic clock while they are suspended, so both clocks must agree.
	now := time.Now()
	return g.kind.Lease - max(now.Sub(c.began), now.Round(0).Sub(c.began))
}

func (g *Group[S]) confirmRounds(s *Seat[S]) {
	c := &s.confirmer
	for {
		c.mu.Lock()
		r := c.waiting
		c.waiting = nil
		c.running = r != nil
		c.mu.Unlock()
		if r == nil {
			return
		}
		term, began := s.Raft.CurrentTerm(), time.Now()
		if r.err = g.askVoters(s, term); r.err == nil {
			c.mu.Lock()
			c.term, c.began = term, began
			c.mu.Unlock()
		}
		close(r.done)
	}
}

// How long a round waits before it asks again: voters that are still busy with the previous round,
// and voters that are unreachable.
const (
	busyRest = time.Millisecond
	goneRest = 50 * time.Millisecond
)

// askVoters asks the voters until a majority confirms that this node's term is the newest. It
// returns an error if that fails or takes too long.
func (g *Group[S]) askVoters(s *Seat[S], term uint64) error {
	if !s.Leads() {
		return g.NotLeader()
	}
	voters := raftlink.Voters(s.Raft)
	need := len(voters)/2 + 1
	var open []string
	for _, id := range voters {
		if id == g.cfg.NodeID {
			need--
			continue
		}
		open = append(open, id)
	}
	deadline := time.Now().Add(g.timing.ask)
	for need > 0 {
		type reply struct {
			id   string
			they raftlink.Standing
			err  error
		}
		replies := make(chan reply, len(open)) // buffered, so that late replies don't block
		for _, id := range open {
			go func() { // ends after the timeout at the latest
				they, err := g.ask(s, reader, id)
				replies <- reply{id, they, err}
			}()
		}
		var again []string
		pause := busyRest
		for range open {
			r := <-replies
			switch {
			case r.err != nil:
				again = append(again, r.id)
				if !errors.Is(r.err, raftlink.ErrBusy) {
					pause = goneRest
				}
			case r.they.Term > term:
				return g.NotLeader()
			default:
				need--
			}
			if need == 0 {
				break
			}
		}
		open = again
		if need > 0 {
			if time.Now().After(deadline) || s.Raft.State() != raft.Leader {
				return g.NotLeader()
			}
			select {
			case <-time.After(pause):
			case <-s.Gone():
				return g.NotLeader()
			}
		}
	}
	if !s.Leads() || s.Raft.CurrentTerm() != term {
		return g.NotLeader()
	}
	return nil
}
