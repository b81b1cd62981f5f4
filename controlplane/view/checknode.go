package view

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// lateBy is how late this process must notice a timeout to blame itself for it.
const lateBy = 250 * time.Millisecond

// largePacket is more bytes than fit into a packet of Ethernet.
const largePacket = 2000

// AnswerCheck tells the leader whether this node can reach another one. It first fetches the
// leader's copy of that node, if that is newer.
func (k *Copies) AnswerCheck(ctx context.Context, req *pb.CheckNodeRequest) (*pb.CheckNodeResponse, error) {
	if _, ok := k.nodes.LastKnown(req.GetNodeId()); !ok {
		return nil, rpc.Errorf(rpc.NodeNotFound, "node %s does not know node %q", k.nodes.SelfName, req.GetNodeId())
	}
	if err := k.catchUp(ctx, req); err != nil {
		return nil, err
	}
	return k.CheckNode(ctx, req.GetNodeId()), nil
}

// CheckNode returns what this node knows of another one. It calls that node unless it is in reach
// or reports. If there is no answer, it waits until its copy of the node is stored.
func (k *Copies) CheckNode(ctx context.Context, nodeID string) *pb.CheckNodeResponse {
	m, _ := k.nodes.LastKnown(nodeID)
	at := k.ledger.Position(nodeID)
	seen := &pb.CheckNodeResponse{
		Alive: k.nodes.InReach(m), Reporting: k.nodes.reportsFully(nodeID), BootId: at.BootID, Seq: at.Seq,
	}
	seen.JournalVersion = k.ledger.JournalVersion(nodeID)
	if silent, ever := k.reporters.Silence(nodeID); ever {
		seen.SilentFor = durationpb.New(silent)
	}
	if seen.GetAlive() || seen.GetReporting() {
		return seen // no need to call the node
	}
	if seen.Answered = k.Answers(ctx, m); !seen.GetAnswered() {
		k.awaitStored(ctx, nodeID)
	}
	return seen
}

// Answers reports whether a node's agent answers a call. An error from the agent itself counts as
// an answer. So does a timeout that this process noticed late: then it lacked CPU itself, and the
// agent may have answered in time.
func (k *Copies) Answers(ctx context.Context, m cluster.Member) bool {
	if k.nodes.Replaced(m) {
		return false
	}
	deadline := time.Now().Add(CallTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	req := &pb.NodeAgentServiceQueryInstanceRequest{}
	if Reachable(m) { // gossip shows that small packets arrive
		req.InstanceId = strings.Repeat("0", largePacket)
	}
	_, err := k.nodes.Agent(m).QueryInstance(ctx, req, rpc.OnLane(pb.Lane_LANE_LEASE))
	code := rpc.CodeOf(err)
	return err == nil || code == rpc.InstanceNotFound || code == rpc.InvalidRequest || time.Since(deadline) > lateBy
}

// Misses reports whether the voter that gave an answer has no contact with the node at all.
func Misses(seen *pb.CheckNodeResponse) bool {
	return !seen.GetAlive() && !seen.GetReporting() && !seen.GetAnswered()
}
