package view_test

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/keptfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOrphansOfAVoterThatWasAwayForLongDoNotReturn(t *testing.T) {
	for name, tc := range map[string]struct {
		away, othersAway time.Duration
		returns          bool
	}{
		"it has restarted":            {time.Minute, 0, true},
		"all were down for days":      {72 * time.Hour, 72 * time.Hour, true},
		"the others went on for days": {72 * time.Hour, 0, false},
	} {
		for _, asks := range []bool{false, true} {
			s, _, c := rig.Leads(t)
			s.Copies.LowerAge(tc.othersAway)
			path := filepath.Join(t.TempDir(), "copies")
			before := s.Beside("n1", rig.ThreeVoters{Cluster: c}, path)
			before.Ledger.VoterListed([]*pb.Instance{rig.Instance("stopped since", "", 2, 0, rig.Running)})
			before.Copies.LowerAge(tc.away)
			if err := before.Copies.WriteSilentCopies(); err != nil {
				t.Fatal(err)
			}
			returned := s.Beside("n1", rig.ThreeVoters{Cluster: c}, path)
			returned.Copies.ReadFile()
			leader, other := s, returned
			if asks {
				leader, other = returned, s
			}
			rig.Connect(t, leader.View, other.Register)
			if _, err := leader.Copies.Pull(t.Context(), cluster.Member{NodeID: other.SelfID}, nil); err != nil {
				t.Fatal(err)
			}
			if waiting, _ := leader.Ledger.Waiting(); len(waiting) > 0 != tc.returns {
				t.Errorf("%s, and %s leads: these wait for a node: %v", name, leader.SelfID, waiting)
			}
		}
	}
}

func TestReturnedVoterLearnsWhatEndedOnANodeThatHasLeft(t *testing.T) {
	s, _, c := rig.Leads(t)
	returned := s.Beside("n1", rig.ThreeVoters{Cluster: c, Leader: "me"}, "")
	rig.Connect(t, returned.View, s.Register)
	rig.HearOfN3(returned.View, 5)
	s.Reporters.Copied("n3", 0)
	s.Ledger.NodeListed("n3", ledger.Position{BootID: "boot", Seq: 9}, nil)
	rig.Write(t, s.FSM, &pb.Command{Op: &pb.Command_SetNodeState{SetNodeState: &pb.SetNodeState{
		NodeId: "n3", State: pb.NodeState_NODE_STATE_LEFT,
	}}})
	if _, err := returned.Copies.LeadersOrphans(t.Context()); err != nil || returned.Ledger.Get("i") != nil {
		t.Errorf("the voter knows %v, %v", returned.Ledger.Get("i"), err)
	}
}

// An old file would look as if its voter had been away, although it has only restarted.
func TestFileOfCopiesStaysRecentWhileInstancesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "copies")
		s, _, _ := rig.LeadsWith(t, view.Config{CopiesPath: path})
		s.Ledger.VoterListed([]*pb.Instance{rig.Instance("waits", "", 2, 0, rig.Running)})
		go s.Copies.KeepFile(t.Context())
		go s.Copies.KeepOrphans(t.Context(), func() bool { return true })
		time.Sleep(2 * view.OutdatedAfter) // simulated
		kept := &pb.KeptCopies{}
		err := keptfile.Read(path, kept)
		age := kept.GetSilentFor()[""]
		if err != nil || age == nil || age.AsDuration()+time.Since(kept.GetWrittenAt().AsTime()) > view.OutdatedAfter/2 {
			t.Errorf("the file has %v, %v", kept, err)
		}
	})
}
