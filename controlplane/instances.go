package controlplane

import (
	"context"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// StartInstance places the instances, all or none, and orders their agents to start them.
func (s *Server) StartInstance(ctx context.Context, req *pb.StartInstanceRequest) (*pb.StartInstanceResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	if err := s.apps.CheckPreviewStart(req.GetSpec()); err != nil {
		return nil, err
	}
	return l.Starter.Start(ctx, req)
}

// StopInstance stops the instances that the references stand for. Instances that have ended already
// are returned unchanged, except crashed ones while a node has not answered this leader. If a node
// can't be reached, its instances count as stopped immediately, and the node stops them when it
// returns. The response has a note about that.
func (s *Server) StopInstance(ctx context.Context, req *pb.StopInstanceRequest) (*pb.StopInstanceResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	wanted, err := l.Stopper.ResolveRefs(ctx, req.GetRefs())
	if err == nil {
		err = l.apps.Note(ctx, wanted, release.NoteStop)
	}
	if err != nil {
		return nil, err
	}
	return l.Stopper.Stop(ctx, req)
}

// UpdateInstances replaces the instances with a name.
func (s *Server) UpdateInstances(ctx context.Context, req *pb.UpdateInstancesRequest) (*pb.UpdateInstancesResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	return l.apps.Update(ctx, req)
}

// RenewContact renews a node's lease for the instances that must not run twice.
func (s *Server) RenewContact(ctx context.Context, req *pb.RenewContactRequest) (*pb.RenewContactResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	return l.Leases.Renew(ctx, req)
}
