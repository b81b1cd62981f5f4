//go:build all

package controlplane

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// leadsAfterDeath returns a leader whose next choice is n1. Nothing listens there, which gossip has
// not noticed yet. Of the other nodes, only n2 can run instances.
func leadsAfterDeath(t *testing.T) (*Server, *pb.StartInstanceRequest) {
	t.Helper()
	s, l, c := leads(t)
	t.Cleanup(func() { _ = s.Peers.Close() })
	a := newModuleAgent(t, "n2", s.Peers)
	c.Nodes[1].RPCAddr, c.Nodes[2].RPCAddr = "127.0.0.1:1", a.addr // a port that was just freed can be reused
	l.recovery.Forget("me")
	l.recovery.Forget("n3")
	return s, &pb.StartInstanceRequest{InstanceIds: []string{rig.OnceID}, Spec: &pb.InstanceSpec{
		Name: "web", ModuleHash: a.put(actor(t)), Args: []string{"forever"}, MemoryLimitBytes: 4 << 20,
	}}
}

func TestStartMovesOnFromANodeThatJustDied(t *testing.T) {
	s, req := leadsAfterDeath(t)
	resp, err := s.StartInstance(t.Context(), req)
	if err != nil || len(resp.GetInstances()) != 1 {
		t.Fatalf("the start returned %v, %v", resp, err)
	}
	if i := resp.GetInstances()[0]; i.GetNodeId() != "n2" || i.GetStatus() != rig.Running {
		t.Errorf("want it to run on n2, got %v", i)
	}
}

// The first nodes with the fewest instances are those that can't start any.
func TestStartMovesOnFromNodesWithBadDisks(t *testing.T) {
	s, l, c := leads(t)
	t.Cleanup(func() { _ = s.Peers.Close() })
	l.recovery.Forget("me")
	agents := map[string]*moduleAgent{}
	for n, m := range c.Nodes[1:] {
		agents[m.NodeID] = newModuleAgent(t, m.NodeID, s.Peers)
		c.Nodes[n+1].RPCAddr = agents[m.NodeID].addr
	}
	for _, id := range []string{"n1", "n2"} { // they can't store the module
		if err := errors.Join(os.Remove(agents[id].dir), os.WriteFile(agents[id].dir, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	req := &pb.StartInstanceRequest{InstanceIds: []string{rig.OnceID}, ModuleNodeIds: []string{"n3"}, Spec: &pb.InstanceSpec{
		Name: "web", ModuleHash: agents["n3"].put(actor(t)), Args: []string{"forever"}, MemoryLimitBytes: 4 << 20,
	}}
	resp, err := s.StartInstance(t.Context(), req)
	if err != nil || len(resp.GetInstances()) != 1 {
		t.Fatalf("the start returned %v, %v", resp, err)
	}
	if i := resp.GetInstances()[0]; i.GetNodeId() != "n3" || i.GetStatus() != rig.Running {
		t.Errorf("want it to run on n3, got %v", i)
	}
	req.InstanceIds = []string{"0190a000-0000-7000-8000-000000000002"}
	l.recovery.Forget("n3")
	resp, err = s.StartInstance(t.Context(), req)
	if err != nil || len(resp.GetFailures()) != 1 ||
		!strings.Contains(resp.GetFailures()[0].GetMessage(), "node n2 can't use its disk") {
		t.Errorf("without a good disk, the start returned %v, %v", resp, err)
	}
}

// The node may have received the first order, and may run the instance again when it is back.
func TestRepeatedStartStaysOnANodeThatJustDied(t *testing.T) {
	s, req := leadsAfterDeath(t)
	l, err := s.leading()
	if err != nil {
		t.Fatal(err)
	}
	rig.StartWithoutAnswer(t, l.Term, req.GetSpec(), "n1")
	for range 2 {
		if resp, err := s.StartInstance(t.Context(), req); rpc.CodeOf(err) != rpc.CommunicationFailure {
			t.Fatalf("the start returned %v, %v", resp, err)
		}
		if i := s.Ledger.Get(rig.OnceID); i.GetNodeId() != "n1" {
			t.Fatalf("it may run on n1, but the record is %v", i)
		}
	}
}

// An order that never arrived leaves nothing behind that a retry would have to wait for.
func TestUnreceivedStartIsForgotten(t *testing.T) {
	s, req := leadsAfterDeath(t)
	req.Spec.Constraints = map[string]string{"only": "n1"}
	rig.Write(t, s.FSM, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{
		NodeId: "n1", Name: "n1", State: pb.NodeState_NODE_STATE_ACTIVE, Labels: req.GetSpec().GetConstraints(),
		Limits: &pb.NodeLimits{MaxInstances: 10, MaxMemoryBytes: 1 << 30},
	}}}})
	if resp, err := s.StartInstance(t.Context(), req); rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Fatalf("the start returned %v, %v", resp, err)
	}
	if i := s.Ledger.Get(rig.OnceID); i != nil {
		t.Errorf("n1 never received the order, but the record is %v", i)
	}
}

// An agent's answer about another node is no proof that the order did not arrive.
func TestOnlyCallsThatFoundNobodyAreRefused(t *testing.T) {
	if view.RefusedConnection(rpc.Errorf(rpc.CommunicationFailure, "fetch the module from n3: connection refused")) {
		t.Error("the node answered, but counts as gone")
	}
}
