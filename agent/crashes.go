package agent

import (
	"context"
	"runtime/pprof"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/crashlog"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// This file limits the harm of a guest that ends its node. See
// docs/internals/decisions/027-guests-that-end-nodes.md.

// votersPatience is how long the instance of a lost node waits for the voters before it runs
// anyway.
const votersPatience = time.Second

func guestOf(rec *pb.Instance) crashlog.Guest {
	return crashlog.GuestOf(rec.GetSpec().GetName(), rec.GetSpec().GetModuleHash())
}

// labelGoroutine makes a crash of this goroutine, and of those that it starts, name the guest.
func (i *instance) labelGoroutine() { pprof.SetGoroutineLabels(i.labels) }

func unlabelGoroutine() { pprof.SetGoroutineLabels(context.Background()) }

// refuseAfterCrashes ends the instance if its guest has crashed this node too often, whatever its
// restart policy. It reports whether it did.
func (s *supervisor) refuseAfterCrashes() bool {
	rec := s.rec.Load()
	err := s.agent.cfg.Crashes.Check(guestOf(rec), time.Now())
	switch {
	case err == nil:
		return false
	case s.resumes || s.relocated: // after a failed start, the leader would try the next node
		e := end{why: clip(err.Error())}
		rec = ended(rec, rec.GetRestarts(), e, verdict{})
		s.finish(rec, s.event(eventCrashed, rec, e.details(rec, verdict{})))
	default:
		s.abandon(rpc.Errorf(rpc.InvalidRequest, "node %s refuses the instance: %w", s.agent.cfg.NodeName, err))
	}
	return true
}

// awaitVoters waits until most voters know that the instance of a lost node is here. If its guest
// ends this node, too, they can then count that.
func (s *supervisor) awaitVoters() {
	if !s.relocated || len(s.rec.Load().GetLostNodeIds()) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, votersPatience)
	defer cancel()
	if _, err := s.agent.reports.awaitWitnesses(ctx, &pb.Fence{VoterIds: s.order.voterIDs}); err != nil {
		s.agent.log.Debug("starting an instance of a lost node before most voters know of that", "instance_id", s.id, "err", err)
	}
}
