package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// leaveAgain is the delay between two looks at a group that this node is leaving. A follower's
// configuration changes without notice.
const leaveAgain = 50 * time.Millisecond

// Resign hands the leadership over if another voter can take it, now and whenever this node is
// elected again. Run must be running.
func (g *Group[S]) Resign(ctx context.Context) error {
	g.mu.Lock()
	g.leaving = true
	g.mu.Unlock()
	s := g.Current()
	if s == nil {
		return nil
	}
	err := g.stepBack(ctx, s)
	if errors.Is(err, raftcopy.ErrNoHeir) || errors.Is(err, raft.ErrNotLeader) {
		return nil
	}
	return err
}

// stepBack hands the leadership over if this node is leaving or unfit, or if its disk is nearly
// full and that of another voter isn't.
func (g *Group[S]) stepBack(ctx context.Context, s *Seat[S]) error {
	g.mu.Lock()
	leaving := g.leaving
	g.mu.Unlock()
	unfit := g.cfg.Unfit(g.cfg.NodeID)
	if !leaving && !unfit && !g.cfg.Cramped(g.cfg.NodeID) {
		return nil
	}
	skipped := false
	err := g.handOver(ctx, s, func(id string) bool {
		fit := !g.cfg.Unfit(id) && (leaving || unfit || !g.cfg.Cramped(id) && g.cfg.Full() == nil)
		skipped = skipped || !fit
		return fit
	})
	if leaving && skipped && errors.Is(err, raftcopy.ErrNoHeir) { // an unfit leader is better than none
		return g.handOver(ctx, s, func(string) bool { return true })
	}
	return err
}

// Abstains reports whether this node has lost its copy, and doesn't have the new one yet.
func (g *Group[S]) Abstains() bool { return g.guard.Abstains() }

// Unfit is [Config.Unfit].
func (g *Group[S]) Unfit(nodeID string) bool { return g.cfg.Unfit(nodeID) }

// MayLease reports whether this follower may ask for leases. Writes wait for the holder of a lease,
// so a node that is set aside leaves its reads to the leader.
func (g *Group[S]) MayLease() bool { return !g.cfg.Aside() }

// LeadsIn returns the term in which this node leads and has applied all earlier writes, or 0.
func (g *Group[S]) LeadsIn() uint64 {
	if s := g.Current(); s != nil && s.Leads() {
		return s.ready.Load()
	}
	return 0
}

// HandOver makes another voter the leader, unless that one would hand the leadership on.
func (g *Group[S]) HandOver(ctx context.Context, nodeID string) error {
	s, err := g.Leading()
	switch {
	case err != nil:
		return err
	case g.cfg.Unfit(nodeID):
		return fmt.Errorf("%w: it is draining, its host is sick, or its clock is off", raftcopy.ErrUnfit)
	case g.cfg.Cramped(nodeID):
		return fmt.Errorf("%w: its disk is nearly full", raftcopy.ErrUnfit)
	}
	return g.handOver(ctx, s, func(id string) bool { return id == nodeID })
}

func (g *Group[S]) handOver(ctx context.Context, s *Seat[S], fit func(nodeID string) bool) error {
	select {
	case s.handing <- struct{}{}:
		defer func() { <-s.handing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return s.copy.HandOver(ctx, func(id string) bool {
		if !fit(id) {
			return false
		}
		g.beforeHandOver(ctx, s) // the transfer follows at once
		return true
	})
}

func (g *Group[S]) beforeHandOver(ctx context.Context, s *Seat[S]) {
	if g.kind.BeforeHandOver != nil {
		g.kind.BeforeHandOver(ctx, s)
	}
}

// StepDownIf gives up the leadership if the links to a majority of the voters are faulty.
func (g *Group[S]) StepDownIf(faulty func(nodeID string) bool) {
	if s := g.Current(); s != nil {
		s.copy.StepDownIf(faulty)
	}
}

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
