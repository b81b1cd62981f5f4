package controlplane

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/tracing"
)

// base is what all parts of the control plane share, for as long as the node runs. Its methods look
// things up, and keep no state of their own.
type base struct {
	cfg     Config
	cluster Cluster
	fsm     *raftfsm.FSM
	peers   *rpc.Peers
	local   LocalAgent

	started   time.Time
	lossGrace atomic.Int64 // a time.Duration; starts with Config.NodeLossGrace
	ledger    *ledger.Ledger
	events    *EventLog
	reporters reporters
	board     *board
	usages    *usages
	metrics   *metrics

	updating chan struct{} // has a token while an update or a release begins
}

// hasLeft reports whether a node left gracefully, which it does only after its instances have
// ended.
func (b *base) hasLeft(nodeID string) bool {
	m, known := b.member(nodeID)
	return known && m.State == "left"
}

// isDraining reports whether a node is drained. Its state doesn't always say so: a node that had
// left or was lost becomes active when it returns, even if it was drained until it is resumed.
func (b *base) isDraining(n *pb.Node) bool {
	return n.GetState() == pb.NodeState_NODE_STATE_DRAINING || b.fsm.Setting(raftfsm.SettingDrained(n.GetNodeId())) != "" ||
		b.fsm.Setting(raftfsm.SettingRemoved(n.GetNodeId())) != ""
}

func (b *base) votes() bool { return slices.Contains(b.cluster.Voters(), b.cfg.NodeID) }

// lastKnown returns what gossip or the metadata know of a node.
func (b *base) lastKnown(nodeID string) (m cluster.Member, ok bool) {
	if m, ok = b.member(nodeID); ok {
		return m, true
	}
	n, ok := b.fsm.Node(nodeID)
	return unseen(n), ok
}

func (b *base) askAbout(ctx context.Context, voter cluster.Member, req *pb.CheckNodeRequest) (*pb.CheckNodeResponse, error) {
	conn, err := b.peers.Conn(voter.NodeID, voter.RPCAddr)
	if err != nil {
		return nil, err
	}
	return pb.NewControlPlaneServiceClient(conn).CheckNode(ctx, req)
}

// replaced reports whether another node lives at a node's address: its host has returned without
// data. Without authentication, a call to the old node would reach the new one.
func (b *base) replaced(m cluster.Member) bool {
	return slices.ContainsFunc(b.cluster.Members(), func(other cluster.Member) bool {
		return m.RPCAddr != "" && other.RPCAddr == m.RPCAddr && other.NodeID != m.NodeID && reachable(other)
	})
}

func (b *base) putSetting(ctx context.Context, key, value string) error {
	return b.cluster.Apply(ctx, &pb.Command{Op: &pb.Command_PutSetting{PutSetting: &pb.PutSetting{Key: key, Value: value}}})
}

func (b *base) notLeading() error {
	return rpc.Errorf(rpc.NoLeader, "node %s is not the leader; try again, the new leader will answer", b.cfg.NodeName)
}

// agent returns a client of a node's agent.
func (b *base) agent(m cluster.Member) (pb.NodeAgentServiceClient, error) {
	conn, err := b.peers.Conn(m.NodeID, m.RPCAddr)
	if err != nil {
		return nil, fmt.Errorf("node %s: %w", m.Name, err)
	}
	return pb.NewNodeAgentServiceClient(conn), nil
}

// member returns what gossip knows of a node.
func (b *base) member(nodeID string) (cluster.Member, bool) { return b.cluster.Member(nodeID) }

// nodeID returns the id of the node with this name or id.
func (b *base) nodeID(ref string) (string, error) {
	if n, ok := b.fsm.Find(ref); ok {
		return n.GetNodeId(), nil
	}
	return "", rpc.Errorf(rpc.NodeNotFound, "no node has the name or id %q; list nodes with wasmatrix members", ref)
}

// clusterEvent records an event of the cluster, with the trace of the request that caused it, if
// any.
func (b *base) clusterEvent(ctx context.Context, kind, nodeID, name string, details map[string]string) {
	b.local.RecordEvent(&pb.Event{Type: kind, NodeId: nodeID, Name: name, Details: tracing.Details(ctx, details)})
}

func (b *base) anyUnknown(ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return b.ledger.Get(id) == nil })
}

func (b *base) orderable(nodeID string) bool {
	m, ok := b.member(nodeID)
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
