//go:build all

package controlplane

import (
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// leadsTwo returns a leader and the real agents of its nodes n1 and n2.
func leadsTwo(t *testing.T) (s *Server, l *lead, n1, n2 *moduleAgent) {
	t.Helper()
	s, l, c := leads(t)
	n1, n2 = newModuleAgent(t, "n1", s.Peers), newModuleAgent(t, "n2", s.Peers)
	for n := range c.Nodes {
		switch c.Nodes[n].NodeID {
		case "n1":
			c.Nodes[n].RPCAddr = n1.addr
		case "n2":
			c.Nodes[n].RPCAddr = n2.addr
		}
	}
	return s, l, n1, n2
}

// runs starts an instance on a real agent.
func (a *moduleAgent) runs(l *lead, id, module string, generation uint64) *pb.Instance {
	a.t.Helper()
	resp, err := a.client.StartInstance(a.t.Context(), &pb.NodeAgentServiceStartInstanceRequest{
		Fence: l.Fence,
		Spec: fact.WithDefaults(&pb.InstanceSpec{Name: "web", ModuleHash: module,
			Args: []string{"sleep", "100000"}, MemoryLimitBytes: 4 << 20}),
		Orders: []*pb.StartOrder{{InstanceId: id, Generation: generation}},
	})
	if err != nil || len(resp.GetInstances()) != 1 {
		a.t.Fatalf("the start returned %v, %v", resp, err)
	}
	return resp.GetInstances()[0]
}

// A storm test (seed 1247981236) moved an instance to a node whose disk hung. It ran there for
// three seconds and was given up. Its node had reported it by then, so the copy on the old node was
// stopped too.
func TestDuplicateIsKeptWhileTheNewerCopyMayBeGivenUp(t *testing.T) {
	s, l, n1, n2 := leadsTwo(t)
	id := uuid.Must(uuid.NewV7()).String()
	old := n1.runs(l, id, n1.put(actor(t)), 1)
	s.Ledger.Heard(old)
	s.Ledger.NodeListed("n2", ledger.Position{BootID: n2.BootID(), Seq: 1},
		[]*pb.Instance{rig.Instance(id, "n2", 2, 1, rig.Running)})
	ripe, _, _ := s.Ledger.Duplicates()
	if len(ripe) != 1 || ripe[0].Copy != old {
		t.Fatalf("got duplicates %v, want the lower generation", ripe)
	}
	if sure := l.Mover.SureDuplicates(ripe); len(sure) > 0 {
		t.Fatalf("n2 does not run the instance, but %v would be stopped", sure)
	}
	if !s.Ledger.NodeChanged("n2", 1, ledger.Position{BootID: n2.BootID(), Seq: 2}, nil, []string{id}) {
		t.Fatal("the report that it ended was not accepted")
	}
	if now := s.Ledger.Get(id); now != old {
		t.Fatalf("it runs on n1, but is listed as %v", now)
	}
	if _, all, _ := s.Ledger.Duplicates(); all > 0 {
		t.Fatal("the only copy would be stopped")
	}
}

func TestDuplicateIsStoppedOnceTheNewerCopyIsConfirmed(t *testing.T) {
	s, l, n1, n2 := leadsTwo(t)
	id, module := uuid.Must(uuid.NewV7()).String(), actor(t)
	s.Ledger.Heard(n1.runs(l, id, n1.put(module), 1), n2.runs(l, id, n2.put(module), 2))
	ripe, _, _ := s.Ledger.Duplicates()
	sure := l.Mover.SureDuplicates(ripe)
	if len(sure) != 1 || sure[0].GetNodeId() != "n1" {
		t.Fatalf("n2 runs a higher generation, but %v would be stopped", sure)
	}
	l.Mover.StopDuplicatesOn("n1", sure)
	if _, err := n1.client.QueryInstance(t.Context(), &pb.NodeAgentServiceQueryInstanceRequest{InstanceId: id}); err == nil {
		t.Fatal("n1 knows it still")
	}
	if _, all, _ := s.Ledger.Duplicates(); all > 0 {
		t.Fatal("it was stopped, but would be stopped again")
	}
}
