package apps

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/deployer"
	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// sendAgain is the delay before a release repeats orders that have failed.
const sendAgain = 250 * time.Millisecond

// releaseRollout is a release as a [deployer.Rollout], with a goal for each component that changes.
type releaseRollout struct {
	*rollouts

	release *pb.Release
	log     *slog.Logger
	control *releaseControl
}

func (r *releaseRollout) Begin() (undoing bool) {
	r.log.Info("carrying out a release")
	r.recovery.AwaitNodes()
	r.control = r.controlOf(r.release)
	if r.release.GetCanceledBy() != "" {
		r.control.cancel(&cancellation{r.release.GetCanceledBy(), r.release.GetSupersededBy()})
	}
	if r.release.GetState() == pb.UpdateState_UPDATE_STATE_UNDOING {
		return true
	}
	r.awaitRoom()
	if len(r.release.GetTasks()) > 0 { // an earlier leader has gone on without a set-up
		return false
	}
	component, failure := r.runSteps()
	if failure != nil && r.release.GetCause() == release.Resume && r.control.canceled() == nil {
		// The app must not stay stopped, because it may have its set-up. The task shows as a problem.
		r.release.Tasks = []*pb.Task{{
			Component: component, InstanceId: failure.GetInstanceId(), Error: strings.ToValidUTF8(failure.GetMessage(), "\uFFFD"),
		}}
		store(r.term, r.log, raftfsm.PutRelease, r.release)
		return false
	}
	return failure != nil && r.Fail(component, failure)
}

func (r *releaseRollout) Goals() map[string]deployer.Goal {
	goals, all := map[string]deployer.Goal{}, release.Goals(r.release)
	retries := rollout.NewRetries(all, r.apps.Records)
	for n, g := range all {
		g.Awaits = r.awaits(r.release)
		change, goal := r.release.GetChanges()[n], componentGoal{releaseRollout: r, goal: g}
		if change.GetCountBefore() == 0 && retries.Cover(g) {
			goal.retries = retries
		}
		goals[change.GetComponent()] = goal
	}
	return goals
}

func (r *releaseRollout) Fail(component string, why *pb.StartFailure) (undo bool) {
	if how := r.control.canceled(); how != nil {
		r.release.CanceledBy, r.release.SupersededBy, component, why = how.by, how.next, "", r.control.failure()
	}
	release.Fail(r.release, component, why, r.apps.Records)
	if cause := r.release.GetCause(); r.release.GetRemoval() || cause == release.Resume || cause == release.Repair {
		return false
	}
	if store(r.term, r.log, raftfsm.PutRelease, r.release) {
		r.log.Warn("a release failed; undoing it", "instance_id", why.GetInstanceId(), "err", r.release.GetFailure().GetMessage())
	}
	return true
}

// End deletes expired releases, and then stores the result, which lets the next release begin. A
// removal deletes all releases of the app instead, and itself last.
func (r *releaseRollout) End(state pb.UpdateState, notUndone map[string]*pb.StartFailure) {
	defer r.forgetControl(r.release)
	r.router.Announce(r.term.Ctx)
	if !r.endSecrets(state) {
		return
	}
	rel, history := r.release, r.apps.History(r.release.GetApp())
	if rel.GetRemoval() && state == pb.UpdateState_UPDATE_STATE_SUCCEEDED {
		r.keepStoreNames(history)
		unset := func(key string) bool {
			return store(r.term, r.log, func(c *pb.Command) (*pb.Command, error) { return c, nil }, raftfsm.PutSetting(key, ""))
		}
		if unset(raftfsm.SettingMaintenance(rel.GetApp())) && unset(raftfsm.SettingHeld(rel.GetApp())) &&
			r.resetPreviewRules(rel.GetApp()) && r.drop(history) {
			r.announce("app.removed")
		}
		return
	}
	for _, component := range slices.Sorted(maps.Keys(notUndone)) {
		r.log.Warn("could not return to what ran before a release", "err", component+": "+notUndone[component].GetMessage())
		rel.NotUndone = append(rel.NotUndone, component)
	}
	rel.State, rel.EndedAt, rel.ModuleNodeIds = state, timestamppb.Now(), nil
	if release.Pauses(rel) {
		rel.PausedAt = cmp.Or(rel.GetPausedAt(), timestamppb.New(r.historyTime()))
	} else {
		for _, c := range rel.GetChanges() {
			c.SpecBefore = nil
		}
	}
	event := cmp.Or(causeEvents[rel.GetCause()], "app.deployed")
	if state == pb.UpdateState_UPDATE_STATE_FAILED {
		event = "app.failed"
	} else {
		rel.Tasks = release.Tasks(rel, r.apps.Records)
	}
	if r.drop(history.Expired()) && store(r.term, r.log, raftfsm.PutRelease, rel) {
		r.announce(event)
	}
	if rel.GetCause() != 0 {
		r.router.Again()
	}
	if len(rel.GetTasks()) > 0 {
		wake.Up(r.moreTasks)
	}
}

// drop deletes releases, the oldest first. It returns false if the leadership ends.
func (r *releaseRollout) drop(releases []*pb.Release) bool {
	command := func(old *pb.Release) (*pb.Command, error) { return raftfsm.DropRelease(old), nil }
	for _, old := range slices.Backward(releases) {
		if !store(r.term, r.log, command, old) {
			return false
		}
	}
	return true
}

func (r *releaseRollout) announce(event string) {
	rel := r.release
	details := map[string]string{"release": fmt.Sprint(rel.GetNumber()), "by": rel.GetDeployedBy()}
	if rel.GetFailure() != nil {
		details["component"], details["error"] = rel.GetFailedComponent(), rel.GetFailure().GetMessage()
	}
	view.ClusterEvent(r.term.Ctx, r.local, event, r.nodes.SelfID, rel.GetApp(), details)
}

// componentGoal gives a component the instances of a release, or those that ran before it.
type componentGoal struct {
	*releaseRollout

	goal    rollout.Goal
	retries *rollout.Retries // nil if its first failure counts
}

func (g componentGoal) Look(p *rollout.Part) *pb.StartFailure {
	passing := lacksRoom(p.Last) || p.Last.GetErrorCode() == string(rpc.Timeout) || instances.Retryable(p.Last)
	p.Goal, p.Step = g.goal, rollout.Reach(g.goal, g.apps.Records(g.goal.Name))
	if g.retries != nil {
		p.Step = g.retries.Reach(g.goal, time.Now())
		passing = passing || g.ledger.Get(p.Last.GetInstanceId()) != nil // its record decides
	}
	p.Full = lacksRoom(p.Last) && len(p.Step.Starts) > 0
	switch i := p.Step.Failed; {
	case !g.goal.Undo && g.control.canceled() != nil:
		return g.control.failure()
	case i.GetStartError() != "" && p.Busy && i.GetStartError() != string(rpc.InvalidRequest): // another node may still take it
	case i.GetStartError() != "":
		return &pb.StartFailure{InstanceId: i.GetInstanceId(), ErrorCode: i.GetStartError(), Message: i.GetLastError()}
	case i != nil:
		return endedEarly(i)
	case p.Last != nil && !g.goal.Undo && !passing:
		return p.Last
	}
	return nil
}

func (g componentGoal) Send(ctx context.Context, o rollout.Orders) (failure *pb.StartFailure) {
	if err := g.stop(o.Stops); err != nil {
		failure = &pb.StartFailure{ErrorCode: string(rpc.CommunicationFailure), Message: rpc.FromError(err).Message}
	} else {
		answers := sync.OnceValue(func() bool { return g.canAnswer(g.apps.Records(g.goal.Name)) })
		for n, start := range o.Starts {
			if g.notary.Doubted(start.Sources) != nil { // the release has all settings, except those for a rollback
				start.Spec.Previous, o.Starts[n].Sources = nil, nil
			}
			repeats := g.goal.Undo || g.release.GetRollbackTo() != 0 || g.release.GetCause() != 0
			start.Spec.HasServed = repeats && g.goal.Spec.GetProcess()
			if !g.goal.Undo && fact.ServesHTTP(g.goal.Spec) && len(start.Spec.GetReplaces()) > 0 {
				start.Spec.TryFirst = answers()
			} else if fact.IsWorker(g.goal.Spec) || fact.HasSchedule(g.goal.Spec) {
				start.Spec.TryFirst = !g.goal.Undo && g.release.GetRollbackTo() == 0
			}
		}
		failure, _ = g.startAll(ctx, o.Starts, g.release.GetModuleNodeIds())
	}
	if failure != nil {
		retry.Pause(ctx, sendAgain)
	}
	return failure
}

func (g componentGoal) Stalled(s rollout.Step) *pb.StartFailure {
	failure := &pb.StartFailure{ErrorCode: string(rpc.Timeout),
		Message: fmt.Sprintf("no instance started or stopped for %s", deployer.Patience)}
	if len(s.Starting) > 0 {
		failure.InstanceId = s.Starting[0].GetInstanceId()
	}
	return failure
}

// stop stops instances, and lets their requests finish. It is not canceled if the release fails:
// the undo must know whether they still run.
func (r *releaseRollout) stop(stops []*pb.Instance) error {
	if len(stops) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.term.Ctx, deployer.Patience+rollout.Overtime(stops))
	defer cancel()
	r.plans.StopsBegan(stops)
	defer r.plans.StopsEnded(stops)
	for _, i := range stops {
		if fact.StopsOnPartition(i.GetSpec()) && i.GetNodeId() != "" && !r.nodes.Orderable(i.GetNodeId()) {
			return fmt.Errorf("node %s can't be reached, and may still run an instance that must not run twice", i.GetNodeName())
		}
		if err := r.term.WaitStarted(ctx, i.GetInstanceId()); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(stops, func(i *pb.Instance) bool { return fact.ServesHTTP(i.GetSpec()) }) {
		defer r.router.Withhold(stops)()
		r.router.Send(ctx) // nodes that miss it try another instance
	}
	if (r.release.GetRemoval() || release.Pauses(r.release)) && fact.IsWorker(stops[0].GetSpec()) { // jobs may take minutes
		return r.stopper.StopNow(ctx, stops, 0)
	}
	return r.stopper.StopNow(ctx, stops, instances.RequestsWithin)
}
