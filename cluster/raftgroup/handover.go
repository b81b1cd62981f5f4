package raftgroup

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/cluster/succession"
)

// judge adds the flaws that only count for the keys and the databases.
func (g *Group[S]) judge(view *succession.View) {
	if g.cfg.Judge != nil {
		g.cfg.Judge(view)
	}
	wanted := g.Wanted().GetVoters()
	for id := range view.Voters {
		isWanted := len(wanted) == 0 || slices.ContainsFunc(wanted, func(v *placeOf) bool { return v.GetNodeId() == id })
		switch leads := id == view.Leader; {
		case !isWanted && !leads: // planMembers says when the leader makes way
			view.Mark(id, succession.Replaced)
		case g.cfg.Unfit(id):
			view.Mark(id, succession.Unfit)
		case g.cfg.Cramped(id) && (!leads || g.cfg.Full() == nil): // no other leader could store more
			view.Mark(id, succession.Cramped)
		}
	}
}

// Unfit is [Config.Unfit].
func (g *Group[S]) Unfit(nodeID string) bool { return g.cfg.Unfit(nodeID) }

// LeadsIn returns the term in which this node leads and has applied all earlier writes, or 0.
func (g *Group[S]) LeadsIn() uint64 {
	if s := g.Current(); s != nil && s.Leads() {
		return s.ready.Load()
	}
	return 0
}

// Resign hands the leadership over if another voter can take it, now and whenever this node is
// elected again.
func (g *Group[S]) Resign(ctx context.Context) error {
	g.guard.Resign()
	s := g.Current()
	if s == nil {
		return nil
	}
	err := s.copy.HandOver(ctx)
	if errors.Is(err, raftcopy.ErrNoHeir) || errors.Is(err, raft.ErrNotLeader) {
		return nil
	}
	return err
}

// HandOverTo is [raftcopy.Seat.HandOverTo].
func (g *Group[S]) HandOverTo(ctx context.Context, nodeID string) error {
	s, err := g.Leading()
	if err != nil {
		return err
	}
	return s.copy.HandOverTo(ctx, nodeID)
}

// MarkChosen is [raftcopy.Seat.MarkChosen].
func (g *Group[S]) MarkChosen(term uint64) {
	if s := g.Current(); s != nil {
		s.copy.MarkChosen(term)
	}
}
