package controlplane

import (
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Vitals returns the latest load figures of a node, or nil if this node isn't a voter or has no
// recent report.
func (s *Server) Vitals(nodeID string) *pb.NodeVitals { return s.Board.Node(nodeID) }

// keepBoard completes one time bin per [vitals.Period] until ctx ends. A node that isn't a voter
// receives no reports, so it keeps nothing.
func (s *Server) keepBoard(ctx context.Context) {
	tick := time.Tick(vitals.Period)
	var warned []string
	for {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		voter, instances := slices.Contains(s.Cluster.Voters(), s.cfg.NodeID), s.Ledger.Counts()
		s.Board.Tick(voter, instances)
		s.forgetUsages(voter)
		warned = s.logWarnings(ctx, warned)
	}
}

// GetHistory returns the cluster's recent load figures.
func (s *Server) GetHistory(ctx context.Context, req *pb.GetHistoryRequest) (*pb.GetHistoryResponse, error) {
	if _, err := s.source(ctx); err != nil {
		return nil, err
	}
	var routes []string
	for _, r := range req.GetRoutes() {
		routes = append(routes, fact.RouteText(r))
	}
	return s.Board.History(routes), nil
}

// forgetUsages forgets the usage of unknown instances. On a node that is not a voter, and so
// receives no reports, it forgets all.
func (s *Server) forgetUsages(voter bool) {
	s.Usages.Keep(func(id string) bool { return voter && s.Ledger.Get(id) != nil })
}
