package deployer

import (
	"context"
	"maps"
	"slices"
	"sync"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Leader is the part of the leader that [Run] uses.
type Leader interface {
	// InProgress returns the rollouts that have not ended, each with a key of its own, and a channel
	// that is closed when they may have changed.
	InProgress() (map[string]Rollout, <-chan struct{})
	// MayDecide waits until the leader knows all instances, and is sure that it still leads. It
	// returns false if the term ends.
	MayDecide() bool
	// Preparing reports whether a node is fetching, compiling or checking one of the instances.
	Preparing([]*pb.Instance) bool
}

// Rollout is an update or a release in the metadata. Fail and End return when they have stored it,
// or when the term has ended.
type Rollout interface {
	// Begin is called first, once in each term. It reports whether the rollout has failed already.
	Begin() (undoing bool)
	// Goals returns the goals by name. After a failure, they describe what ran before.
	Goals() map[string]Goal
	// Fail records the failure of a goal, and reports whether the rollout is to be undone.
	Fail(goal string, why *pb.StartFailure) (undo bool)
	// End records the result. notUndone has the goals that an undo could not reach.
	End(state pb.UpdateState, notUndone map[string]*pb.StartFailure)
}

// Run carries out all rollouts, also those that earlier leaders began. ctx ends with the term.
func Run(ctx context.Context, l Leader) {
	var work sync.WaitGroup
	defer work.Wait()
	var begun map[string]Rollout
	for {
		all, changed := l.InProgress()
		for key, r := range all {
			if begun[key] == nil {
				work.Go(func() { carryOut(ctx, l, r) })
			}
		}
		begun = all
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// carryOut finishes a rollout, or undoes it if a goal fails.
func carryOut(ctx context.Context, l Leader, r Rollout) {
	if undoing := r.Begin(); !undoing {
		failures := reach(ctx, l, r.Goals(), false)
		if ctx.Err() != nil {
			return
		}
		if len(failures) == 0 {
			r.End(pb.UpdateState_UPDATE_STATE_SUCCEEDED, nil)
			return
		}
		first := slices.Min(slices.Collect(maps.Keys(failures)))
		if undo := r.Fail(first, failures[first]); !undo {
			r.End(pb.UpdateState_UPDATE_STATE_FAILED, nil)
			return
		}
	}
	if notUndone := reach(ctx, l, r.Goals(), true); ctx.Err() == nil {
		r.End(pb.UpdateState_UPDATE_STATE_FAILED, notUndone)
	}
}
