package agent

import (
	"context"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// This file handles instances that must never run twice (on_partition stop) when a partition or a
// move ends their run. contact.go tracks when they may run.

// runThroughHolds runs the guest until it ends for good, and returns how it ended. A run may also
// end because the node lost contact or because the instance is about to move. Then the instance
// waits for the leader's clearance and runs again. The pause of a process counts as no restart.
func (s *supervisor) runThroughHolds() end {
	for {
		e := s.attempt()
		before := s.rec.Load().GetLastError()
		if !e.held || !s.putOnHold(e) {
			return e
		}
		switch {
		case !e.began:
		case isPause(e.why, s.rec.Load().GetSpec()):
			s.errorBeforePause = before
		default:
			s.restarts++
		}
	}
}

// isPause reports whether a process was stopped on purpose and will run again.
func isPause(why string, spec *pb.InstanceSpec) bool {
	return why == errHeld.Error() && fact.TakesOver(spec) || why == volume.ErrReserved.Error()
}

// putOnHold records that the run has ended and that the instance waits for clearance. It reports
// false if the restart policy is never: then the instance has ended for good.
func (s *supervisor) putOnHold(e end) bool {
	rec := s.rec.Load()
	if !e.began {
		return true
	}
	if rec.GetSpec().GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_NEVER {
		return false
	}
	rec = ended(rec, rec.GetRestarts(), e, verdict{restart: true})
	rec.RestartAt = nil
	s.publish(rec, s.event(eventStopped, rec, map[string]string{"reason": e.why}))
	return true
}

// holdInstances ends the runs of instances that are about to start on another node. They stay live
// and wait for the leader's clearance.
func (a *Agent) holdInstances(
	ctx context.Context, req *pb.NodeAgentServiceStopInstanceRequest,
) (*pb.NodeAgentServiceStopInstanceResponse, error) {
	var held []*instance
	err := a.obey(ctx, req.GetFence(), func() error {
		for _, id := range req.GetInstanceIds() {
			if i := a.live[id]; i != nil {
				held = append(held, i)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	resp := &pb.NodeAgentServiceStopInstanceResponse{}
	for _, i := range held {
		if err := a.contact.hold(ctx, i); err != nil {
			return nil, rpc.Errorf(rpc.Timeout, "instance %s is stopping but has not ended yet: %w", i.id, err)
		}
		resp.Instances = append(resp.Instances, i.rec.Load())
	}
	return resp, nil
}
