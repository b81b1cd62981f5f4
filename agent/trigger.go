package agent

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// trigger asks a schedule for a run besides those at its times.
type trigger struct {
	id     string
	answer chan error // gets nil when the run has started; it has room for that
}

// StartRun implements the RPC of that name.
func (s *agentService) StartRun(ctx context.Context, req *pb.StartRunRequest) (*pb.StartRunResponse, error) {
	if err := s.agent.obey(ctx, req.GetFence(), nil); err != nil {
		return nil, err
	}
	i := s.agent.find(req.GetInstanceId())
	if i == nil || i.schedule.Load() == nil {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "instance %s doesn't follow its schedule on node %s yet; try again",
			req.GetInstanceId(), s.agent.cfg.NodeName)
	}
	t := trigger{req.GetTriggerId(), make(chan error, 1)}
	for to := i.schedule.Load().triggers; ; to = nil {
		select {
		case to <- t:
		case err := <-t.answer:
			return &pb.StartRunResponse{Instance: i.rec.Load()}, err
		case <-i.done:
			return nil, rpc.Errorf(rpc.CommunicationFailure, "instance %s has just ended; try again", i.id)
		case <-ctx.Done():
			return nil, rpc.Errorf(rpc.Timeout, "the run of instance %s has not started yet: %w", i.id, context.Cause(ctx))
		}
	}
}

// runTriggered does a run that is due now. The times of the schedule stay as they are.
func (s *schedule) runTriggered(t trigger) {
	runs := runsOf(s.rec.Load())
	if runs.GetLastTriggerId() == t.id {
		t.answer <- nil
		return
	}
	if fact.StopsOnPartition(s.rec.Load().GetSpec()) && !s.agent.contact.awaitFresh(s.instance) {
		return // the instance ends
	}
	if time.Now().Before(s.triggersFrom) || !s.turn.begin() {
		t.answer <- rpc.Errorf(rpc.CommunicationFailure, "%s is moving, or its node is shutting down; try again",
			s.rec.Load().GetSpec().GetName())
		return
	}
	defer s.turn.end()
	runs.LastTriggerId = t.id
	err := s.record(runs, timestamppb.New(time.Now().Truncate(time.Second)))
	if t.answer <- err; err != nil {
		s.finish(end{err: err, why: clip(err.Error())})
		return
	}
	s.runGuest()
}

// refuse returns the answer to a trigger that comes during a run.
func (s *schedule) refuse(t trigger) error {
	rec := s.rec.Load()
	if rec.GetScheduledRuns().GetLastTriggerId() == t.id {
		return nil
	}
	return rpc.Errorf(rpc.InvalidRequest, "%s is running already, and runs don't overlap; see `wasmatrix logs --run last %[1]s`",
		rec.GetSpec().GetName())
}
