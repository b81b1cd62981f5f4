package controlplane

import (
	"context"
	"slices"

	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// RegisterNode adds a node to the metadata, or returns why it can't.
func (s *Server) RegisterNode(ctx context.Context, req *pb.RegisterNodeRequest) (*pb.RegisterNodeResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	return l.registrar.Register(ctx, req)
}

// DrainNode moves the instances off a node, or lets the node accept instances again.
func (s *Server) DrainNode(ctx context.Context, req *pb.DrainNodeRequest) (*pb.DrainNodeResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	return l.Balancer.Drain(ctx, req)
}

// Rebalance moves instances so that they are spread over the nodes, and near their data. It stores
// nothing: if the call is repeated, it plans anew.
func (s *Server) Rebalance(ctx context.Context, req *pb.RebalanceRequest) (*pb.RebalanceResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	if err := s.cfg.Restoring(); err != nil {
		return nil, err
	}
	ctx, cancel := l.WhileLeading(ctx)
	defer cancel()
	resp, err := l.Balancer.Rebalance(ctx, req.GetPlan())
	if l.Ctx.Err() != nil {
		return nil, s.NotLeading()
	}
	return resp, err
}

// Moving reports whether instances of a node that is gone still wait for another one, or may do so:
// a new leader doesn't know that before it has asked the other voters.
func (s *Server) Moving() bool {
	l, err := s.leading()
	if err != nil {
		return true
	}
	if !l.recovery.HasAllCopies() {
		return true
	}
	if waiting, _ := s.Ledger.Waiting(); len(waiting) > 0 {
		return true
	}
	revoked := s.FSM.Security().GetRevokedNodeIds()
	return slices.ContainsFunc(s.FSM.Nodes(), func(n *pb.Node) bool {
		m, _ := s.LastKnown(n.GetNodeId())
		return !view.Gone(n) && (m.State == "dead" || slices.Contains(revoked, n.GetNodeId())) &&
			s.Ledger.Usage(n.GetNodeId()).Instances > 0
	})
}

// RefusesObjects reports whether the cluster has Durable Objects, and a node takes no instances for
// them. It should not lead the databases then.
func (s *Server) RefusesObjects(nodeID string) bool {
	n, known := s.FSM.Node(nodeID)
	refuses := known && (s.IsDraining(n) || view.Gone(n))
	return refuses && slices.ContainsFunc(s.Ledger.Routed(), func(i *pb.Instance) bool { return fact.RunsObjects(i.GetSpec()) })
}
