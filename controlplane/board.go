package controlplane

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// board holds this voter's load figures of all nodes.
type board struct {
	mu sync.Mutex // guards kept

	kept *vitals.Board
}

func newBoard() *board { return &board{kept: vitals.NewBoard(time.Now())} }

// hear records the load that a node reported.
func (b *board) hear(nodeID, bootID string, load *pb.NodeLoad) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.kept.Hear(nodeID, bootID, load, time.Now())
}

// node returns a node's load figures, or nil if there are none.
func (b *board) node(nodeID string) *pb.NodeVitals {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.Node(nodeID, time.Now())
}

// Vitals returns the latest load figures of a node, or nil if this node isn't a voter or has no
// recent report.
func (s *Server) Vitals(nodeID string) *pb.NodeVitals { return s.board.node(nodeID) }

// volume returns how many bytes the volume of an instance has, and reports whether that is known.
func (b *board) volume(i *pb.Instance) (uint64, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.Volume(i.GetNodeId(), i.GetInstanceId())
}

func (b *board) stuck(i *pb.Instance) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.Stuck(i.GetNodeId(), i.GetInstanceId())
}

// provider returns how often guests called a provider in the last minute.
func (b *board) provider(id string) *pb.CallRates {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.Provider(id, time.Now())
}

// webSockets returns how many WebSockets are open, by route.
func (b *board) webSockets() map[string]uint32 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.WebSockets(time.Now())
}

// describe adds the traffic of HTTP routes to their descriptions.
func (b *board) describe(routes []*pb.RouteStatus) {
	b.mu.Lock()
	defer b.mu.Unlock()
	failures, now := b.kept.Failures(), time.Now()
	webSockets := b.kept.WebSockets(now)
	for _, r := range routes {
		text := fact.RouteText(r.GetRoute())
		r.Requests, r.ResponsesPerSecond = b.kept.Route(text, now)
		r.Failures, r.Websockets = failures[text], webSockets[text]
	}
}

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
		voter, instances := slices.Contains(s.cluster.Voters(), s.cfg.NodeID), s.ledger.Counts()
		s.board.mu.Lock()
		if voter {
			s.board.kept.Tick(time.Now(), instances)
		} else {
			s.board.kept.Restart(time.Now())
		}
		s.board.mu.Unlock()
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
	s.board.mu.Lock()
	defer s.board.mu.Unlock()
	return s.board.kept.History(time.Now(), routes...), nil
}
