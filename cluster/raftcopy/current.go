package raftcopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// inFlight is how long entries that the leader has may take to arrive at a follower that keeps up.
	// TCP needs about that long for a packet that it loses twice.
	inFlight = 1500 * time.Millisecond
	// lookAgain is the delay between two looks at the log. Raft doesn't announce new entries.
	lookAgain = 10 * time.Millisecond
	// askAgain is the delay before a node that abstains asks the leader again.
	askAgain = 100 * time.Millisecond
)

// ErrNoVote is the error of [Seat.Ready] for a good copy that has the log, but no vote.
var ErrNoVote = errors.New("it has no vote yet")

// Ready returns an error unless this node votes, and has a good copy with everything that was
// acknowledged before the call. Damage that nothing can heal doesn't count: waiting won't help.
func (s *Seat) Ready(ctx context.Context) error {
	if s.isCut.Load() {
		return errors.New("its disk hangs or fails")
	}
	for _, f := range s.guard.Damage.Open() {
		if f.State == damage.Found {
			return fmt.Errorf("it is getting a new copy, because %s", f.Cause)
		}
	}
	committed := s.Raft.CommitIndex()
	if err := s.hasLog(ctx); err != nil {
		return err
	}
	if !slices.Contains(raftlink.Voters(s.Raft), s.guard.cfg.NodeID) {
		return ErrNoVote
	}
	return soon(ctx, func() error {
		if applied := s.Raft.AppliedIndex(); applied < committed {
			return fmt.Errorf("it has applied %d of %d entries", applied, committed)
		}
		return nil
	})
}

// hasLog returns an error unless this node has the entries that the leader had synced at the call.
func (s *Seat) hasLog(ctx context.Context) error {
	leader := s.leader()
	switch {
	case s.Raft.State() == raft.Leader:
		return nil
	case leader == "":
		return errors.New("it knows no leader")
	}
	theirs, err := s.askLeader(leader)
	if err != nil {
		return fmt.Errorf("ask the leader: %w", err)
	}
	if !theirs.Leads {
		return errors.New("the leader is changing")
	}
	return soon(ctx, func() error {
		// A log that ends with an entry of the leader's term is the beginning of the leader's log.
		index, term := s.lastEntry()
		if term == theirs.Term && index >= theirs.LastIndex {
			return nil
		}
		return fmt.Errorf("it has %d of %d entries", min(index, theirs.LastIndex-1), theirs.LastIndex)
	})
}

// soon repeats a look at the log until it succeeds, or entries in flight must have arrived.
func soon(ctx context.Context, look func() error) error {
	ctx, cancel := context.WithTimeout(ctx, inFlight)
	defer cancel()
	for {
		if err := look(); err == nil || !retry.Pause(ctx, lookAgain) {
			return err
		}
	}
}

// askLeader is like [Seat.Ask], but keeps the connection. Load balancers ask every few seconds, and
// one lost packet delays a new connection for longer than a question may take.
func (s *Seat) askLeader(nodeID string) (raftlink.Standing, error) {
	theirs, err := s.toLeader.Ask(s.Gate, string(raftlink.Address(nodeID, s.Addr(nodeID))), s.guard.cfg.AskTimeout)
	if errors.Is(err, raftlink.ErrBusy) {
		return s.Ask(nodeID)
	}
	return theirs, err
}

// catchUp ends an abstention when the node has the leader's log. That log has every entry that was
// committed with this node's help before it forgot them.
func (s *Seat) catchUp(ctx context.Context) {
	if !s.guard.Abstains() {
		return
	}
	led := s.observe(func(data any) bool { _, is := data.(raft.LeaderObservation); return is })
	for !s.hasRegainedLog(ctx) {
		var again <-chan time.Time
		if s.leader() != "" {
			again = time.After(askAgain)
		}
		select {
		case <-led:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
	if err := s.guard.caughtUp(s.Founding); err != nil {
		s.guard.cfg.Log.WarnContext(ctx, "could not tidy up after a copy was replaced", "err", err)
	}
}

// hasRegainedLog checks the log twice. At the first question, the leader may still be syncing an
// entry for which it will count this node's lost copy. It sends nothing until that sync has ended.
func (s *Seat) hasRegainedLog(ctx context.Context) bool {
	if s.hasLog(ctx) != nil {
		return false
	}
	return s.hasLog(ctx) == nil
}
