package node

import (
	"cmp"
	"context"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// voters gives the agent the nodes to report to.
type voters struct{ *cluster.Cluster }

// Voters returns the voters that can be reached. A node that has lost its own vote may not know the
// newest voters from its configuration. So the result includes nodes that announce themselves as
// voters.
func (v voters) Voters() []agent.Voter {
	var all []agent.Voter
	for _, m := range v.Members() {
		if (m.Voter || m.ClaimsVote) && (m.State == "alive" || m.State == "suspect") {
			all = append(all, agent.Voter{NodeID: m.NodeID, Addr: m.RPCAddr})
		}
	}
	return all
}

// leader gives the gRPC server the node to forward to.
type leader struct {
	cluster *cluster.Cluster
	control *controlplane.Server
}

// Leader returns the leader's id and address, whether that is this node, and whether a leader is
// known.
func (l leader) Leader() (nodeID, addr string, self, ok bool) {
	now := l.cluster.Leadership()
	// Raft may report a new leader before gossip has its address. Then there is no node to forward
	// to yet.
	return now.NodeID, now.Addr, now.Self, now.NodeID != "" && now.Addr != ""
}

// CopyHolder returns the node that answers queries while there is no leader.
func (l leader) CopyHolder() (nodeID, addr string, self, ok bool) { return l.control.CopyHolder() }

// NoLeader says why there is no leader.
func (l leader) NoLeader() error { return l.control.NoLeader() }

// keys adapts the Raft group of the replicated keys to the providers.
type keys struct{ *replica.Group }

// Store returns the keys of one provider.
func (k keys) Store(providerID string, quota capability.Quota) capability.KV {
	return k.Group.Store(providerID, quota)
}

// WithCallID gives a write the id by which the group detects repetitions. An invalid id is ignored.
func (k keys) WithCallID(ctx context.Context, id []byte) context.Context {
	var number replica.CallID
	if len(id) != len(number) {
		return ctx
	}
	copy(number[:], id)
	return replica.WithCallID(ctx, number)
}

// servesControlPlane returns an error while this node can't serve the control plane: it knows no
// leader, the leader is still recovering, or this voter's copies are not current.
func (n *node) servesControlPlane(ctx context.Context) error {
	status, err := n.self.GetClusterStatus(ctx, &pb.GetClusterStatusRequest{})
	switch {
	case err != nil:
		return err
	case status.GetLeaderId() == "":
		return rpc.Errorf(rpc.NoLeader, "no leader is known; if that lasts, run wasmatrix operator raft ls")
	case status.GetRecovering():
		return rpc.Errorf(rpc.NoLeader, "the new leader %q is still asking the nodes for their instances; try again",
			status.GetLeaderName())
	}
	return cmp.Or(n.stray.check(ctx), n.operator.Ready(ctx, status))
}

// isForeignLeader reports whether an order comes from the leader of another cluster. Without TLS,
// that leader takes this node for the one that its host used to be.
func (n *node) isForeignLeader(f *pb.Fence) bool {
	foreign := f.GetLeaderId() != n.id && n.cluster.Solitary()
	if foreign {
		n.cluster.NoteForeignCall(f.GetLeaderAddr())
	}
	return foreign
}
