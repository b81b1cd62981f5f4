package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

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
