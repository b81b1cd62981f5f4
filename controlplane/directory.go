package controlplane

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

// directory looks nodes up in gossip and the metadata, and connects to them. It has no state.
type directory struct {
	selfID, selfName string

	cluster Cluster
	fsm     *raftfsm.FSM
	peers   *rpc.Peers

	probeFailed func(nodeID string) (failed, losesLarge bool) // may be nil
	reporting   func(nodeID string) bool
}

// inReach reports whether a node is alive, and more than gossip may get through to it. A node that
// is only slow is in reach. So is one whose reports arrive, unless they do so only because they are
// small.
func (d *directory) inReach(m cluster.Member) bool {
	if !reachable(m) || d.probeFailed == nil {
		return reachable(m)
	}
	failed, losesLarge := d.probeFailed(m.NodeID)
	return !failed || !losesLarge && d.reporting(m.NodeID) || d.mostProbesFail()
}

// mostProbesFail reports whether the probes of most voters fail. Then this node's link is at fault,
// or all links are, and no other node is to blame.
func (d *directory) mostProbesFail() bool {
	voters, failing := d.cluster.Voters(), 0
	for _, id := range voters {
		if failed, _ := d.probeFailed(id); failed {
			failing++
		}
	}
	return 2*failing > len(voters)
}

// reportsFully reports whether a node's reports arrive, and large ones would, too.
func (d *directory) reportsFully(nodeID string) bool {
	m, _ := d.member(nodeID)
	return d.reporting(nodeID) && (!reachable(m) || d.inReach(m))
}

// hasLeft reports whether a node left gracefully, which it does only after its instances have
// ended.
func (d *directory) hasLeft(nodeID string) bool {
	m, known := d.member(nodeID)
	return known && m.State == "left"
}

// isDraining reports whether a node is drained. Its state doesn't always say so: a node that had
// left or was lost becomes active when it returns, even if it was drained until it is resumed.
func (d *directory) isDraining(n *pb.Node) bool {
	return n.GetState() == pb.NodeState_NODE_STATE_DRAINING || d.fsm.Setting(raftfsm.SettingDrained(n.GetNodeId())) != "" ||
		d.fsm.Setting(raftfsm.SettingRemoved(n.GetNodeId())) != ""
}

func (d *directory) votes() bool { return slices.Contains(d.cluster.Voters(), d.selfID) }

// lastKnown returns what gossip or the metadata know of a node.
func (d *directory) lastKnown(nodeID string) (m cluster.Member, ok bool) {
	if m, ok = d.member(nodeID); ok {
		return m, true
	}
	n, ok := d.fsm.Node(nodeID)
	return unseen(n), ok
}

func (d *directory) askAbout(ctx context.Context, voter cluster.Member, req *pb.CheckNodeRequest) (*pb.CheckNodeResponse, error) {
	conn := d.peers.Conn(voter.NodeID, voter.RPCAddr)
	return pb.NewControlPlaneServiceClient(conn).CheckNode(ctx, req)
}

// replaced reports whether another node lives at a node's address: its host has returned without
// data. Without authentication, a call to the old node would reach the new one.
func (d *directory) replaced(m cluster.Member) bool {
	return slices.ContainsFunc(d.cluster.Members(), func(other cluster.Member) bool {
		return m.RPCAddr != "" && other.RPCAddr == m.RPCAddr && other.NodeID != m.NodeID && reachable(other)
	})
}

func (d *directory) notLeading() error {
	return rpc.Errorf(rpc.NoLeader, "node %s is not the leader; try again, the new leader will answer", d.selfName)
}

// agent returns a client of a node's agent.
func (d *directory) agent(m cluster.Member) pb.NodeAgentServiceClient {
	return pb.NewNodeAgentServiceClient(d.peers.Conn(m.NodeID, m.RPCAddr))
}

func (d *directory) trials(m cluster.Member) pb.NodeTrialServiceClient {
	return pb.NewNodeTrialServiceClient(d.peers.Conn(m.NodeID, m.RPCAddr))
}

// member returns what gossip knows of a node.
func (d *directory) member(nodeID string) (cluster.Member, bool) { return d.cluster.Member(nodeID) }

// nodeID returns the id of the node with this name or id.
func (d *directory) nodeID(ref string) (string, error) {
	if n, ok := d.fsm.Find(ref); ok {
		return n.GetNodeId(), nil
	}
	return "", rpc.Errorf(rpc.NodeNotFound, "no node has the name or id %q; list nodes with wasmatrix members", ref)
}

func (d *directory) orderable(nodeID string) bool {
	m, ok := d.member(nodeID)
	return ok && reachable(m)
}

// reachable reports whether gossip considers a node alive or only suspects it.
func reachable(m cluster.Member) bool { return m.State == "alive" || m.State == "suspect" }

// unseen returns what the metadata knows of a node that gossip has not seen since this process
// started.
func unseen(n *pb.Node) cluster.Member {
	return cluster.Member{NodeID: n.GetNodeId(), Name: n.GetName(), RPCAddr: n.GetRpcAddr(), State: "dead"}
}

// gone reports whether a node has left or was declared lost.
func gone(n *pb.Node) bool {
	return n.GetState() == pb.NodeState_NODE_STATE_LEFT || n.GetState() == pb.NodeState_NODE_STATE_LOST
}

// memberCheck is how often an open stream of output checks that its node is still there. TCP takes
// longer to notice that a host has lost power.
const memberCheck = 500 * time.Millisecond

// whileReachable returns a context that ends when the cluster loses a node. done ends it, too.
func (d *directory) whileReachable(ctx context.Context, m cluster.Member) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for retry.Pause(ctx, memberCheck) {
			if now, ok := d.member(m.NodeID); !ok || !reachable(now) {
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

// givenUp reports whether the operator has revoked a node, or founded a quorum without it.
func givenUp(n *pb.Node, security *pb.Security) bool {
	return n.GetGivenUp() || slices.Contains(security.GetRevokedNodeIds(), n.GetNodeId())
}

func namesOf(members []cluster.Member) []string {
	names := make([]string, 0, len(members))
	for _, m := range members {
		names = append(names, m.Name)
	}
	slices.Sort(names)
	return names
}

func uniqueStrings(all []string) []string {
	seen := map[string]struct{}{}
	return slices.DeleteFunc(all, func(s string) bool {
		_, twice := seen[s]
		seen[s] = struct{}{}
		return twice
	})
}

// refusedConnection reports whether a call failed because nothing listens at the address, so that
// the process can't be running. gRPC passes on the cause only as text. Errors of agents have
// details; they may be about a connection to a third node.
func refusedConnection(err error) bool {
	s := status.Convert(err)
	return s.Code() == codes.Unavailable && len(s.Details()) == 0 && strings.Contains(s.Message(), "connection refused")
}
