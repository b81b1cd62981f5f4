package raftcopy

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// Verify reads all files of the copy. What is damaged enters the guard's list, and is healed.
func (s *Seat) Verify(ctx context.Context, pace damage.Pace) error {
	err := s.Read(ctx, pace)
	select {
	case <-s.done: // the files were closed meanwhile, and maybe moved
		if s.guard.Unusable() {
			return nil
		}
		return errors.New("the copy was closed while it was read; try again")
	default:
	}
	if damage.Is(err) {
		s.Suspect(err)
		err = nil
	}
	return errors.Join(err, s.guard.verifyMark())
}

// Suspect reports damage with which Raft can go on. The copy is replaced when that costs no quorum.
func (s *Seat) Suspect(cause error) {
	s.guard.Damage.Found(wholeCopy, cause)
	select {
	case s.suspected <- cause:
	default: // the first cause is enough
	}
}

// Wrong reports that the state differs from that of most voters. The copy is replaced at once,
// since its node would go on using it.
func (s *Seat) Wrong(cause error) {
	s.guard.Damage.Found(wholeCopy, cause)
	s.giveUp(cause)
}

// Unfit returns a channel that gets the cause when the owner must close the seat and replace the
// copy.
func (s *Seat) Unfit() <-chan error { return s.unfit }

func (s *Seat) giveUp(cause error) {
	select {
	case s.unfit <- cause:
	default: // the first cause is enough
	}
}

// heal gets rid of suspected damage.
func (s *Seat) heal(ctx context.Context) {
	for {
		select {
		case cause := <-s.suspected:
			if !s.mend(ctx, cause) {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// mend waits until the copy can be replaced, unless a snapshot removes the damage first. It reports
// whether the seat goes on.
//
// Every read is checked, so a voter with a damaged entry does no harm. Without that voter, a group
// that already lacks another one would stop.
func (s *Seat) mend(ctx context.Context, cause error) bool {
	defer s.handovers.damaged.Store(false)
	for rewritten := false; ; rewritten = true {
		mustHandOver := s.Raft.State() == raft.Leader && s.othersSuffice()
		if !s.handovers.damaged.Swap(mustHandOver) && mustHandOver {
			wake.Up(s.handovers.look)
		}
		// Two voters that have found damage at the same time must not both count on the other one.
		if !retry.Pause(ctx, rand.N(s.guard.cfg.AskTimeout)) { //nolint:gosec // not a secret
			return false
		}
		if s.othersSuffice() {
			if s.Raft.State() == raft.Leader {
				continue
			}
			s.giveUp(cause)
			return false
		}
		if !rewritten && s.rewrite(ctx) {
			s.guard.Damage.Healed(wholeCopy)
			return true
		}
		voters := raftlink.Voters(s.Raft)
		if m := s.guard.Mark(); m.Abstains { // an old log has old voters
			voters = m.Voters
		}
		s.guard.found(voters, cause)
	}
}

// rewrite replaces the log and the snapshots from the state, and reports whether the damage is
// gone.
func (s *Seat) rewrite(ctx context.Context) bool {
	if s.guard.Abstains() {
		return false
	}
	for range 2 { // so many snapshots are kept
		if errors.Join(s.Snapshot(ctx, 0), s.keepTrailing(s.Config.TrailingLogs)) != nil {
			return false
		}
		select {
		case <-s.suspected: //nolint:errcheck // the read finds that damage again if it is still there
		default:
		}
		if s.Read(ctx, damage.Now) == nil {
			return true
		}
		// The snapshots of one millisecond have the same name.
		if !retry.Pause(ctx, time.Millisecond) {
			return false
		}
	}
	return false
}

// othersSuffice reports whether the other voters have current copies, and are a majority.
func (s *Seat) othersSuffice() bool {
	if s.leader() == "" {
		return false
	}
	current, ours := 0, s.Raft.LastIndex()
	for _, theirs := range s.askVoters() {
		if keepsUp(theirs, ours) {
			current++
		}
	}
	return current > len(raftlink.Voters(s.Raft))/2
}
