package instances

import (
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Instances that share a disk move one by one. The placement sends them all to one node, and
// ledger/disk.go keeps them from running on two.

// gatherAgain is the pause after a stray could not be moved.
const gatherAgain = 5 * time.Second

// gather moves a stray to the others that share its disk, in the background. It keeps asking for
// permission to run, so a failure is retried.
func (mv *Mover) gather(i *pb.Instance) {
	mv.gathering.DoChan(i.GetInstanceId(), func() (any, error) {
		if mv.isLeftToRelease(i) || fact.RunsOnce(i.GetSpec()) {
			return nil, nil
		}
		ctx, cancel := context.WithTimeout(mv.term.Ctx, moveWithin)
		defer cancel()
		_, err := mv.move(ctx, i, "it shares the data of a process on another node", mv.placer.Choose(i), mv.evictor)
		if err != nil && mv.term.Ctx.Err() == nil {
			mv.log.WarnContext(ctx, "could not move an instance to those that share its data; retrying",
				"instance_id", i.GetInstanceId(), "name", i.GetSpec().GetName(), "err", err)
			retry.Pause(ctx, gatherAgain)
		}
		return nil, err
	})
}

// isLeftToRelease reports whether a release in progress replaces a copy, or returns to its node. A
// release only waits for the copies that it has started.
func (mv *Mover) isLeftToRelease(i *pb.Instance) bool {
	spec := i.GetSpec()
	hasStarted := func(g rollout.Goal) bool { return g.ID == spec.GetUpdateId() }
	return !fact.RunsBeside(spec) && slices.ContainsFunc(mv.fsm.NewestReleases(), func(r *pb.Release) bool {
		return r.GetApp() == fact.AppOf(spec.GetName()) && release.InProgress(r) && !slices.ContainsFunc(release.Goals(r), hasStarted)
	})
}

func (mv *Mover) sharers(i *pb.Instance) (all []*pb.Instance) {
	mv.ledger.Look(func(now ledger.Now) { all = now.Sharers(i.GetSpec()) })
	return all
}

// awaitWorkBeside waits for the cron jobs and commands that a move of a copy would end. The copy
// serves meanwhile.
func (mv *Mover) awaitWorkBeside(ctx context.Context, i *pb.Instance) error {
	if !fact.WritesAlone(i.GetSpec()) {
		return nil
	}
	rests := func(other *pb.Instance) bool { return !mv.isAtWorkBeside(ctx, other, i.GetNodeId()) }
	for {
		working := slices.DeleteFunc(mv.sharers(i), rests)
		if len(working) == 0 {
			return nil
		}
		if !retry.Pause(ctx, runLook) {
			return rpc.Errorf(rpc.Timeout, "%s still uses the volume of %s; try again when it has ended: %w",
				working[0].GetSpec().GetName(), i.GetSpec().GetName(), ctx.Err())
		}
	}
}

// isAtWorkBeside also delays the next run of a cron job on the node.
func (mv *Mover) isAtWorkBeside(ctx context.Context, i *pb.Instance, nodeID string) bool {
	node, _ := mv.fsm.Node(nodeID)
	if !fact.RunsBeside(i.GetSpec()) || i.GetNodeId() != nodeID || view.Gone(node) || !mv.nodes.Orderable(nodeID) {
		return false
	}
	isAboutToRun := fact.HasSchedule(i.GetSpec()) && mv.delayRuns(ctx, i) && !fact.InRun(i)
	return isAboutToRun || ledger.AtWorkBeside(i, time.Now())
}
