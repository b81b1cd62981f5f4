package controlplane

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// In seed 1002594 of the simulation, a leader returned with half of its journal. The answer of the
// only voter that knew more was lost, so the leader accepted its journal, and forgot an instance.
func TestJournalWaitsForALiveVoterThatHasNotAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, c := leads(t)
		surroundingsOf(s).Cluster = threeVoters{c, "me"}
		surroundingsOf(s).dial = func(string, string) (rpc.Conn, error) { return nil, context.Canceled }
		waits := func(nodeID string) bool {
			return l.registrar.replaceOutdated(t.Context(), nodeID, &pb.JournalState{Version: 3, Recovered: true}) != nil
		}
		s.ledger.JournalHeard("n3", &pb.JournalState{Version: 3})
		if waits("n3") || waits("new") {
			t.Error("a node waits although the leader knows its journal, or it is new")
		}
		if !waits("me") {
			t.Error("a journal that nobody knows is accepted at once")
		}
		time.Sleep(doubtFor)
		if waits("me") {
			t.Errorf("the node still waits after %s", doubtFor)
		}
	})
}

// In seed 203252, two voters knew the same version of a journal that had lost its end. The leader
// took the records of the one that answered first, which had missed a stop.
func TestOutdatedJournalIsReplacedByTheNewestCopy(t *testing.T) {
	for _, newest := range []string{"n1", "n2"} {
		s, _, c := leads(t)
		surroundingsOf(s).Cluster = threeVoters{c, "me"}
		voters := map[string]rpc.Conn{}
		for _, id := range []string{"n1", "n2"} {
			voter, server := beside(s, id, s.cluster, ""), grpc.NewServer()
			if hearOfN3(voter, 228); id == newest {
				hearOfN3(voter, 229)
			}
			voter.ledger.JournalHeard("n3", &pb.JournalState{Version: 17})
			voter.Register(server)
			voters[id] = dialServed(t, server)
		}
		surroundingsOf(s).dial = func(nodeID, _ string) (rpc.Conn, error) { return voters[nodeID], nil }
		if _, err := s.copies.askForLaterLife(t.Context(), "n3", 15); err != nil || s.ledger.Position("n3").Seq != 229 {
			t.Errorf("%s has change 229, and the leader %d: %v", newest, s.ledger.Position("n3").Seq, err)
		}
	}
}

func TestNodeWithAnOlderJournalReturnsOnlyAfterItsLossIsStored(t *testing.T) {
	r := servesShop(t)
	r.s.ledger.JournalHeard("n3", &pb.JournalState{Version: 3})
	hearOfN3(r.s, 5)
	for _, full := range []bool{true, false} {
		r.raft.full.Store(full)
		err := r.registrar.replaceOutdated(t.Context(), "n3", &pb.JournalState{Version: 2, Recovered: true})
		if n, _ := r.fsm.Node("n3"); (err != nil) != full || gone(n) == full {
			t.Errorf("the disk is full: %t, and the node is %v: %v", full, n, err)
		}
	}
}
