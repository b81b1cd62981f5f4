package controlplane

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// lateCluster has a second voter, n1, which gossip sees only some time after the election.
type lateCluster struct {
	simulatedCluster

	seen    *atomic.Bool
	changed chan struct{}
}

func (lateCluster) Voters() []string           { return []string{"me", "n1"} }
func (c lateCluster) Changed() <-chan struct{} { return c.changed }

func (c lateCluster) Member(nodeID string) (cluster.Member, bool) {
	m, ok := c.simulatedCluster.Member(nodeID)
	if nodeID == "n1" && !c.seen.Load() {
		m.State = "dead"
	}
	return m, ok
}

// A storm test (seed 3699831063) replaced n3. The leader was cut off, restarted, and led again
// before gossip saw n2, which alone still knew what had run on n3.
func TestLeaderAsksVotersThatGossipSeesLate(t *testing.T) {
	s, l, c := leads(t)
	late := lateCluster{c, &atomic.Bool{}, make(chan struct{})}
	voter := New(Config{NodeID: "n1", NodeName: "n1", Log: slog.New(slog.DiscardHandler)}, late, s.fsm, newPeers(t), discardEvents{})
	voter.reporters.begin("n3")
	voter.reporters.end("n3")
	voter.ledger.NodeListed("n3", ledger.Position{BootID: "boot", Seq: 7}, []*pb.Instance{instance("i", "n3", 1, 1, running)})
	server := grpc.NewServer()
	voter.Register(server)
	conn := dialServed(t, server)
	surroundingsOf(s).Cluster = late
	surroundingsOf(s).dial = func(string, string) (rpc.Conn, error) { return conn, nil }

	l.recovery.forget("n3")
	if l.recovery.askVoters() || s.ledger.Get("i") != nil {
		t.Fatal("n1 can't be reached yet, but counts as asked")
	}
	asked := make(chan struct{})
	go func() { defer close(asked); l.recovery.collectLateCopies() }()
	late.seen.Store(true)
	close(late.changed)
	select {
	case <-asked:
	case <-time.After(time.Minute):
		t.Fatal("the leader still asks")
	}
	if i := s.ledger.Get("i"); i.GetNodeId() != "n3" || s.ledger.Position("n3").Seq != 7 {
		t.Errorf("the leader knows %v", i)
	}
}

// twoVoters has the leader "me" and a second voter, n1.
type twoVoters struct{ simulatedCluster }

func (twoVoters) Voters() []string { return []string{"me", "n1"} }

func TestNodeIsMissedOnlyWhenMostVotersHaveItsNewestCopy(t *testing.T) {
	s, l, c := leads(t)
	c.members[3].State = "dead"
	surroundingsOf(s).Cluster = twoVoters{c}
	noRoute := errors.New("no route to the host")
	voter := beside(s, "n1", s.cluster, "")
	surroundingsOf(voter).dial = func(string, string) (rpc.Conn, error) { return nil, noRoute }
	reach := func(from, to *Server) {
		server := grpc.NewServer()
		to.Register(server)
		conn := dialServed(t, server)
		surroundingsOf(from).dial = func(nodeID, _ string) (rpc.Conn, error) {
			if nodeID != to.cfg.NodeID {
				return nil, noRoute
			}
			return conn, nil
		}
	}
	hear := func(s *Server, seq uint64) {
		s.reporters.copied("n3", 0)
		s.ledger.NodeListed("n3", ledger.Position{BootID: "boot", Seq: seq}, []*pb.Instance{instance("i", "n3", 1, seq, running)})
	}
	expect := func(when string, want bool, ours, theirs uint64) {
		t.Helper()
		missed, err := l.losses.missed("n3")
		a, b := s.ledger.Position("n3").Seq, voter.ledger.Position("n3").Seq
		if err != nil || missed != want || a != ours || b != theirs {
			t.Errorf("%s: missed is %t, %v; the leader has change %d and the voter %d", when, missed, err, a, b)
		}
	}
	reach(s, voter)
	hear(s, 7)
	hear(voter, 5)
	expect("the voter can't fetch the leader's copy", false, 7, 5)
	reach(voter, s)
	expect("it can", true, 7, 7)
	expect("it is asked again", true, 7, 7)
	hear(voter, 9)
	expect("it has a copy that other voters may lack", false, 9, 9)
	expect("they were asked for that one", true, 9, 9)
}
