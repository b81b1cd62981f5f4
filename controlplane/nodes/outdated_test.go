package nodes

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// In seed 1002594 of the simulation, a leader returned with half of its journal. The answer of the
// only voter that knew more was lost, so the leader accepted its journal, and forgot an instance.
func TestJournalWaitsForALiveVoterThatHasNotAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, c := leads(t)
		rig.SurroundingsOf(s.View).Cluster = rig.ThreeVoters{Cluster: c, Leader: "me"}
		rig.SurroundingsOf(s.View).Dial = func(string, string) (rpc.Conn, error) { return nil, context.Canceled }
		waits := func(nodeID string) bool {
			return l.registrar.replaceOutdated(t.Context(), nodeID, &pb.JournalState{Version: 3, Recovered: true}) != nil
		}
		s.Ledger.JournalHeard("n3", &pb.JournalState{Version: 3})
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

func TestNodeWithAnOlderJournalReturnsOnlyAfterItsLossIsStored(t *testing.T) {
	r := servesShop(t)
	r.s.Ledger.JournalHeard("n3", &pb.JournalState{Version: 3})
	rig.HearOfN3(r.s.View, 5)
	for _, full := range []bool{true, false} {
		r.Raft.Full.Store(full)
		err := r.registrar.replaceOutdated(t.Context(), "n3", &pb.JournalState{Version: 2, Recovered: true})
		if n, _ := r.FSM.Node("n3"); (err != nil) != full || view.Gone(n) == full {
			t.Errorf("the disk is full: %t, and the node is %v: %v", full, n, err)
		}
	}
}
