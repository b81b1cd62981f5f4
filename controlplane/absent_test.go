package controlplane

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// These tests are about voters that are absent for long, or that lag behind.

// Once, the file followed up to a second later. If the voters crashed then, the instances were
// forgotten.
func TestVoterStoresItsCopyBeforeItConfirmsALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "copies")
		s, _, c := leadsWithCopies(t, path)
		c.Nodes[3].State = "dead"
		rig.SurroundingsOf(s.View).Dial = func(string, string) (rpc.Conn, error) { return nil, context.Canceled }
		go s.Copies.KeepFile(t.Context())
		synctest.Wait()
		rig.HearOfN3(s.View, 7)
		seen, err := s.CheckNode(t.Context(), &pb.CheckNodeRequest{NodeId: "n3"})
		if err != nil || !view.Misses(seen) {
			t.Fatalf("the voter answers %v, %v", seen, err)
		}
		restarted := beside(s, "me", c, path)
		restarted.Copies.ReadFile()
		if restarted.Ledger.Get("i") == nil {
			t.Error("after a crash, the voter has forgotten the instance")
		}
	})
}

func TestVoterThatFollowsAnEarlierLeaderConfirmsNoLoss(t *testing.T) {
	s, _, c := leads(t)
	c.Nodes[3].State = "dead"
	voter, earlier := beside(s, "n1", rig.ThreeVoters{Cluster: c, Leader: "n2"},
		""), beside(s, "n2", rig.ThreeVoters{Cluster: c, Leader: "n2"}, "")
	rig.Connect(t, voter.View, earlier.Register)
	rig.HearOfN3(voter.View, 5)
	rig.HearOfN3(earlier.View, 6)
	if seen, err := voter.CheckNode(t.Context(), &pb.CheckNodeRequest{NodeId: "n3", BootId: "boot", Seq: 7}); err == nil {
		t.Errorf("the leader has change 7, and the voter answers %v", seen)
	}
}

// In seed 162 of the simulation, a node with a damaged journal sent the leader its copy of itself.
func TestCopyOfAnOutdatedJournalDoesNotReplaceANewerOne(t *testing.T) {
	s, _, c := leads(t)
	s.Ledger.JournalHeard("n3", &pb.JournalState{Version: 4})
	rig.HearOfN3(s.View, 5)
	restarted := beside(s, "n1", rig.ThreeVoters{Cluster: c, Leader: "me"}, "")
	restarted.Ledger.JournalHeard("n3", &pb.JournalState{Version: 3, Recovered: true})
	restarted.Ledger.NodeListed("n3", ledger.Position{BootID: "next boot", Seq: 1}, nil)
	restarted.Reporters.Copied("n3", -time.Minute) // it stays the most recent one
	rig.Connect(t, s.View, restarted.Register)
	_, err := s.Copies.Pull(t.Context(), cluster.Member{NodeID: "n1"}, []string{"n3"})
	if err != nil || s.Ledger.Get("i") == nil {
		t.Errorf("the leader has forgotten the instance: %v", err)
	}
}

func TestVoterConfirmsNoLossWithoutKnowingTheNodeAndTheLeader(t *testing.T) {
	s, _, c := leads(t)
	rig.HearOfN3(s.View, 7)
	for _, test := range []struct {
		leader  string
		req     *pb.CheckNodeRequest
		answers bool
	}{
		{"me", &pb.CheckNodeRequest{NodeId: "n3", BootId: "boot", Seq: 7}, true},
		{"", &pb.CheckNodeRequest{NodeId: "n3", BootId: "boot", Seq: 7}, false},
		{"me", &pb.CheckNodeRequest{NodeId: "n4"}, false},
	} {
		voter := beside(s, "n1", rig.ThreeVoters{Cluster: c, Leader: test.leader}, "")
		rig.Connect(t, voter.View, s.Register)
		if seen, err := voter.CheckNode(t.Context(), test.req); (err == nil) != test.answers {
			t.Errorf("%+v: the voter answers %v, %v", test, seen, err)
		}
	}
}
