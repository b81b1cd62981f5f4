package provider

import (
	"context"
	"hash/fnv"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// retryDelay is the delay before a retry when none of the nodes could serve a call.
	retryDelay = 50 * time.Millisecond
	// callIDBytes is the length of a call id.
	callIDBytes = 16
)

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
		if conn, err := r.host.peers.Conn(p.GetNodeId(), p.GetRpcAddr()); err == nil { // fails only while this node shuts down
			peers = append(peers, peer{pb.NewNodeAgentServiceClient(conn), p.GetNodeId(), conn})
		}
	}
	return peers
}

// keysLeader returns the node that probably leads the replicated keys, or "". A node with a replica
// knows the leader; others remember what they were told.
func (h *Host) keysLeader() string {
	if h.cfg.Keys != nil {
		if id, _ := h.cfg.Keys.Leader(); id != "" {
			return id
		}
	}
	if leader := h.leader.Load(); leader != nil {
		return *leader
	}
	return ""
}

// rememberLeader remembers the node that leads the replicated keys.
func (h *Host) rememberLeader(id string) {
	if leader := h.leader.Load(); leader == nil || *leader != id {
		h.leader.Store(&id)
	}
}

// forgetLeader forgets the remembered leader of the replicated keys if it is the given node.
func (h *Host) forgetLeader(id string) {
	if leader := h.leader.Load(); leader != nil && *leader == id {
		h.leader.CompareAndSwap(leader, nil)
	}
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
	leader := ""
	if r.keys {
		repeatable, req.CallId = true, r.callID // the replicas recognize a repetition by its id
		leader = r.host.keysLeader()
	}
	var last *capability.Error
	for {
		asked := leader
		for _, peer := range r.peers(asked) {
			resp, err := peer.InvokeCapability(ctx, req)
			if err == nil {
				if r.keys {
					r.host.rememberLeader(peer.id)
				}
				return resp, nil
			}
			e, answered := fromWire(err)
			if r.keys && ctx.Err() == nil && (!answered || e.Status == capability.Unavailable) {
				r.host.forgetLeader(peer.id) // it is unreachable or doesn't lead
			}
			switch {
			case ctx.Err() != nil && last != nil:
				return nil, last
			case answered && (e.Status != capability.Unavailable || !r.keys && len(r.places) == 1):
				return nil, e
			case !answered && !repeatable && !unsent(err):
				return nil, capability.Errorf(capability.Timeout,
					"a node that runs provider %q was lost during the call, which may have been carried out: %w", r.def.ID, e)
			}
			last = e
			if hint := rpc.FromError(err).Details[detailLeader]; hint != "" && hint != asked {
				leader = hint
				r.host.rememberLeader(hint)
				break
			}
		}
		if leader != asked && ctx.Err() == nil {
			continue
		}
		if last == nil {
			last = capability.Errorf(capability.Unavailable, "no reachable node runs provider %q", r.def.ID)
		}
		select {
		case <-time.After(retryDelay):
		case <-ctx.Done():
			return nil, last
		}
	}
}

// current returns the provider with the nodes that run it now.
func (r *remote) current() *remote {
	if e, err := r.host.find(r.call, r.def.Type); err == nil {
		now := r.host.remote(e, r.call)
		return &now
	}
	return r
}
