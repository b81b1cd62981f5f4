package rpc

import (
	"maps"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// noteResult remembers a node if the error of a call to it may be the fault of the link.
func (p *Peers) noteResult(nodeID string, err error) {
	code := status.Code(err)
	if code != codes.Unavailable && code != codes.DeadlineExceeded || errorInfo(status.Convert(err)) != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.unanswered == nil {
		p.unanswered = map[string]struct{}{}
	}
	p.unanswered[nodeID] = struct{}{}
}

// Unanswered returns the ids of the nodes that have not answered a call since it was last called.
func (p *Peers) Unanswered() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer clear(p.unanswered)
	return slices.Collect(maps.Keys(p.unanswered))
}
