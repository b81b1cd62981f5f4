package raftgroup

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// leaveAgain is the delay between two looks at a group that this node is leaving. A follower's
// configuration changes without notice.
const leaveAgain = 50 * time.Millisecond

// Leave waits until another node has this node's vote, and so its data. Call it when the node has
// lost its vote for the metadata. It returns early if the group can't change its members.
func (g *Group[S]) Leave(ctx context.Context) error {
	return g.awaitVoters(ctx, true, func(voters []string) bool { return !slices.Contains(voters, g.cfg.NodeID) })
}

// AwaitVoters waits until the group has exactly these voters. It returns early like Leave.
func (g *Group[S]) AwaitVoters(ctx context.Context, ids []string) error {
	return g.awaitVoters(ctx, false, func(voters []string) bool {
		return slices.Equal(slices.Sorted(slices.Values(voters)), slices.Sorted(slices.Values(ids)))
	})
}

func (g *Group[S]) awaitVoters(ctx context.Context, leaving bool, right func(voters []string) bool) error {
	for possible := time.Now(); ; {
		s := g.Current()
		if s == nil || right(raftlink.Voters(s.Raft)) {
			return nil
		}
		if g.mayMove(s, leaving) {
			possible = time.Now()
		} else if time.Since(possible) > 3*g.timing.Election {
			return errors.New("the group has no leader, or no other voter answers")
		}
		if !retry.Pause(ctx, leaveAgain) {
			return ctx.Err()
		}
	}
}

// mayMove reports whether the group has a leader, and all wanted voters answer. A node that is
// leaving must not be among them.
func (g *Group[S]) mayMove(s *Seat[S], leaving bool) bool {
	if _, leader := s.Raft.LeaderWithID(); leader == "" {
		return false
	}
	wanted := g.Wanted().GetVoters()
	return len(wanted) > 0 && !slices.ContainsFunc(wanted, func(v *placeOf) bool {
		if v.GetNodeId() == g.cfg.NodeID {
			return leaving
		}
		_, err := g.ask(s, leaver, v.GetNodeId())
		return err != nil
	})
}
