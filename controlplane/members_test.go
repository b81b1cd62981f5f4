package controlplane

import (
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Its old node's instances were lost: the metadata forgot the node before anybody declared it lost.
func TestHostThatLostItsDataReplacesItsOldNode(t *testing.T) {
	s, l, c := leads(t)
	rig.SurroundingsOf(s.View).Cluster = rig.LocalLog{Cluster: c, FSM: s.FSM}
	old := &c.Nodes[1]
	old.Name, old.RPCAddr = "b3", newModuleAgent(t, "b3", s.Peers).addr
	rig.Write(t, s.FSM, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{
		Node: &pb.Node{NodeId: old.NodeID, Name: "b3", RpcAddr: old.RPCAddr},
	}}})
	ran := rig.WithPolicy(rig.Instance("i", old.NodeID, 1, 2, rig.Running), pb.PolicyType_POLICY_TYPE_ALWAYS)
	s.Ledger.NodeListed(old.NodeID, ledger.Position{BootID: "boot", Seq: 2}, []*pb.Instance{ran})
	if !s.Copies.Answers(t.Context(), *old) {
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
	c.Nodes = append(c.Nodes, back)
	rig.SurroundingsOf(s.View).Cluster = rig.LocalLog{Cluster: c, FSM: s.FSM}
	l.recovery.NoteAnswer(id, nil)
	if err := register(old.RPCAddr); err != nil {
		t.Fatalf("the old node is dead: %v", err)
	}
	if waiting, _ := s.Ledger.Waiting(); len(waiting) != 1 || waiting[0].GetGeneration() != 2 {
		t.Errorf("these instances are started elsewhere: %v", waiting)
	}
	if missing := l.recovery.Missing(); len(missing) > 0 {
		t.Errorf("the instances of %v are unknown", missing)
	}
	if found, err := s.NodeID("b3"); found != id || err != nil {
		t.Errorf("the name stands for node %s, %v", found, err)
	}
	for _, m := range s.members() {
		if m.GetName() == "b3" && m.GetNodeId() != id {
			t.Errorf("the replaced node is listed: %v", m)
		}
	}
}
