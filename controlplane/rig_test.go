package controlplane

import (
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// surrounded returns a server in [rig.Surroundings].
func surrounded(cfg Config, c view.Cluster, fsm *raftfsm.FSM) *Server {
	around, peers := rig.Surround(c)
	return New(cfg, around, fsm, peers, rig.DiscardEvents{})
}

// beside returns another voter of the cluster of s.
func beside(s *Server, id string, c view.Cluster, copiesPath string) *Server {
	return surrounded(Config{NodeID: id, NodeName: id, CopiesPath: copiesPath}, c, s.FSM)
}

// leads is like [rig.Leads], with a whole server.
func leads(t *testing.T) (*Server, *lead, rig.Cluster) {
	t.Helper()
	return leadsWithCopies(t, "")
}

// leadsWithCopies is like leads. The server keeps its copies in the file at path.
func leadsWithCopies(t *testing.T, path string) (*Server, *lead, rig.Cluster) {
	t.Helper()
	fsm, c := rig.FourNodes(t)
	s := surrounded(Config{NodeID: "me", NodeName: "me", CopiesPath: path}, c, fsm)
	l := s.newLead(t.Context(), 1, time.Now())
	rig.Recover(l.recovery, c)
	s.setLead(l)
	return s, l, c
}

// served is a [rig.Leader] with a whole server.
type served struct {
	rig.Leader
	*lead

	s *Server
}

func serves(t *testing.T) served {
	t.Helper()
	s, l, _ := leads(t)
	return served{rig.NewLeader(t, s.View, &rig.Lead{Term: l.Term, Recovery: l.recovery, Notary: l.notary}, s.Register), l, s}
}

func servesShop(t *testing.T) served {
	t.Helper()
	r := serves(t)
	r.Leader = r.WithShop()
	return r
}

// failMove orders another node to start an instance, in the next generation. That node doesn't
// answer.
func failMove(t *testing.T, l *lead, id, from string) {
	t.Helper()
	call, err := l.Plans.Move(id, from, rig.OnNode("another"))
	if err != nil || call == nil {
		t.Fatalf("the move is %v, %v", call, err)
	}
	l.Plans.Failed(call, &pb.StartFailure{})
}

func startOf(spec *pb.InstanceSpec) *pb.StartInstanceRequest {
	return &pb.StartInstanceRequest{InstanceIds: []string{rig.OnceID}, Spec: spec}
}
