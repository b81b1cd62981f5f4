package rig

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// Write applies a command like Raft does.
func Write(t *testing.T, fsm *raftfsm.FSM, cmd *pb.Command) {
	t.Helper()
	raw, err := proto.Marshal(cmd)
	if err != nil {
		t.Fatal(err)
	}
	if err, _ := fsm.Apply(&raft.Log{Data: raw}).(error); err != nil {
		t.Fatal(err)
	}
}

func silent(string) bool { return false }

// Lose declares a node lost.
func Lose(t *testing.T, s *view.View, nodeID string) {
	t.Helper()
	n, _ := s.FSM.Node(nodeID)
	at := s.Ledger.Position(nodeID)
	Write(t, s.FSM, &pb.Command{Op: &pb.Command_RaiseNodeEpoch{RaiseNodeEpoch: &pb.RaiseNodeEpoch{
		NodeId: nodeID, FromEpoch: n.GetEpoch(), BootId: at.BootID, Seq: at.Seq,
	}}})
	s.Ledger.EpochsRaised(s.FSM.Nodes(), silent, time.Now())
}

// StartWithoutAnswer orders a node to start an instance. The node doesn't answer.
func StartWithoutAnswer(t *testing.T, l *leadership.Term, spec *pb.InstanceSpec, node string) {
	t.Helper()
	_, mine, err := l.Plans.Start(ledger.Start{IDs: []string{OnceID}, Spec: spec, Choose: OnNode(node)}, time.Now())
	if err != nil || len(mine) != 1 {
		t.Fatalf("the start is %v, %v", mine, err)
	}
	l.Plans.Unanswered(mine[0], &pb.StartFailure{}, time.Now())
}

// WithProviders adds providers to a leader's cluster, and gives the nodes in knowing a version that
// supports capabilities.
func WithProviders(t *testing.T, s *view.View, knowing []string, providers ...*pb.Provider) {
	t.Helper()
	for _, p := range providers {
		Write(t, s.FSM, &pb.Command{Op: &pb.Command_PutProvider{PutProvider: &pb.PutProvider{Provider: p}}})
	}
	for _, id := range knowing {
		n, _ := s.FSM.Node(id)
		n = proto.CloneOf(n)
		n.Capabilities = capability.Types()
		n.Labels = map[string]string{"node": id}
		Write(t, s.FSM, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: n}}})
	}
}

// WriteRestore stores a restore in the metadata.
func WriteRestore(t *testing.T, s *view.View, r *pb.Restore) {
	t.Helper()
	cmd, err := raftfsm.PutAppRestore(r)
	if err != nil {
		t.Fatal(err)
	}
	Write(t, s.FSM, cmd)
}

// HearOfN3 gives a voter a copy of n3 at a position, with the running instance "i".
func HearOfN3(s *view.View, seq uint64) {
	s.Reporters.Copied("n3", 0)
	s.Ledger.NodeListed("n3", ledger.Position{BootID: "boot", Seq: seq}, []*pb.Instance{Instance("i", "n3", 1, seq, Running)})
}
