package provider

import (
	"cmp"
	"context"
	"errors"
	"hash/fnv"
	"slices"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// callIDBytes is the length of a call id.
const callIDBytes = 16

// remote calls a provider on other nodes for one instance. Each type adds its operations.
type remote struct {
	host *Host
	*entry
	call   capability.Call
	callID []byte // for replicated keys; retries have the same id
}

func (h *Host) remote(e *entry, c capability.Call) remote {
	return remote{host: h, entry: e, call: c}
}

// peer is a node that runs the provider.
type peer struct {
	pb.NodeAgentServiceClient

	id   string
	conn grpc.ClientConnInterface
}

// peers returns the nodes that run the provider, in the order in which to ask them. It starts with
// the given node. If that is none of them, the instance's id decides, which spreads the load.
func (r *remote) peers(first string) []peer {
	begin := slices.IndexFunc(r.places, func(p *pb.ProviderPlace) bool { return p.GetNodeId() == first })
	if begin < 0 && len(r.places) > 0 {
		h := fnv.New32a()
		_, _ = h.Write([]byte(r.call.Caller.InstanceID)) // never fails
		begin = int(h.Sum32() % uint32(len(r.places)))
	}
	var peers []peer
	for n := range r.places {
		p := r.places[(begin+n)%len(r.places)]
		if p.GetRpcAddr() == "" {
			continue
		}
		conn := r.host.peers.Conn(p.GetNodeId(), p.GetRpcAddr())
		peers = append(peers, peer{pb.NewNodeAgentServiceClient(conn), p.GetNodeId(), conn})
	}
	return peers
}

// nodes returns the ids of the peers.
func (r *remote) nodes() (ids []string) {
	for _, p := range r.peers("") {
		ids = append(ids, p.id)
	}
	return ids
}

// voters is like nodes, for a replicated provider. They may change during a call.
func (r *remote) voters() []string { return r.current().nodes() }

// invokeOn makes one attempt on a node.
func (r *remote) invokeOn(
	ctx context.Context, nodeID string, req *pb.InvokeCapabilityRequest,
) (*pb.InvokeCapabilityResponse, error) {
	peers := r.peers(nodeID)
	if len(peers) == 0 {
		return nil, toWire(r.unreachable())
	}
	return peers[0].InvokeCapability(ctx, req)
}

func (r *remote) unreachable() *capability.Error {
	return capability.Errorf(capability.Unavailable, "no reachable node runs provider %q", r.def.ID)
}

// invoke makes a call within the provider's timeout.
func (r *remote) invoke(
	ctx context.Context, req *pb.InvokeCapabilityRequest, repeatable bool,
) (*pb.InvokeCapabilityResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, r.def.Settings.Timeout)
	defer cancel()
	return r.invokeWithin(ctx, req, repeatable)
}

// invokeWithin makes a call on one of the nodes that run the provider. If a node may have carried
// it out without answering, only a repeatable call is retried.
func (r *remote) invokeWithin(
	ctx context.Context, req *pb.InvokeCapabilityRequest, repeatable bool,
) (*pb.InvokeCapabilityResponse, error) {
	req.Caller = callerOf(r.call)
	leader, nodes := new(raftgroup.Locator), r.nodes
	if r.keys {
		repeatable, req.CallId = true, r.callID // the replicas recognize a repetition by its id
		leader, nodes = &r.host.keysLeader, r.voters
	}
	var (
		resp *pb.InvokeCapabilityResponse
		last *capability.Error
	)
	leader.Ask(ctx, nodes, func(attempt context.Context, nodeID string) (again bool, _ string) {
		to := r
		if r.keys {
			to = r.current()
		}
		var err error
		if resp, err = to.invokeOn(attempt, nodeID, req); err == nil {
			return false, ""
		}
		switch e, answered := fromWire(err); {
		case ctx.Err() != nil && last != nil:
			again = true
		case answered:
			last, again = e, e.Status == capability.Unavailable && (r.keys || len(r.places) > 1)
		case repeatable || unsent(err):
			last, again = e, true
		default:
			last = capability.Errorf(capability.Timeout,
				"a node that runs provider %q was lost during the call, which may have been carried out: %w", r.def.ID, e)
		}
		return again, rpc.FromError(err).Details[detailLeader]
	})
	if resp != nil {
		return resp, nil
	}
	if last == nil && errors.Is(ctx.Err(), context.Canceled) {
		return nil, capability.FromError(ctx.Err())
	}
	return nil, cmp.Or(last, r.unreachable())
}

// current returns the provider with the nodes that run it now.
func (r *remote) current() *remote {
	if e, err := r.host.find(r.call, r.def.Type); err == nil {
		now := r.host.remote(e, r.call)
		return &now
	}
	return r
}
