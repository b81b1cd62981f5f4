package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// releaser takes one release from state to state. It stores each state before it acts on it, so the
// next leader can continue at any point.
type releaser struct {
	server  *Server
	lead    *lead
	release *pb.Release
	log     *slog.Logger
}

// carryOutReleases carries out the releases in the metadata while this node leads.
func carryOutReleases(s *Server, l *lead) {
	if l.recovery.waitRecovered(l.ctx) != nil {
		return
	}
	var work sync.WaitGroup
	defer work.Wait()
	var begun []string // ids of releases
	for {
		changed := s.fsm.Changed()
		var active []string
		for _, r := range s.fsm.NewestReleases() {
			if !release.InProgress(r) {
				continue
			}
			if active = append(active, r.GetReleaseId()); !slices.Contains(begun, r.GetReleaseId()) {
				work.Go((&releaser{s, l, r, s.cfg.Log.With("name", r.GetApp(), "release", r.GetNumber())}).run)
			}
		}
		begun = active
		select {
		case <-changed:
		case <-l.ctx.Done():
			return
		}
	}
}

// run finishes the release, or undoes it if a component fails.
func (w *releaser) run() {
	r := w.release
	w.log.Info("carrying out a release")
	w.awaitNodes()
	if r.GetState() == pb.UpdateState_UPDATE_STATE_RUNNING {
		failures := w.reachGoals()
		switch {
		case len(failures) == 0 && r.GetRemoval():
			w.remove()
			return
		case len(failures) == 0:
			w.end(pb.UpdateState_UPDATE_STATE_SUCCEEDED, "app.deployed")
			return
		}
		first := slices.Min(slices.Collect(maps.Keys(failures)))
		release.Fail(r, first, failures[first], w.server.apps.records)
		if r.GetRemoval() { // what it has stopped stays stopped
			w.end(pb.UpdateState_UPDATE_STATE_FAILED, "app.failed")
			return
		}
		if !w.store() {
			return
		}
		w.log.Warn("a release failed; undoing it", "instance_id", r.GetFailure().GetInstanceId(), "err", r.GetFailure().GetMessage())
	}
	for component, failure := range w.reachGoals() {
		w.log.Warn("could not return to what ran before a release", "err", component+": "+failure.GetMessage())
		r.NotUndone = append(r.NotUndone, component)
	}
	slices.Sort(r.GetNotUndone())
	w.end(pb.UpdateState_UPDATE_STATE_FAILED, "app.failed")
}

// awaitNodes lets a new leader wait until each node has answered or was declared lost. The last
// leader may have started instances on a node that failed before it could report them.
func (w *releaser) awaitNodes() {
	l := w.lead
	silent := func(n *pb.Node) bool {
		return !gone(n) && !l.recovery.hasAnswered(n.GetNodeId()) && !w.lead.recovery.longAbsent(n)
	}
	for l.ctx.Err() == nil && time.Since(l.began) < unseenWithin && slices.ContainsFunc(w.server.fsm.Nodes(), silent) {
		pause(l.ctx, releaseLook)
	}
}

// end deletes expired releases, and then stores the result, which lets the next release begin.
func (w *releaser) end(state pb.UpdateState, event string) {
	r := w.release
	for _, old := range w.server.apps.history(r.GetApp()).Expired() {
		w.apply(raftfsm.DropRelease(old))
	}
	r.State, r.EndedAt, r.ModuleNodeIds = state, timestamppb.Now(), nil
	for _, c := range r.GetChanges() {
		c.SpecBefore = nil
	}
	if w.store() {
		w.announce(w.lead.ctx, event)
	}
}

// remove deletes all releases of the app. The removal itself is the last one.
func (w *releaser) remove() {
	for _, r := range slices.Backward(w.server.apps.history(w.release.GetApp())) {
		if !w.apply(raftfsm.DropRelease(r)) {
			return
		}
	}
	w.announce(w.lead.ctx, "app.removed")
}

func (w *releaser) announce(ctx context.Context, event string) {
	r := w.release
	details := map[string]string{"release": fmt.Sprint(r.GetNumber()), "by": r.GetDeployedBy()}
	if r.GetFailure() != nil {
		details["component"], details["error"] = r.GetFailedComponent(), r.GetFailure().GetMessage()
	}
	w.server.clusterEvent(ctx, event, w.server.cfg.NodeID, r.GetApp(), details)
}

func (w *releaser) store() bool {
	cmd, err := raftfsm.PutRelease(w.release)
	if err != nil {
		w.log.Error("could not encode a release", "err", err)
		return false
	}
	return w.apply(cmd)
}

// apply changes the metadata, and retries until that works. It returns false if the leadership ends
// first.
func (w *releaser) apply(cmd *pb.Command) bool {
	for ctx := w.lead.ctx; ctx.Err() == nil; pause(ctx, time.Second) {
		err := w.server.cluster.Apply(ctx, cmd)
		if err == nil {
			return true
		}
		w.log.Warn("could not store the state of a release; retrying", "err", err)
	}
	return false
}

// releaseLook is the longest pause before a release looks at its instances again.
const releaseLook = 50 * time.Millisecond

// releasePart is a component that a release changes, with the result of its orders.
type releasePart struct {
	rollout.Part

	component string
	answer    chan *pb.StartFailure // receives the result while the part is busy
	last      *pb.StartFailure      // nil if the last orders succeeded
}

// reachGoals starts and stops instances until the release has reached its goals, or the leadership
// ends. It returns the failures by component. The first one ends a deploy, but an undo goes on with
// the other components.
func (w *releaser) reachGoals() map[string]*pb.StartFailure {
	s, l := w.server, w.lead
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	var parts []*releasePart
	for n, g := range release.Goals(w.release) {
		parts = append(parts, &releasePart{
			Part: rollout.Part{Goal: g}, component: w.release.GetChanges()[n].GetComponent(), answer: make(chan *pb.StartFailure, 1),
		})
	}
	failures, progress := map[string]*pb.StartFailure{}, &rollout.Progress{Trial: ledger.ProvenAfter}
	for look := firstLook; l.recovery.mayDecide(); look = min(look+firstLook, releaseLook) {
		var states []*rollout.Part
		for _, p := range parts {
			if failure := p.look(s.apps.records); failure != nil {
				failures[p.component] = failure
			} else {
				states = append(states, &p.Part)
			}
		}
		if len(failures) > 0 && w.release.GetState() == pb.UpdateState_UPDATE_STATE_RUNNING {
			break
		}
		parts = slices.DeleteFunc(parts, func(p *releasePart) bool { return failures[p.component] != nil })
		orders, done := progress.Next(states, time.Now())
		if done {
			l.router.announceRoutes(ctx)
			break
		}
		if w.stalled(progress) {
			p := slices.MaxFunc(parts, func(a, b *releasePart) int { return a.blame() - b.blame() })
			failures[p.component] = p.timeout()
			parts = slices.DeleteFunc(parts, func(other *releasePart) bool { return other == p })
			continue
		}
		for n, p := range parts {
			if o := orders[n]; len(o.Starts)+len(o.Stops) > 0 {
				p.Busy = true
				work.Go(func() { p.answer <- w.send(ctx, p.Goal, o) })
			}
		}
		pause(ctx, look)
	}
	return failures
}

// look updates the state of a part. It returns a failure if the part can't reach its goal.
func (p *releasePart) look(records release.Records) *pb.StartFailure {
	select {
	case p.last = <-p.answer:
		p.Busy = false
	default:
	}
	code := rpc.Code(p.last.GetErrorCode())
	passing := code == rpc.ResourceExhausted || code == rpc.Timeout || rpc.Retryable(rpc.Errorf(code, ""))
	p.Step = rollout.Reach(p.Goal, records(p.Goal.Name))
	p.Full = code == rpc.ResourceExhausted && len(p.Step.Starts) > 0
	switch i := p.Step.Failed; {
	case i.GetStartError() != "" && p.Busy && i.GetStartError() != string(rpc.InvalidRequest): // another node may still take it
	case i.GetStartError() != "":
		return &pb.StartFailure{InstanceId: i.GetInstanceId(), ErrorCode: i.GetStartError(), Message: i.GetLastError()}
	case i != nil:
		return &pb.StartFailure{InstanceId: i.GetInstanceId(), ErrorCode: string(rpc.InvalidRequest),
			Message: "the new instance ended: " + cmp.Or(i.GetLastError(), "it was stopped")}
	case p.last != nil && !p.Goal.Undo && !passing:
		return p.last
	}
	return nil
}

// stalled reports whether the release has made no progress for too long.
func (w *releaser) stalled(progress *rollout.Progress) bool {
	if progress.Stalled(time.Now()) < updatePatience {
		return false
	}
	i, _ := w.server.apps.preparing(w.lead.ctx, w.release)
	if i != nil {
		progress.Advanced(time.Now())
	}
	return i == nil
}

// blame is highest for the parts that hold up the others.
func (p *releasePart) blame() int {
	switch {
	case p.Left() == 0:
		return 0
	case p.last != nil || len(p.Step.Starting) > 0:
		return 2
	}
	return 1
}

// timeout returns the failure of a part that has stalled.
func (p *releasePart) timeout() *pb.StartFailure {
	failure := &pb.StartFailure{ErrorCode: string(rpc.Timeout),
		Message: fmt.Sprintf("no instance started or stopped for %s", updatePatience)}
	if len(p.Step.Starting) > 0 {
		failure.InstanceId = p.Step.Starting[0].GetInstanceId()
	}
	return cmp.Or(p.last, failure)
}

// send carries out orders. After a failure, it returns with a delay, so that they are not repeated
// at once.
func (w *releaser) send(ctx context.Context, g rollout.Goal, o rollout.Orders) (failure *pb.StartFailure) {
	s, l := w.server, w.lead
	if err := w.stop(o.Stops); err != nil {
		failure = &pb.StartFailure{ErrorCode: string(rpc.CommunicationFailure), Message: rpc.FromError(err).Message}
	} else {
		answers := sync.OnceValue(func() bool { return l.updater.canAnswer(s.apps.records(g.Name)) })
		for _, start := range o.Starts {
			if !g.Undo && fact.ServesHTTP(g.Spec) && len(start.Spec.GetReplaces()) > 0 {
				start.Spec.TryFirst = answers()
			}
		}
		failure, _ = l.updater.startAll(ctx, o.Starts, w.release.GetModuleNodeIds())
	}
	if failure != nil {
		pause(ctx, updateLook)
	}
	return failure
}

// stop stops instances, and lets their requests finish. It is not canceled if the release fails:
// the undo must know whether they still run.
func (w *releaser) stop(instances []*pb.Instance) error {
	s, l := w.server, w.lead
	if len(instances) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(l.ctx, updatePatience)
	defer cancel()
	l.plans.StopsBegan(instances)
	defer l.plans.StopsEnded(instances)
	for _, i := range instances {
		if fact.StopsOnPartition(i.GetSpec()) && i.GetNodeId() != "" && !s.orderable(i.GetNodeId()) {
			return fmt.Errorf("node %s can't be reached, and may still run an instance that must not run twice", i.GetNodeName())
		}
		if err := l.waitStarted(ctx, i.GetInstanceId()); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(instances, func(i *pb.Instance) bool { return fact.ServesHTTP(i.GetSpec()) }) {
		defer l.router.withhold(instances)()
		l.router.sendRoutes(ctx) // nodes that miss it try another instance
	}
	return l.stopper.stopNow(ctx, instances, requestsWithin)
}
