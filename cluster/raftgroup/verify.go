package raftgroup

import (
	"context"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// Damage returns the list of the damaged parts of this node's copy.
func (g *Group[S]) Damage() *damage.List { return &g.damage }

// Verify reads this node's copy, and returns the parts that are damaged or were healed meanwhile.
func (g *Group[S]) Verify(ctx context.Context, pace damage.Pace) ([]damage.Finding, error) {
	since := g.damage.Watch()
	s := g.Current()
	if s == nil || g.kind.Verify == nil {
		return since(), nil
	}
	err := g.kind.Verify(ctx, s, pace)
	return since(), err
}
