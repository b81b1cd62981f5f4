package controlplane

import (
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

// tick completes a time bin, with the number of instances by status. Unless this node is a voter,
// tick drops all figures instead.
func (b *board) tick(voter bool, instances map[string]uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if voter {
		b.kept.Tick(time.Now(), instances)
	} else {
		b.kept.Restart(time.Now())
	}
}

// history returns the recent load figures of the cluster and of some routes.
func (b *board) history(routes []string) *pb.GetHistoryResponse {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.kept.History(time.Now(), routes...)
}
