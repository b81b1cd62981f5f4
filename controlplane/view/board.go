package view

import (
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/fact/vitals"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Board holds this voter's load figures of all nodes.
type Board struct {
	mu sync.Mutex // guards kept

	kept *vitals.Board
}

func newBoard() *Board { return &Board{kept: vitals.NewBoard(time.Now())} }

// Hear records the load that a node reported.
func (b *Board) Hear(nodeID, bootID string, load *pb.NodeLoad) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.kept.Hear(nodeID, bootID, load, time.Now())
}

// Node returns a node's load figures, or nil if there are none.
func (b *Board) Node(nodeID string) *pb.NodeVitals {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.Node(nodeID, time.Now())
}

// Volume returns how many bytes the volume of an instance has, and reports whether that is known.
func (b *Board) Volume(i *pb.Instance) (uint64, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.Volume(i.GetNodeId(), i.GetInstanceId())
}

// Stuck reports whether the process of an instance answers no requests.
func (b *Board) Stuck(i *pb.Instance) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.Stuck(i.GetNodeId(), i.GetInstanceId())
}

// Provider returns how often guests called a provider in the last minute.
func (b *Board) Provider(id string) *pb.CallRates {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.Provider(id, time.Now())
}

// WebSockets returns how many WebSockets are open, by route.
func (b *Board) WebSockets() map[string]uint32 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.WebSockets(time.Now())
}

// Describe adds the traffic of HTTP routes to their descriptions.
func (b *Board) Describe(routes []*pb.RouteStatus) {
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

// Tick completes a time bin, with the number of instances by status. Unless this node is a voter,
// tick drops all figures instead.
func (b *Board) Tick(voter bool, instances map[string]uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if voter {
		b.kept.Tick(time.Now(), instances)
	} else {
		b.kept.Restart(time.Now())
	}
}

// History returns the recent load figures of the cluster and of some routes.
func (b *Board) History(routes []string) *pb.GetHistoryResponse {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.History(time.Now(), routes...)
}
