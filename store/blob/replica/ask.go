package replica

import (
	"cmp"
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// ask has the leader of the keys carry out an operation on names, within a timeout. A follower
// tries its own copy first.
func (e *Engine) ask(caller context.Context, timeout time.Duration, req *request) (resp *response, err error) {
	if _, self := e.cfg.Keys.Leader(); !self {
		if resp, err := e.names.serveOwn(caller, req); !blob.Is(err, capability.Unavailable) {
			return resp, err
		}
	}
	ctx, cancel := context.WithTimeout(caller, timeout)
	defer cancel()
	why := "this node knows no voters that store blobs"
	if e.leader.Ask(ctx, e.candidates, func(ctx context.Context, nodeID string) (again bool, _ string) {
		n := e.voter(nodeID)
		switch answer, failed, final := e.askNode(ctx, n, timeout/2, req); {
		case failed == nil:
			resp = answer
		case ctx.Err() != nil:
			again = true
		case final:
			err = failed
		default:
			again, why = true, "node "+n.Name+": "+failed.Message
		}
		return again, ""
	}) {
		return resp, err
	}
	if caller.Err() != nil {
		return nil, capability.FromError(caller.Err())
	}
	return nil, capability.Errorf(capability.Unavailable, "%w", rpc.Errorf(rpc.NoLeader,
		"the names of blobs are not available, and a write may have been carried out: %s", cmp.Or(e.cfg.Keys.WhyLeaderless(), why)))
}

// candidates returns the nodes that may lead the keys.
func (e *Engine) candidates() (ids []string) {
	for _, h := range e.holders() {
		if h.votes && h.Alive || h.ID == e.leader.Likely() {
			ids = append(ids, h.ID)
		}
	}
	return ids
}

// voter describes a node. The group may know its address before gossip does.
func (e *Engine) voter(nodeID string) Node {
	for _, h := range e.holders() {
		if h.ID == nodeID {
			return h.Node
		}
	}
	return e.cfg.Node(nodeID)
}

// askNode asks one node. final is false if another one, or a later attempt, may succeed.
func (e *Engine) askNode(
	ctx context.Context, n Node, patience time.Duration, req *request,
) (resp *response, failed *capability.Error, final bool) {
	if n.ID == e.cfg.NodeID {
		resp, err := e.serve(ctx, req)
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
	failed, answered := blob.FromWire(err)
	return nil, failed, answered && failed.Status != capability.Unavailable && attempt.Err() == nil
}
