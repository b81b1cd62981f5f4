package controlplane

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/internal/keptfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// These tests are about voters that are absent for long, or that lag behind.

// threeVoters has the voters me, n1 and n2.
type threeVoters struct {
	simulatedCluster

	leader string
}

func (threeVoters) Voters() []string                 { return []string{"me", "n1", "n2"} }
func (c threeVoters) Leadership() cluster.Leadership { return cluster.Leadership{NodeID: c.leader} }

// beside returns another voter of the cluster of s.
func beside(s *Server, id string, c Cluster, copiesPath string) *Server {
	return surrounded(Config{NodeID: id, NodeName: id, CopiesPath: copiesPath}, c, s.fsm)
}

// connect makes all calls of one server reach another one.
func connect(t *testing.T, from, to *Server) {
	t.Helper()
	server := grpc.NewServer()
	to.Register(server)
	conn := dialServed(t, server)
	surroundingsOf(from).dial = func(string, string) (rpc.Conn, error) { return conn, nil }
}

func hearOfN3(s *Server, seq uint64) {
	s.reporters.copied("n3", 0)
	s.ledger.NodeListed("n3", ledger.Position{BootID: "boot", Seq: seq}, []*pb.Instance{instance("i", "n3", 1, seq, running)})
}

// Once, the file followed up to a second later. If the voters crashed then, the instances were
// forgotten.
func TestVoterStoresItsCopyBeforeItConfirmsALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, c := leads(t)
		c.members[3].State = "dead"
		s.copies.copiesPath = filepath.Join(t.TempDir(), "copies")
		surroundingsOf(s).dial = func(string, string) (rpc.Conn, error) { return nil, context.Canceled }
		go s.copies.keepCopies(t.Context())
		synctest.Wait()
		hearOfN3(s, 7)
		seen, err := s.CheckNode(t.Context(), &pb.CheckNodeRequest{NodeId: "n3"})
		if err != nil || !missing(seen) {
			t.Fatalf("the voter answers %v, %v", seen, err)
		}
		restarted := beside(s, "me", c, s.copies.copiesPath)
		restarted.copies.readCopies()
		if restarted.ledger.Get("i") == nil {
			t.Error("after a crash, the voter has forgotten the instance")
		}
	})
}

func TestVoterThatFollowsAnEarlierLeaderConfirmsNoLoss(t *testing.T) {
	s, _, c := leads(t)
	c.members[3].State = "dead"
	voter, earlier := beside(s, "n1", threeVoters{c, "n2"}, ""), beside(s, "n2", threeVoters{c, "n2"}, "")
	connect(t, voter, earlier)
	hearOfN3(voter, 5)
	hearOfN3(earlier, 6)
	if seen, err := voter.CheckNode(t.Context(), &pb.CheckNodeRequest{NodeId: "n3", BootId: "boot", Seq: 7}); err == nil {
		t.Errorf("the leader has change 7, and the voter answers %v", seen)
	}
}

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
			s, _, c := leads(t)
			s.copies.orphansAge.lower(tc.othersAway)
			path := filepath.Join(t.TempDir(), "copies")
			before := beside(s, "n1", threeVoters{c, ""}, path)
			before.ledger.VoterListed([]*pb.Instance{instance("stopped since", "", 2, 0, running)})
			before.copies.orphansAge.lower(tc.away)
			copies, _ := before.copies.silentCopies()
			if err := before.copies.writeCopies(copies); err != nil {
				t.Fatal(err)
			}
			returned := beside(s, "n1", threeVoters{c, ""}, path)
			returned.copies.readCopies()
			leader, other := s, returned
			if asks {
				leader, other = returned, s
			}
			connect(t, leader, other)
			if _, err := leader.copies.pullCopies(t.Context(), cluster.Member{NodeID: other.cfg.NodeID}, nil); err != nil {
				t.Fatal(err)
			}
			if waiting, _ := leader.ledger.Waiting(); len(waiting) > 0 != tc.returns {
				t.Errorf("%s, and %s leads: these wait for a node: %v", name, leader.cfg.NodeID, waiting)
			}
		}
	}
}

func TestReturnedVoterLearnsWhatEndedOnANodeThatHasLeft(t *testing.T) {
	s, _, c := leads(t)
	returned := beside(s, "n1", threeVoters{c, "me"}, "")
	connect(t, returned, s)
	hearOfN3(returned, 5)
	s.reporters.copied("n3", 0)
	s.ledger.NodeListed("n3", ledger.Position{BootID: "boot", Seq: 9}, nil)
	write(t, s.fsm, &pb.Command{Op: &pb.Command_SetNodeState{SetNodeState: &pb.SetNodeState{
		NodeId: "n3", State: pb.NodeState_NODE_STATE_LEFT,
	}}})
	if _, err := returned.copies.leadersOrphans(t.Context()); err != nil || returned.ledger.Get("i") != nil {
		t.Errorf("the voter knows %v, %v", returned.ledger.Get("i"), err)
	}
}

// In seed 162 of the simulation, a node with a damaged journal sent the leader its copy of itself.
func TestCopyOfAnOutdatedJournalDoesNotReplaceANewerOne(t *testing.T) {
	s, _, c := leads(t)
	s.ledger.JournalHeard("n3", &pb.JournalState{Version: 4})
	hearOfN3(s, 5)
	restarted := beside(s, "n1", threeVoters{c, "me"}, "")
	restarted.ledger.JournalHeard("n3", &pb.JournalState{Version: 3, Recovered: true})
	restarted.ledger.NodeListed("n3", ledger.Position{BootID: "next boot", Seq: 1}, nil)
	restarted.reporters.copied("n3", -time.Minute) // it stays the most recent one
	connect(t, s, restarted)
	_, err := s.copies.pullCopies(t.Context(), cluster.Member{NodeID: "n1"}, []string{"n3"})
	if err != nil || s.ledger.Get("i") == nil {
		t.Errorf("the leader has forgotten the instance: %v", err)
	}
}

// An old file would look as if its voter had been away, although it has only restarted.
func TestFileOfCopiesStaysRecentWhileInstancesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, _ := leads(t)
		s.copies.copiesPath = filepath.Join(t.TempDir(), "copies")
		s.ledger.VoterListed([]*pb.Instance{instance("waits", "", 2, 0, running)})
		go s.copies.keepCopies(t.Context())
		go s.copies.keepOrphans(t.Context(), s.settled)
		time.Sleep(2 * outdatedAfter) // simulated
		kept := &pb.KeptCopies{}
		err := keptfile.Read(s.copies.copiesPath, kept)
		age := kept.GetSilentFor()[""]
		if err != nil || age == nil || age.AsDuration()+time.Since(kept.GetWrittenAt().AsTime()) > outdatedAfter/2 {
			t.Errorf("the file has %v, %v", kept, err)
		}
	})
}

// All hosts were stopped, and only two of the three were started again.
func TestAbsentVoterDelaysUpdatesOnlyAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l, c := leads(t)
		c.members = []cluster.Member{c.members[0], c.members[1], c.members[3]}
		surroundingsOf(s).Cluster = threeVoters{c, "me"}
		l.recovery.forget("n2")
		l.recovery.noteCopiesOf("n1")
		if l.recovery.knowsEnough() {
			t.Error("the third host may be about to start, but the leader doesn't wait for it")
		}
		time.Sleep(time.Hour) // simulated
		l.began = time.Now()
		l.recovery.awaitNodes()
		if !l.recovery.knowsEnough() || time.Since(l.began) > 0 {
			t.Errorf("an hour later, a new leader waits for it, and a release for %s", time.Since(l.began))
		}
	})
}

func TestVoterConfirmsNoLossWithoutKnowingTheNodeAndTheLeader(t *testing.T) {
	s, _, c := leads(t)
	hearOfN3(s, 7)
	for _, test := range []struct {
		leader  string
		req     *pb.CheckNodeRequest
		answers bool
	}{
		{"me", &pb.CheckNodeRequest{NodeId: "n3", BootId: "boot", Seq: 7}, true},
		{"", &pb.CheckNodeRequest{NodeId: "n3", BootId: "boot", Seq: 7}, false},
		{"me", &pb.CheckNodeRequest{NodeId: "n4"}, false},
	} {
		voter := beside(s, "n1", threeVoters{c, test.leader}, "")
		connect(t, voter, s)
		if seen, err := voter.CheckNode(t.Context(), test.req); (err == nil) != test.answers {
			t.Errorf("%+v: the voter answers %v, %v", test, seen, err)
		}
	}
}
