package instances

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// TriggerRun implements the RPC of that name.
func (c *scheduleService) TriggerRun(ctx context.Context, req *pb.TriggerRunRequest) (*pb.TriggerRunResponse, error) {
	v := c.view
	if !fact.ValidID(req.GetTriggerId()) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "trigger id %q is invalid: want a UUID in lower case", req.GetTriggerId())
	}
	p, err := c.leading()
	if err != nil {
		return nil, err
	}
	found, err := p.Stopper.ResolveRefs(ctx, []string{req.GetRef()})
	if err != nil {
		return nil, err
	}
	if n := slices.IndexFunc(found, func(i *pb.Instance) bool {
		return i.GetScheduledRuns().GetLastTriggerId() == req.GetTriggerId()
	}); n >= 0 {
		return &pb.TriggerRunResponse{Instance: found[n]}, nil
	}
	i, name := found[0], found[0].GetSpec().GetName()
	switch _, finishing := rollout.Newest(found); {
	case !fact.HasSchedule(i.GetSpec()):
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s has no schedule; to run a guest once, use `wasmatrix run --attach`", name)
	case !view.Live(i):
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is %s; start or deploy it again first", name, fact.StatusName(i.GetStatus()))
	case finishing > 0:
		return nil, rpc.Errorf(rpc.CommunicationFailure, "%s is being replaced; try again", name)
	case len(found) > 1:
		return nil, rpc.Errorf(rpc.InvalidRequest, "%d instances have the name %s; give an id from `wasmatrix ps`", len(found), name)
	case !v.Orderable(i.GetNodeId()):
		return nil, rpc.Errorf(rpc.CommunicationFailure, "the node of %s can't be reached; try again", name)
	}
	m, _ := v.Member(i.GetNodeId())
	agent := v.Agent(m)
	resp, err := agent.StartRun(ctx,
		&pb.StartRunRequest{
			Fence: p.Stopper.term.FenceFor(m.NodeID), InstanceId: i.GetInstanceId(), TriggerId: req.GetTriggerId(),
		})
	return &pb.TriggerRunResponse{Instance: resp.GetInstance()}, err
}
