package view

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Directory looks nodes up in gossip and the metadata, and connects to them. It has no state.
type Directory struct {
	SelfID, SelfName string

	Cluster Cluster
	FSM     *raftfsm.FSM
	Peers   *rpc.Peers

	probeFailed func(nodeID string) (failed, losesLarge bool) // may be nil
	reporting   func(nodeID string) bool
}

// InReach reports whether a node is alive, and more than gossip may get through to it. A node that
// is only slow is in reach. So is one whose reports arrive, unless they do so only because they are
// small.
func (d *Directory) InReach(m cluster.Member) bool {
	if !Reachable(m) || d.probeFailed == nil {
		return Reachable(m)
	}
	failed, losesLarge := d.probeFailed(m.NodeID)
	return !failed || !losesLarge && d.reporting(m.NodeID) || d.mostProbesFail()
}

// mostProbesFail reports whether the probes of most voters fail. Then this node's link is at fault,
// or all links are, and no other node is to blame.
func (d *Directory) mostProbesFail() bool {
	voters, failing := d.Cluster.Voters(), 0
	for _, id := range voters {
		if failed, _ := d.probeFailed(id); failed {
			failing++
		}
	}
	return 2*failing > len(voters)
}

// reportsFully reports whether a node's reports arrive, and large ones would, too.
func (d *Directory) reportsFully(nodeID string) bool {
	m, _ := d.Member(nodeID)
	return d.reporting(nodeID) && (!Reachable(m) || d.InReach(m))
}

// HasLeft reports whether a node left gracefully, which it does only after its instances have
// ended.
func (d *Directory) HasLeft(nodeID string) bool {
	m, known := d.Member(nodeID)
	return known && m.State == "left"
}

// IsDraining reports whether a node is drained. Its state doesn't always say so: a node that had
// left or was lost becomes active when it returns, even if it was drained until it is resumed.
func (d *Directory) IsDraining(n *pb.Node) bool {
	return n.GetState() == pb.NodeState_NODE_STATE_DRAINING || d.FSM.Setting(raftfsm.SettingDrained(n.GetNodeId())) != "" ||
		d.FSM.Setting(raftfsm.SettingRemoved(n.GetNodeId())) != ""
}

// Votes reports whether this node is a voter.
func (d *Directory) Votes() bool { return slices.Contains(d.Cluster.Voters(), d.SelfID) }

// LastKnown returns what gossip or the metadata know of a node.
func (d *Directory) LastKnown(nodeID string) (m cluster.Member, ok bool) {
	if m, ok = d.Member(nodeID); ok {
		return m, true
	}
	n, ok := d.FSM.Node(nodeID)
	return Unseen(n), ok
}

// AskAbout asks a voter whether it can reach a node.
func (d *Directory) AskAbout(ctx context.Context, voter cluster.Member, req *pb.CheckNodeRequest) (*pb.CheckNodeResponse, error) {
	conn := d.Peers.Conn(voter.NodeID, voter.RPCAddr)
	return pb.NewControlPlaneServiceClient(conn).CheckNode(ctx, req)
}

// Replaced reports whether another node lives at a node's address: its host has returned without
// data. Without authentication, a call to the old node would reach the new one.
func (d *Directory) Replaced(m cluster.Member) bool {
	return slices.ContainsFunc(d.Cluster.Members(), func(other cluster.Member) bool {
		return m.RPCAddr != "" && other.RPCAddr == m.RPCAddr && other.NodeID != m.NodeID && Reachable(other)
	})
}

// NotLeading returns the NO_LEADER error, which makes a caller try the next leader.
func (d *Directory) NotLeading() error {
	return rpc.Errorf(rpc.NoLeader, "node %s is not the leader; try again, the new leader will answer", d.SelfName)
}

// Agent returns a client of a node's agent.
func (d *Directory) Agent(m cluster.Member) pb.NodeAgentServiceClient {
	return pb.NewNodeAgentServiceClient(d.Peers.Conn(m.NodeID, m.RPCAddr))
}

// Trials returns a client of a node's service for trials.
func (d *Directory) Trials(m cluster.Member) pb.NodeTrialServiceClient {
	return pb.NewNodeTrialServiceClient(d.Peers.Conn(m.NodeID, m.RPCAddr))
}

// Member returns what gossip knows of a node.
func (d *Directory) Member(nodeID string) (cluster.Member, bool) { return d.Cluster.Member(nodeID) }

// NodeID returns the id of the node with this name or id.
func (d *Directory) NodeID(ref string) (string, error) {
	if n, ok := d.FSM.Find(ref); ok {
		return n.GetNodeId(), nil
	}
	return "", rpc.Errorf(rpc.NodeNotFound, "no node has the name or id %q; list nodes with wasmatrix members", ref)
}

// Orderable reports whether gossip knows a node, and considers it reachable.
func (d *Directory) Orderable(nodeID string) bool {
	m, ok := d.Member(nodeID)
	return ok && Reachable(m)
}

// Reachable reports whether gossip considers a node alive or only suspects it.
func Reachable(m cluster.Member) bool { return m.State == "alive" || m.State == "suspect" }

// Unseen returns what the metadata knows of a node that gossip has not seen since this process
// started.
func Unseen(n *pb.Node) cluster.Member {
	return cluster.Member{NodeID: n.GetNodeId(), Name: n.GetName(), RPCAddr: n.GetRpcAddr(), State: "dead"}
}

// Gone reports whether a node has left or was declared lost.
func Gone(n *pb.Node) bool {
	return n.GetState() == pb.NodeState_NODE_STATE_LEFT || n.GetState() == pb.NodeState_NODE_STATE_LOST
}

// memberCheck is how often an open stream of output checks that its node is still there. TCP takes
// longer to notice that a host has lost power.
const memberCheck = 500 * time.Millisecond

// WhileReachable returns a context that ends when the cluster loses a node. done ends it, too.
func (d *Directory) WhileReachable(ctx context.Context, m cluster.Member) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for retry.Pause(ctx, memberCheck) {
			if now, ok := d.Member(m.NodeID); !ok || !Reachable(now) {
				cancel(rpc.Errorf(rpc.CommunicationFailure, "node %s can't be reached any more", m.Name))
				return
			}
		}
	}()
	return ctx, func() {
		cancel(nil)
		<-ended
	}
}

// GivenUp reports whether the operator has revoked a node, or founded a quorum without it.
func GivenUp(n *pb.Node, security *pb.Security) bool {
	return n.GetGivenUp() || slices.Contains(security.GetRevokedNodeIds(), n.GetNodeId())
}

// NamesOf returns the sorted names of members.
func NamesOf(members []cluster.Member) []string {
	names := make([]string, 0, len(members))
	for _, m := range members {
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return names
}

// Unique removes repeated strings in place, and keeps the order.
func Unique(all []string) []string {
	seen := map[string]struct{}{}
	return slices.DeleteFunc(all, func(s string) bool {
		_, twice := seen[s]
		seen[s] = struct{}{}
		return twice
	})
}

// RefusedConnection reports whether a call failed because nothing listens at the address, so that
// the process can't be running. gRPC passes on the cause only as text. Errors of agents have
// details; they may be about a connection to a third node.
func RefusedConnection(err error) bool {
	s := status.Convert(err)
	return s.Code() == codes.Unavailable && len(s.Details()) == 0 && strings.Contains(s.Message(), "connection refused")
}
