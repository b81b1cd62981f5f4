package controlplane

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// silentConn is a connection to a node that never answers. This process notices that late.
type silentConn struct {
	rpc.Conn

	late time.Duration
}

func (c silentConn) Invoke(ctx context.Context, _ string, _, _ any, _ ...grpc.CallOption) error {
	<-ctx.Done()
	time.Sleep(c.late)
	return ctx.Err()
}

func (silentConn) Close() error { return nil }

func TestNodeThatLacksCPUDoesNotMissOthers(t *testing.T) {
	for late, want := range map[time.Duration]bool{0: true, 10 * time.Millisecond: true, time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			_, _, c := leads(t)
			c.members[1].State = "dead"
			peers := rpc.NewPeersOver(func(string, string) (rpc.Conn, error) { return silentConn{late: late}, nil })
			s := New(Config{NodeID: "me", NodeName: "me"}, c, raftfsm.New(), peers, discardEvents{})
			if got := missing(s.copies.checkNode(t.Context(), "n1")); got != want {
				t.Errorf("a timeout was noticed %s late: the node counts as missing: %t", late, got)
			}
		})
	}
}

// With a wrong MTU, gossip kept a node alive, and its instances never moved.
func TestLiveNodeIsMissedOnlyIfItIsOutOfReach(t *testing.T) {
	for _, c := range []struct{ probeFails, losesLarge, reports, missed bool }{
		{true, false, false, true}, {true, false, true, false}, {true, true, true, true}, {},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, l, _ := leads(t)
			surroundingsOf(s).dial = func(string, string) (rpc.Conn, error) { return silentConn{}, nil }
			s.probeFailed = func(nodeID string) (bool, bool) { return nodeID == "n1" && c.probeFails, c.losesLarge }
			if c.reports {
				s.reporters.begin("n1")
			}
			suspects := map[string]*suspect{}
			l.losses.follow(suspects, time.Now())
			if missed := missing(s.copies.checkNode(t.Context(), "n1")); missed != c.missed || len(suspects) > 0 != c.missed {
				t.Errorf("%+v: missed is %t, and the suspects are %v", c, missed, suspects)
			}
		})
	}
}

func TestFailedProbesBlameNoNodeIfThisOneMayBeCutOff(t *testing.T) {
	s, l, c := leads(t)
	surroundingsOf(s).Cluster = votingCluster{simulatedCluster: c, voters: []string{"me", "n1", "n2"}}
	s.probeFailed = func(nodeID string) (bool, bool) { return nodeID != "me", true }
	if !s.inReach(c.members[1]) {
		t.Error("with a wrong MTU on all links, a node is out of reach")
	}
	first := &suspect{member: c.members[3], since: time.Now()}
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
			c.members = append(c.members, m)
		}
		peers := rpc.NewPeersOver(func(string, string) (rpc.Conn, error) { return silentConn{}, nil })
		s := New(Config{NodeID: "me", NodeName: "me"}, c, raftfsm.New(), peers, discardEvents{})
		began, found := time.Now(), 0
		l := s.newLead(t.Context(), 1, began)
		for found < lostNodes && time.Since(began) < time.Minute {
			found = 0
			for _, v := range l.losses.judgeAll(suspects) {
				if v == lost {
					found++
				}
			}
		}
		if took := time.Since(began); took > s.cfg.NodeLossGrace+3*callTimeout {
			t.Errorf("%d of %d nodes were found lost after %s", found, lostNodes, took)
		}
	})
}

// A node died, then the leader, and then a voter started and became the leader.
func TestNodeThatDiedBeforeTheLeaderStartedIsSuspected(t *testing.T) {
	s, l, c := leads(t)
	write(t, s.fsm, &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{NodeId: "n4", Name: "n4"}}}})
	suspects := map[string]*suspect{}
	l.losses.follow(suspects, time.Now())
	if len(suspects) > 0 { // it may return with its instances, and nobody else could start them
		t.Fatalf("a node without known records is suspected: %v", suspects)
	}
	s.ledger.NodeListed("n4", ledger.Position{BootID: "boot", Seq: 1}, nil) // from another voter
	l.losses.follow(suspects, time.Now())
	if len(suspects) != 1 || !missing(s.copies.checkNode(t.Context(), "n4")) {
		t.Fatalf("the suspects are %v", suspects)
	}
	all := map[string]*suspect{}
	for _, m := range c.members[1:] { // the network is down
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
	for _, m := range c.members[1:] {
		all[m.NodeID] = &suspect{member: m, since: time.Now()}
	}
	write(t, s.fsm, &pb.Command{Op: &pb.Command_PutSecurity{PutSecurity: &pb.PutSecurity{
		Security: &pb.Security{Version: 1, RevokedNodeIds: []string{"n1"}},
	}}})
	if l.losses.tooManyVanished(all["n1"], all) || !l.losses.tooManyVanished(all["n2"], all) {
		t.Error("only the revoked node is lost for certain")
	}
}
