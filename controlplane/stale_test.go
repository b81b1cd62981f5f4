package controlplane

import (
	"fmt"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Cases of outdated information that the simulation found (e2e/sim).

// A new leader once moved an instance that had been stopped, because it had not heard from its
// node.
func TestNothingIsMovedOffANodeThatHasNotAnsweredTheLeader(t *testing.T) {
	s := New(Config{NodeID: "me", NodeName: "me"},
		simulatedCluster{members: []cluster.Member{{NodeID: "n", Name: "n", State: "alive"}}}, raftfsm.New(),
		newPeers(t), discardEvents{})
	i := instance("i", "n", 1, 2, running)
	s.ledger.Heard(i)
	l := s.newLead(t.Context(), 1, time.Now())
	moved, err := l.mover.move(t.Context(), i, "drain", l.mover.placer.choose(i), nil)
	if moved != nil || rpc.CodeOf(err) != rpc.CommunicationFailure {
		t.Errorf("the answer is %v, %v", moved, err)
	}
}

// A node that was being drained came back while one of its instances was being moved, and the move
// failed. Once, the node had already dropped the instance, which then ran nowhere.
func TestReturnedNodeKeepsInstancesThatAreOnlyStartingElsewhere(t *testing.T) {
	s, l, _ := leads(t)
	i := instance("i", "n1", 3, 2, running)
	s.ledger.Heard(i)
	resuming := map[string]uint64{"i": 3}
	gone := func() []string {
		t.Helper()
		ids, err := l.registrar.superseded(t.Context(), "n1", resuming)
		if err != nil {
			t.Fatal(err)
		}
		return ids
	}
	if call, err := l.plans.Move("i", "n1", onNode("n2")); err != nil || call.Reserved().GetGeneration() != 4 {
		t.Fatalf("the move is %v, %v", call, err)
	}
	if ids := gone(); len(ids) > 0 {
		t.Errorf("it is only reserved on n2, but n1 is told to drop %v", ids)
	}
	s.ledger.Heard(instance("i", "n2", 4, 1, pb.InstanceStatus_INSTANCE_STATUS_STARTING))
	if ids := gone(); len(ids) > 0 {
		t.Errorf("it is only starting on n2, but n1 is told to drop %v", ids)
	}
	s.ledger.Heard(instance("i", "n2", 4, 2, running))
	if ids := gone(); len(ids) != 1 {
		t.Errorf("it runs on n2, but n1 is told to drop %v", ids)
	}
}

// The leader may acknowledge a start without asking the voters again only if the answers to its
// orders prove the same.
func TestStartAnswersProveTheTermOfMostVoters(t *testing.T) {
	on := func(node string, term uint64) *ledger.Call {
		return &ledger.Call{Instance: instance("i", node, 1, 2, running), Term: term}
	}
	refused := &ledger.Call{Failure: &pb.StartFailure{}}
	three, five := []string{"me", "n1", "n2"}, []string{"me", "n1", "n2", "n3", "n4"}
	for what, c := range map[string]struct {
		voters []string
		calls  []*ledger.Call
		want   bool
	}{
		"a voter in the term":                                 {three, []*ledger.Call{on("n1", 7)}, true},
		"each on a voter in the term":                         {three, []*ledger.Call{on("n1", 7), on("n2", 7)}, true},
		"one of two voters":                                   {three[:2], []*ledger.Call{on("n1", 7)}, true},
		"a voter in a later term":                             {three, []*ledger.Call{on("n1", 8)}, false},
		"a voter whose version does not report its term":      {three, []*ledger.Call{on("n1", 0)}, false},
		"one voter in the term and one in a later term":       {three, []*ledger.Call{on("n1", 7), on("n2", 8)}, false},
		"a node that is not a voter":                          {three, []*ledger.Call{on("n3", 7)}, false},
		"this node alone":                                     {three, []*ledger.Call{on("me", 7)}, false},
		"two of five":                                         {five, []*ledger.Call{on("n1", 7)}, false},
		"a voter in the term, and a node that is not a voter": {three[1:], []*ledger.Call{on("n1", 7)}, false},
		"a voter in the term, and one that refused":           {three, []*ledger.Call{on("n1", 7), refused}, true},
		"one known before, which is confirmed separately": {three,
			[]*ledger.Call{ledger.Finished(instance("i", "n1", 1, 2, running), nil)}, false},
	} {
		calls := map[string]*ledger.Call{}
		for n, call := range c.calls {
			calls[fmt.Sprint(n)] = call
		}
		if got := mostAnsweredIn(7, "me", c.voters, calls); got != c.want {
			t.Errorf("%s: %v, want %v", what, got, c.want)
		}
	}
}
