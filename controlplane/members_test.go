package controlplane

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// localLog applies commands at once.
type localLog struct {
	simulatedCluster

	fsm *raftfsm.FSM
}

func (c localLog) Apply(_ context.Context, cmd *pb.Command) error {
	raw, err := proto.Marshal(cmd)
	if err != nil {
		return err
	}
	err, _ = c.fsm.Apply(&raft.Log{Data: raw}).(error)
	return err
}

// Otherwise it would get no instances until it registers again, which takes up to 45 s.
func TestNodeThatRegistersBeforeGossipAnnouncesItIsActive(t *testing.T) {
	s, l, c := leads(t)
	surroundingsOf(s).Cluster = localLog{c, s.fsm}
	m := c.members[1]
	m.State = "left" // gossip is late: the node has registered again
	l.members.memberChanged(m, true, false)
	m.State = "alive"
	l.members.memberChanged(m, false, false)
	if n, _ := s.fsm.Node(m.NodeID); n.GetState() != pb.NodeState_NODE_STATE_ACTIVE {
		t.Errorf("the node is %s", n.GetState())
	}
}

// Its old node's instances were lost: the metadata forgot the node before anybody declared it lost.
func TestHostThatLostItsDataReplacesItsOldNode(t *testing.T) {
	s, l, c := leads(t)
	surroundingsOf(s).Cluster = localLog{c, s.fsm}
	old := &c.members[1]
	old.Name, old.RPCAddr = "b3", newModuleAgent(t, "b3", s.peers).addr
	write(t, s.fsm, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{
		Node: &pb.Node{NodeId: old.NodeID, Name: "b3", RpcAddr: old.RPCAddr},
	}}})
	ran := withPolicy(instance("i", old.NodeID, 1, 2, running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	s.ledger.NodeListed(old.NodeID, ledger.Position{BootID: "boot", Seq: 2}, []*pb.Instance{ran})
	if !s.copies.answers(t.Context(), *old) {
		t.Fatal("nobody answers at the address of the old node")
	}
	id := uuid.NewString()
	register := func(addr string) error {
		node := &pb.Node{NodeId: id, Name: "b3", RpcAddr: addr, Capabilities: feature.Names()}
		_, err := s.RegisterNode(t.Context(), &pb.RegisterNodeRequest{Node: node})
		return err
	}
	if err := register("10.0.0.8:7401"); rpc.CodeOf(err) != rpc.InvalidRequest {
		t.Errorf("another host with the same name: %v", err)
	}
	// Anybody can claim an address.
	if err := register(old.RPCAddr); rpc.CodeOf(err) != rpc.CommunicationFailure || !rpc.Retryable(err) {
		t.Errorf("while gossip considers the old node alive: %v", err)
	}
	old.State = "dead"
	back := *old
	back.NodeID, back.State = id, "alive"
	c.members = append(c.members, back)
	surroundingsOf(s).Cluster = localLog{c, s.fsm}
	l.recovery.noteAnswer(id, nil)
	if err := register(old.RPCAddr); err != nil {
		t.Fatalf("the old node is dead: %v", err)
	}
	if waiting, _ := s.ledger.Waiting(); len(waiting) != 1 || waiting[0].GetGeneration() != 2 {
		t.Errorf("these instances are started elsewhere: %v", waiting)
	}
	if missing := l.recovery.missing(); len(missing) > 0 {
		t.Errorf("the instances of %v are unknown", missing)
	}
	if found, err := s.nodeID("b3"); found != id || err != nil {
		t.Errorf("the name stands for node %s, %v", found, err)
	}
	for _, m := range s.members() {
		if m.GetName() == "b3" && m.GetNodeId() != id {
			t.Errorf("the replaced node is listed: %v", m)
		}
	}
}
