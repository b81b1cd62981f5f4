package raftgroup

import (
	"context"
	"errors"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Damage returns the list of the damaged parts of this node's copy.
func (g *Group[S]) Damage() *damage.List { return &g.guard.Damage }

// Copy describes this node's copy, or returns nil if it has never had one.
func (g *Group[S]) Copy() *pb.DataCopy {
	if s := g.Current(); s != nil {
		return g.guard.Describe(s.copy)
	}
	if g.guard.Mark().Generation == 0 && !g.guard.Unusable() {
		return nil
	}
	return g.guard.Describe(nil)
}

// Ready returns an error unless this node votes in the group, and its copy is good and current.
func (g *Group[S]) Ready(ctx context.Context) error {
	s := g.Current()
	if s == nil {
		return errors.New("it has no copy that it can open")
	}
	return s.copy.Ready(ctx)
}

// Verify reads this node's copy, and returns the parts that are damaged or were healed meanwhile.
func (g *Group[S]) Verify(ctx context.Context, pace damage.Pace) ([]damage.Finding, error) {
	since := g.guard.Damage.Watch()
	s := g.Current()
	if s == nil {
		return since(), nil
	}
	err := errors.Join(s.copy.Verify(ctx, pace), g.verifyPlace(s))
	return since(), err
}

// read reads all files of a seat.
func (g *Group[S]) read(ctx context.Context, s *Seat[S], pace damage.Pace) error {
	if err := s.store.verify(ctx, pace); err != nil {
		return err
	}
	if snapshots, own := s.Snapshots.(*raftlink.Snapshots); own {
		if err := snapshots.Verify(ctx, pace); err != nil {
			return err
		}
	}
	if g.kind.Verify == nil {
		return nil
	}
	return g.kind.Verify(ctx, s, pace)
}
