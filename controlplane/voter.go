package controlplane

import (
	"context"

	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ReportStatus receives an agent's reports.
func (s *Server) ReportStatus(stream pb.ControlPlaneService_ReportStatusServer) error {
	return s.ReceiveReports(stream)
}

// NotReporting returns the ids of the live nodes whose reports don't reach this voter.
func (s *Server) NotReporting() (nodeIDs []string) {
	if !s.Votes() {
		return nil
	}
	for _, m := range s.Cluster.Members() {
		if view.Reachable(m) && !m.Self && !s.Reporters.Reporting(m.NodeID) {
			nodeIDs = append(nodeIDs, m.NodeID)
		}
	}
	return nodeIDs
}

// ListCopies sends this node's copies of nodes that can't be asked themselves.
func (s *Server) ListCopies(req *pb.ListCopiesRequest, stream pb.ControlPlaneService_ListCopiesServer) error {
	return s.Copies.Serve(req, stream, s.settled)
}

// CheckNode reports whether this node can reach another one.
func (s *Server) CheckNode(ctx context.Context, req *pb.CheckNodeRequest) (*pb.CheckNodeResponse, error) {
	return s.Copies.AnswerCheck(ctx, req)
}

// CheckTerm returns this node's Raft term.
func (s *Server) CheckTerm(context.Context, *pb.CheckTermRequest) (*pb.CheckTermResponse, error) {
	return s.checks.Answer(s.Cluster), nil
}
