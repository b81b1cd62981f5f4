package nodes

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestNodeThatLacksCPUDoesNotMissOthers(t *testing.T) {
	for late, want := range map[time.Duration]bool{0: true, 10 * time.Millisecond: true, time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			_, _, c := leads(t)
			c.Nodes[1].State = "dead"
			s := rig.NewNode(view.Config{NodeID: "me"}, c, raftfsm.New())
			rig.SurroundingsOf(s.View).Dial = func(string, string) (rpc.Conn, error) { return rig.SilentConn{Late: late}, nil }
			if got := view.Misses(s.Copies.CheckNode(t.Context(), "n1")); got != want {
				t.Errorf("a timeout was noticed %s late: the node counts as missing: %t", late, got)
			}
		})
	}
}

func leadsWithProbes(t *testing.T, probeFailed func(nodeID string) (failed, losesLarge bool)) (*rig.Node, *lead, rig.Cluster) {
	t.Helper()
	s, l, c := rig.LeadsWith(t, view.Config{ProbeFailed: probeFailed})
	return s, withParts(s, l), c
}

// With a wrong MTU, gossip kept a node alive, and its instances never moved.
func TestLiveNodeIsMissedOnlyIfItIsOutOfReach(t *testing.T) {
	for _, c := range []struct{ probeFails, losesLarge, reports, missed bool }{
		{true, false, false, true}, {true, false, true, false}, {true, true, true, true}, {},
	} {
		synctest.Test(t, func(t *testing.T) {
			probeFailed := func(nodeID string) (bool, bool) { return nodeID == "n1" && c.probeFails, c.losesLarge }
			s, l, _ := leadsWithProbes(t, probeFailed)
			rig.SurroundingsOf(s.View).Dial = func(string, string) (rpc.Conn, error) { return rig.SilentConn{}, nil }
			if c.reports {
				s.Reporters.Begin("n1")
			}
			suspects := map[string]*suspect{}
			l.losses.follow(suspects, time.Now())
			if missed := view.Misses(s.Copies.CheckNode(t.Context(), "n1")); missed != c.missed || len(suspects) > 0 != c.missed {
				t.Errorf("%+v: missed is %t, and the suspects are %v", c, missed, suspects)
			}
		})
	}
}

func TestFailedProbesBlameNoNodeIfThisOneMayBeCutOff(t *testing.T) {
	probeFailed := func(nodeID string) (bool, bool) { return nodeID != "me", true }
	s, l, c := leadsWithProbes(t, probeFailed)
	rig.SurroundingsOf(s.View).Cluster = rig.VotingCluster{Cluster: c, VoterIDs: []string{"me", "n1", "n2"}}
	if !s.InReach(c.Nodes[1]) {
		t.Error("with a wrong MTU on all links, a node is out of reach")
	}
	first := &suspect{member: c.Nodes[3], since: time.Now()}
	if !l.losses.tooManyVanished(first, map[string]*suspect{"n3": first}) {
		t.Error("no node reports, but the first one that was probed is lost")
	}
}

func TestManyLostNodesAreJudgedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lostNodes = 30
		_, _, c := leads(t)
		suspects := map[string]*suspect{}
		for n := range 100 {
			m := cluster.Member{NodeID: fmt.Sprint("host-", n), State: "alive"}
			if n < lostNodes {
				m.State = "dead"
				suspects[m.NodeID] = &suspect{member: m, since: time.Now()}
			}
			c.Nodes = append(c.Nodes, m)
		}
		s := rig.NewNode(view.Config{NodeID: "me"}, c, raftfsm.New())
		rig.SurroundingsOf(s.View).Dial = func(string, string) (rpc.Conn, error) { return rig.SilentConn{}, nil }
		began, found := time.Now(), 0
		l := withParts(s, s.NewLead(t.Context(), 1, began))
		for found < lostNodes && time.Since(began) < time.Minute {
			found = 0
			for _, v := range l.losses.judgeAll(suspects) {
				if v == lost {
					found++
				}
			}
		}
		if took := time.Since(began); took > lossGrace+3*view.CallTimeout {
			t.Errorf("%d of %d nodes were found lost after %s", found, lostNodes, took)
		}
	})
}

// A node died, then the leader, and then a voter started and became the leader.
func TestNodeThatDiedBeforeTheLeaderStartedIsSuspected(t *testing.T) {
	s, l, c := leads(t)
	rig.Write(t, s.FSM, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{NodeId: "n4", Name: "n4"}}}})
	suspects := map[string]*suspect{}
	l.losses.follow(suspects, time.Now())
	if len(suspects) > 0 { // it may return with its instances, and nobody else could start them
		t.Fatalf("a node without known records is suspected: %v", suspects)
	}
	s.Ledger.NodeListed("n4", ledger.Position{BootID: "boot", Seq: 1}, nil) // from another voter
	l.losses.follow(suspects, time.Now())
	if len(suspects) != 1 || !view.Misses(s.Copies.CheckNode(t.Context(), "n4")) {
		t.Fatalf("the suspects are %v", suspects)
	}
	all := map[string]*suspect{}
	for _, m := range c.Nodes[1:] { // the network is down
		all[m.NodeID] = &suspect{member: m, since: time.Now()}
	}
	all["n4"] = suspects["n4"]
	if !l.losses.tooManyVanished(suspects["n4"], all) {
		t.Error("the leader is cut off, but declares others lost")
	}
}

// Otherwise the instances of a revoked node would never run again in a cluster of two.
func TestRevokedNodeIsLostAlthoughTheOthersVanishedToo(t *testing.T) {
	s, l, c := leads(t)
	all := map[string]*suspect{}
	for _, m := range c.Nodes[1:] {
		all[m.NodeID] = &suspect{member: m, since: time.Now()}
	}
	rig.Write(t, s.FSM, &pb.Command{Op: &pb.Command_PutSecurity{PutSecurity: &pb.PutSecurity{
		Security: &pb.Security{Version: 1, RevokedNodeIds: []string{"n1"}},
	}}})
	if l.losses.tooManyVanished(all["n1"], all) || !l.losses.tooManyVanished(all["n2"], all) {
		t.Error("only the revoked node is lost for certain")
	}
}

// twoVoters has the leader "me" and a second voter, n1.
type twoVoters struct{ rig.Cluster }

func (twoVoters) Voters() []string { return []string{"me", "n1"} }

func TestNodeIsMissedOnlyWhenMostVotersHaveItsNewestCopy(t *testing.T) {
	s, l, c := leads(t)
	c.Nodes[3].State = "dead"
	rig.SurroundingsOf(s.View).Cluster = twoVoters{c}
	noRoute := errors.New("no route to the host")
	voter := s.Beside("n1", s.Cluster, "")
	rig.SurroundingsOf(voter.View).Dial = func(string, string) (rpc.Conn, error) { return nil, noRoute }
	reach := func(from, to *rig.Node) {
		server := grpc.NewServer()
		to.Register(server)
		conn := rig.DialServed(t, server)
		rig.SurroundingsOf(from.View).Dial = func(nodeID, _ string) (rpc.Conn, error) {
			if nodeID != to.SelfID {
				return nil, noRoute
			}
			return conn, nil
		}
	}
	hear := func(s *rig.Node, seq uint64) {
		s.Reporters.Copied("n3", 0)
		s.Ledger.NodeListed("n3", ledger.Position{BootID: "boot", Seq: seq},
			[]*pb.Instance{rig.Instance("i", "n3", 1, seq, rig.Running)})
	}
	expect := func(when string, want bool, ours, theirs uint64) {
		t.Helper()
		missed, err := l.losses.missed("n3")
		a, b := s.Ledger.Position("n3").Seq, voter.Ledger.Position("n3").Seq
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

// Followers learn of a commit only with the next entry. A live node may report sooner that it has
// dropped its instances, and they would forget these.
func TestVotersLearnAtOnceThatALiveNodeIsLost(t *testing.T) {
	r := servesShop(t)
	if !r.losses.declareLost(r.Raft.Nodes[1]) || r.Raft.Barriers.Load() == 0 {
		t.Error("no entry has followed the loss")
	}
}

func TestDeposedLeaderDeclaresNoNodeLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		r.Raft.Deposed.Store(true)
		before := r.FSM.Metadata()
		if r.losses.declareLost(r.Raft.Nodes[1]) || !proto.Equal(before, r.FSM.Metadata()) {
			t.Error("it has declared a node lost")
		}
	})
}
