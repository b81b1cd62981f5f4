package apps

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/deployer"
	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// updateRollout is an update as a [deployer.Rollout] with one goal.
type updateRollout struct {
	*rollouts

	update *pb.Update
	log    *slog.Logger
}

func (r *updateRollout) Begin() (undoing bool) {
	r.log.Info("updating instances")
	return r.update.GetState() == pb.UpdateState_UPDATE_STATE_UNDOING
}

func (r *updateRollout) Goals() map[string]deployer.Goal {
	if r.update.GetState() == pb.UpdateState_UPDATE_STATE_UNDOING {
		return map[string]deployer.Goal{r.update.GetName(): updateUndo{r}}
	}
	return map[string]deployer.Goal{r.update.GetName(): &updateGoal{updateRollout: r}}
}

func (r *updateRollout) Fail(_ string, why *pb.StartFailure) (undo bool) {
	u := r.update
	u.State = pb.UpdateState_UPDATE_STATE_UNDOING
	u.ErrorCode, u.Error, u.FailedInstanceId = why.GetErrorCode(), why.GetMessage(), why.GetInstanceId()
	r.log.Warn("an update failed; undoing it", "instance_id", u.GetFailedInstanceId(), "err", u.GetError())
	store(r.term, r.log, raftfsm.PutUpdate, u)
	return true
}

// End stores the result without the settings, which may contain secrets.
func (r *updateRollout) End(state pb.UpdateState, notUndone map[string]*pb.StartFailure) {
	u := r.update
	u.State, u.EndedAt, u.Spec = state, timestamppb.Now(), nil
	if why := notUndone[u.GetName()]; why != nil {
		u.Error += "; " + why.GetMessage()
	}
	if store(r.term, r.log, raftfsm.PutUpdate, u) && state == pb.UpdateState_UPDATE_STATE_SUCCEEDED {
		r.log.Info("updated instances")
	}
}

// updateGoal replaces the instances of an update. All new instances start at the same time. If the
// cluster lacks capacity for that, the rest starts when the first old ones have ended.
type updateGoal struct {
	*updateRollout

	answered    bool // the old version answers GET requests, so the new one must, too
	someWillEnd bool // old instances were about to make room when the last ones started
}

func (g *updateGoal) Look(p *rollout.Part) *pb.StartFailure {
	if waitsForRoom := lacksRoom(p.Last) && g.someWillEnd; p.Last != nil && !waitsForRoom && !instances.Retryable(p.Last) {
		return p.Last
	}
	named := g.apps.Records(g.update.GetName())
	p.Step, p.Batch = rollout.Next(g.update, named), true
	if p.Step.Failed != nil {
		return endedEarly(p.Step.Failed)
	}
	p.Step.AwaitRuns(time.Since(g.update.GetStartedAt().AsTime()))
	unproven, finishing := rollout.Unproven(g.update, named)
	p.Step.Unproven, p.Step.JobsWithin, g.someWillEnd = unproven, rollout.JobsWithin(named), unproven+finishing > 0
	p.Step.Overtime = rollout.Overtime(named)
	switch starts := len(p.Step.Starts); {
	case starts > 0 && unproven == 0: // nothing has been replaced yet
		g.answered = g.canAnswer(named)
	case starts == 0 && unproven > 0: // a failed start doesn't explain a stall, since all have begun
		p.Last = nil
	}
	return nil
}

func (g *updateGoal) Send(ctx context.Context, o rollout.Orders) *pb.StartFailure {
	if len(o.Stops) > 0 { // fewer instances are wanted, and the others have been replaced
		req := &pb.StopInstanceRequest{}
		for _, i := range o.Stops {
			req.Refs = append(req.Refs, i.GetInstanceId())
		}
		if _, err := g.stopper.Stop(ctx, req); err != nil {
			e := rpc.FromError(err)
			return &pb.StartFailure{ErrorCode: string(e.Code), Message: e.Message}
		}
	}
	for _, start := range o.Starts {
		start.Spec.TryFirst = g.answered && fact.ServesHTTP(start.Spec) && len(start.Spec.GetReplaces()) > 0
		start.Spec.HasServed = g.update.GetRollback() && start.Spec.GetProcess()
	}
	failure, failed := g.startAll(ctx, o.Starts, g.update.GetModuleNodeIds())
	g.someWillEnd = g.someWillEnd || failed < len(o.Starts)
	return failure
}

func (g *updateGoal) Stalled(s rollout.Step) *pb.StartFailure {
	return &pb.StartFailure{ErrorCode: string(rpc.Timeout),
		Message: fmt.Sprintf("%d new instances did not run within %s", s.Unproven, deployer.Patience)}
}

// updateUndo returns each instance to what it ran before an update. It fails only by stalling.
type updateUndo struct{ *updateRollout }

func (g updateUndo) Look(p *rollout.Part) *pb.StartFailure {
	p.Step.Starts, p.Step.First = rollout.Undo(g.update, g.apps.Records(g.update.GetName()))
	p.Batch = true
	return nil
}

func (g updateUndo) Send(ctx context.Context, o rollout.Orders) *pb.StartFailure {
	for _, start := range o.Starts {
		start.Spec.HasServed = start.Spec.GetProcess()
	}
	if failure, _ := g.startAll(ctx, o.Starts, nil); failure != nil {
		g.log.WarnContext(ctx, "could not start what ran before an update; retrying", "instance_id", failure.GetInstanceId(),
			"err", failure.GetMessage())
	}
	g.withdraw(o.Stops)
	return nil
}

func (g updateUndo) Stalled(s rollout.Step) *pb.StartFailure {
	return &pb.StartFailure{ErrorCode: string(rpc.Timeout),
		Message: fmt.Sprintf("%d instances could not return to what ran before, and keep running as they are", s.Unready())}
}

// withdraw stops new instances whose predecessors still run, and take over again. Those whose
// predecessors are just being stopped wait for the next round.
func (g updateUndo) withdraw(stops []*pb.Instance) {
	g.plans.StopsBegan(stops)
	defer g.plans.StopsEnded(stops)
	for _, i := range stops {
		if g.term.WaitStarted(g.term.Ctx, i.GetInstanceId()) != nil { // the leadership has ended
			return
		}
	}
	stops = slices.DeleteFunc(slices.Clone(stops), func(i *pb.Instance) bool {
		return slices.ContainsFunc(i.GetSpec().GetReplaces(), g.plans.Stopping)
	})
	_, still := rollout.Undo(g.update, g.apps.Records(g.update.GetName())) // such a stop may have ended since the look
	stops = slices.DeleteFunc(stops, func(i *pb.Instance) bool {
		return !slices.ContainsFunc(still, func(other *pb.Instance) bool { return other.GetInstanceId() == i.GetInstanceId() })
	})
	if len(stops) == 0 {
		return
	}
	if err := g.stopper.StopNow(g.term.Ctx, stops, instances.RequestsWithin); err != nil {
		g.log.Warn("could not stop the new instances of an update; retrying", "instances", len(stops), "err", err)
	}
}
