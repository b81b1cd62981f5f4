package apps

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/deployer"
	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A step must not run twice, and a release must not succeed without it. So the release records that
// a step has begun before any node gets the order, and that it has succeeded before anything else
// happens. The order is only repeated while it is sure that no other node has had it. Otherwise the
// outcome is unknown, and the release fails.

// stepLook is how often the leader looks at the record of a step.
const stepLook = 100 * time.Millisecond

// runSteps runs the steps that have not succeeded yet. It returns the first one that fails, with
// the reason. If the term ends, it returns nothing.
func (r *releaseRollout) runSteps() (component string, failure *pb.StartFailure) {
	for _, step := range r.release.GetSteps() {
		if step.GetSucceeded() {
			continue
		}
		run := &stepRun{releaseRollout: r, step: step, inherited: step.GetBegunAt() != nil, heard: time.Now()}
		if !run.inherited {
			if step.BegunAt = timestamppb.Now(); !store(r.term, r.log, raftfsm.PutRelease, r.release) {
				return "", nil
			}
		}
		failure = run.await()
		if r.term.Ctx.Err() != nil {
			return "", nil
		}
		if failure != nil {
			failure.InstanceId = step.GetInstanceId()
			run.end()
			return step.GetComponent(), failure
		}
		step.Succeeded = true
		store(r.term, r.log, raftfsm.PutRelease, r.release)
	}
	return "", nil
}

// stepRun is one leader's work on a step.
type stepRun struct {
	*releaseRollout

	step      *pb.Step
	inherited bool      // an earlier leader may have sent the order
	seen      bool      // a node has had the order
	heard     time.Time // when the step was last known to make progress
}

// await starts the step if necessary, and waits for its end.
func (s *stepRun) await() *pb.StartFailure {
	var last *pb.StartFailure // of the latest order
	for ; s.MayDecide(); retry.Pause(s.term.Ctx, stepLook) {
		i := s.ledger.Get(s.step.GetInstanceId())
		s.seen = s.seen || i != nil
		switch {
		case i != nil && !fact.Live(i.GetStatus()):
			return stepFailure(release.WhyFailed(i))
		case s.control.canceled() != nil:
			return s.control.failure()
		case i.GetRevision() > 0 && s.nodes.Orderable(i.GetNodeId()):
			s.heard = time.Now()
		case i == nil && (s.seen || s.nodeLostMeanwhile()):
			return stepFailure(release.UnknownOutcome + ", because a node that may have run it was lost")
		case i == nil && last != nil && (!instances.Retryable(last) || time.Since(s.heard) > deployer.Patience):
			return last
		case time.Since(s.heard) > deployer.Patience:
			return stepFailure(release.UnknownOutcome + ", because a node that may run it can't be reached")
		case i == nil && (!s.inherited || !s.stopper.AnyUnseen()), i != nil && s.nodes.Orderable(i.GetNodeId()):
			start := release.StepStart(s.release, s.step, s.apps.Records)
			if last = s.startOne(s.control.ctx, start, s.release.GetModuleNodeIds()); last == nil {
				s.heard = time.Now()
			}
		}
	}
	return nil
}

// nodeLostMeanwhile reports whether a node was declared lost since the step began. The clocks of
// two leaders may differ, so a loss shortly before that counts for an inherited step.
func (s *stepRun) nodeLostMeanwhile() bool {
	since := s.step.GetBegunAt().AsTime()
	if s.inherited {
		since = since.Add(-time.Minute)
	}
	return slices.ContainsFunc(s.fsm.Nodes(), func(n *pb.Node) bool { return n.GetLostAt().AsTime().After(since) })
}

// end stops the step if it still runs.
func (s *stepRun) end() {
	if i := s.ledger.Get(s.step.GetInstanceId()); view.Live(i) {
		if err := s.stop([]*pb.Instance{i}); err != nil && s.term.Ctx.Err() == nil {
			s.log.Warn("could not stop the step of a failed release", "instance_id", i.GetInstanceId(), "err", err)
		}
	}
}

// stepFailure returns the failure with a reason, or nil if there is none.
func stepFailure(why string) *pb.StartFailure {
	if why == "" {
		return nil
	}
	return &pb.StartFailure{ErrorCode: string(rpc.InvalidRequest), Message: why}
}
