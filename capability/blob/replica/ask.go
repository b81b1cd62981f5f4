package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/blob"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// retryDelay is the pause after a round in which no node could serve a call.
const retryDelay = 50 * time.Millisecond

// pause waits for a time, and reports whether ctx still lasts.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// ask has the leader of the keys carry out an operation on names, within a timeout.
func (e *Engine) ask(caller context.Context, timeout time.Duration, req *request) (*response, error) {
	ctx, cancel := context.WithTimeout(caller, timeout)
	defer cancel()
	why := "this node knows no voters that store blobs"
	for again := true; again; again = pause(ctx, retryDelay) {
		for _, n := range e.leaders() {
			resp, failed, final := e.askNode(ctx, n, timeout/2, req)
			switch {
			case failed == nil:
				e.leader.Store(&n.ID)
				return resp, nil
			case ctx.Err() != nil:
			case final:
				return nil, failed
			default:
				why = "node " + n.Name + ": " + failed.Message
			}
		}
	}
	if caller.Err() != nil {
		return nil, capability.FromError(caller.Err())
	}
	return nil, capability.Errorf(capability.Unavailable, "%w", rpc.Errorf(rpc.NoLeader,
		"the names of blobs are not available, and a write may have been carried out: %s", cmp.Or(e.cfg.Keys.WhyLeaderless(), why)))
}

// leaders returns the nodes that may lead the keys, the likeliest first.
func (e *Engine) leaders() (all []Node) {
	known, self := e.cfg.Keys.Leader()
	if self {
		return []Node{e.cfg.Node(known)}
	}
	if last := e.leader.Load(); known == "" && last != nil {
		known = *last
	}
	for _, h := range e.holders() {
		if h.ID == known {
			all = slices.Insert(all, 0, h.Node)
		} else if h.votes && h.Alive {
			all = append(all, h.Node)
		}
	}
	return all
}

// askNode asks one node. final is false if another one, or a later attempt, may succeed.
func (e *Engine) askNode(
	ctx context.Context, n Node, patience time.Duration, req *request,
) (resp *response, failed *capability.Error, final bool) {
	if n.ID == e.cfg.NodeID {
		resp, err := e.names.serve(ctx, req)
		return resp, capability.FromError(err), !blob.Is(err, capability.Unavailable)
	}
	attempt, cancel := context.WithTimeout(ctx, patience) // a leader that hangs is soon replaced
	defer cancel()
	client, err := e.client(n)
	if err == nil {
		resp, err = client.UseBlobNames(attempt, req)
	}
	if err == nil {
		return resp, nil, true
	}
	if rpc.UnknownMethod(err) {
		leader, _ := e.cfg.Keys.Leader()
		return nil, upgradeFirst(n), leader == n.ID
	}
	failed, answered := blob.FromWire(err)
	return nil, failed, answered && failed.Status != capability.Unavailable && attempt.Err() == nil
}
