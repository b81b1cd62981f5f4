package controlplane

import (
	"context"

	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// AssignCapability adds grants to a running instance.
func (s *Server) AssignCapability(ctx context.Context, req *pb.AssignCapabilityRequest) (*pb.AssignCapabilityResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	if len(req.GetGrants()) == 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "no grants given: give at least one ID=PERMISSION")
	}
	grants, err := s.registry.Typed(req.GetGrants())
	if err != nil {
		return nil, err
	}
	if err := l.providers.FoundReplicasFor(ctx, grants); err != nil {
		return nil, err
	}
	i, err := s.changeGrants(ctx, l, req.GetRef(), &pb.ChangeGrantsRequest{Assign: grants})
	if err == nil {
		err = l.apps.Note(ctx, []*pb.Instance{i}, func(r *pb.Release, i *pb.Instance) {
			release.NoteGiven(r, i, grants, s.apps.Records)
		})
	}
	if err == nil && s.apps.History(i.GetSpec().GetApp()).Active().GetCause() == release.Restart {
		err = rpc.Errorf(rpc.InvalidRequest, "instance %s has the permission, but a restart in progress may drop it; "+
			"grant it again when the restart has ended", i.GetInstanceId())
	}
	return &pb.AssignCapabilityResponse{Instance: i}, err
}

// RevokeCapability removes permissions or whole grants from an instance.
func (s *Server) RevokeCapability(ctx context.Context, req *pb.RevokeCapabilityRequest) (*pb.RevokeCapabilityResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	if req.GetCapabilityId() == "" {
		return nil, rpc.Errorf(rpc.InvalidRequest, "no capability given: give the id of the capability to revoke")
	}
	take := &pb.Grant{CapabilityId: req.GetCapabilityId(), Permissions: req.GetPermissions()}
	i, err := s.changeGrants(ctx, l, req.GetRef(), &pb.ChangeGrantsRequest{Revoke: []*pb.Grant{take}})
	if err == nil {
		err = l.apps.Note(ctx, []*pb.Instance{i}, release.NoteTaken)
	}
	if err == nil && s.apps.History(i.GetSpec().GetApp()).RestartRegrants(i) {
		err = rpc.Errorf(rpc.InvalidRequest, "instance %s has lost the permission, but a restart in progress gives it to "+
			"the next instance of %s; revoke it again when the restart has ended", i.GetInstanceId(), i.GetSpec().GetName())
	}
	return &pb.RevokeCapabilityResponse{Instance: i}, err
}

// changeGrants tells the agent of an instance to change its grants. Meanwhile the instance is not
// moved. If a move has already begun, changeGrants waits for it, since the move copies the present
// grants.
func (s *Server) changeGrants(ctx context.Context, l *lead, ref string, order *pb.ChangeGrantsRequest) (*pb.Instance, error) {
	ctx, cancel := l.WhileLeading(ctx)
	defer cancel()
	found, err := s.QueryInstance(ctx, &pb.QueryInstanceRequest{Ref: ref})
	if err != nil {
		return nil, err
	}
	one := []*pb.Instance{found.GetInstance()}
	id := one[0].GetInstanceId()
	done, err := l.takeGrantsTurn(ctx, id)
	if err != nil {
		return nil, err
	}
	defer done()
	l.Plans.StopsBegan(one)
	defer l.Plans.StopsEnded(one)
	if err := l.WaitStarted(ctx, id); err != nil {
		return nil, err
	}
	i := s.Ledger.Get(id)
	m, known := s.Member(i.GetNodeId())
	_, underWay := l.Plans.OrderedLater(i)
	switch {
	case i == nil || !fact.Live(i.GetStatus()):
		return nil, rpc.Errorf(rpc.InvalidRequest, "instance %s has ended, so its grants can't be changed", id)
	case i.GetNodeId() == "":
		return nil, rpc.Errorf(rpc.CommunicationFailure,
			"instance %s lost its node and waits for another one; try again when it runs, or stop it", id)
	case !known || !view.Reachable(m):
		return nil, rpc.Errorf(rpc.CommunicationFailure,
			"node %s, which runs instance %s, can't be reached, so the grants can't be changed; "+
				"try again when it is back, or stop the instance", i.GetNodeName(), id)
	case underWay:
		return nil, rpc.Errorf(rpc.CommunicationFailure,
			"instance %s may still be moved with its previous grants, because the new node did not answer; "+
				"stop the instance, or transfer the leadership (wasmatrix operator raft transfer --metadata-only) and try again", id)
	}
	if err := s.registry.CheckRevoked(i.GetGrants(), order.GetRevoke()); err != nil {
		return nil, err
	}
	if err := s.apps.CheckPreviewGrants(i, order.GetAssign()); err != nil {
		return nil, err
	}
	if err := l.notary.SignChange(i, order); err != nil {
		return nil, err
	}
	agent := s.Agent(m)
	order.InstanceId, order.Generation = id, i.GetGeneration()
	resp, err := leadership.Witnessed(ctx, l.Term, m.NodeID,
		func(ctx context.Context, fence *pb.Fence) (*pb.ChangeGrantsResponse, error) {
			order.Fence = fence
			return agent.ChangeGrants(ctx, order)
		})
	if err != nil {
		if l.Ctx.Err() != nil {
			return nil, s.NotLeading()
		}
		return nil, err
	}
	s.Ledger.Heard(view.OwnRecords(m.NodeID, []*pb.Instance{resp.GetInstance()})...)
	if err := l.LeadsStill(ctx); err != nil {
		return nil, err
	}
	return view.Durable(s.Local, s.SelfID, []*pb.Instance{resp.GetInstance()})[0], nil
}

// takeGrantsTurn waits for other changes of an instance's grants, because the proof of a change
// covers the results of the earlier ones.
func (l *lead) takeGrantsTurn(ctx context.Context, id string) (done func(), _ error) {
	done, err := l.regranting.Take(ctx, id)
	if err != nil {
		return nil, rpc.Errorf(rpc.CommunicationFailure, "another change of the grants of instance %s has not ended; try again", id)
	}
	return done, nil
}
