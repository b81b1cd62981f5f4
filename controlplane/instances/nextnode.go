package instances

import (
	"context"
	"errors"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// nextAfterRefusal chooses a node again for a start that an agent rejected or never got. Agents
// reject a whole order if they have no capacity or can't write their journal, and single instances
// whose generation was given up, or whose module doesn't fit on the disk. nextAfterRefusal returns
// nil if there is no other attempt. The new reservation has a later generation, since the last
// agent may still be stopping what it started.
func (st *Starter) nextAfterRefusal(ctx context.Context, call *ledger.Call, out startOutcome,
	refused *refusals) *pb.Instance {
	i := call.Reserved()
	generation, reason := i.GetGeneration()+1, out.err
	failure := out.failures[i.GetInstanceId()]
	switch {
	case failure.GetRefusedGeneration() >= i.GetGeneration():
		generation, reason = failure.GetRefusedGeneration()+1, errors.New(failure.GetMessage())
		if refused.generation { // an agent that refuses every generation would keep the leader busy
			refused.by = append(refused.by, i.GetNodeId())
		}
		refused.generation = true
	case failure.GetErrorCode() == string(rpc.ResourceExhausted):
		refused.by, reason = append(refused.by, i.GetNodeId()), errors.New(failure.GetMessage())
	case !fact.StopsOnPartition(i.GetSpec()) && (rpc.CodeOf(out.err) == rpc.ResourceExhausted || neverReceived(call, out.err)):
		refused.by = append(refused.by, i.GetNodeId())
	default:
		return nil
	}
	next, err := st.plans.TryNext(call, generation, st.placer.Choose(i, refused.by...))
	if err != nil {
		return nil // the agent's error is more helpful
	}
	st.log.WarnContext(ctx, "an agent rejected a start or can't be reached; retrying", "instance_id", i.GetInstanceId(),
		"peer", i.GetNodeName(), "next", next.GetNodeName(), "err", reason)
	call.Repeated = !neverReceived(call, out.err)
	return next
}

// refusals is what agents have refused during one start.
type refusals struct {
	by         []string // ids of nodes that can't take the instance
	generation bool     // a generation was refused, and a later one was ordered
}

// neverReceived reports whether an order that failed with err can't have reached the node, so that
// the instance may start on another one immediately. Gossip takes seconds to notice a dead node.
func neverReceived(call *ledger.Call, err error) bool {
	return call.From == nil && !call.Repeated && view.RefusedConnection(err)
}
