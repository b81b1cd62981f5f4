package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestFiveNodesHaveThreeVotersAndAllKnowTheLeader(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 5)
	leader := leaderOf(t, nodes)
	id := leader.ClusterID()
	for _, n := range nodes {
		waitFor(t, "all nodes to agree", func() string {
			if l := n.Leadership(); l.NodeID != leader.cfg.NodeID || l.Addr != leader.cfg.rpcAddr() {
				return fmt.Sprintf("%s sees the leader %+v", n.cfg.NodeName, l)
			}
			if n.ClusterID() != id || id == "" {
				return fmt.Sprintf("%s belongs to cluster %q, the leader to %q", n.cfg.NodeName, n.ClusterID(), id)
			}
			return ""
		})
	}
}

func TestKilledLeaderIsReplacedAndAnotherNodeGetsItsVote(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 4)
	old := leaderOf(t, nodes)
	began := time.Now()
	old.kill()
	rest := without(nodes, old)
	now := leaderOf(t, rest)
	t.Logf("a new leader after %s", time.Since(began))
	if now.Leadership().Term <= 1 {
		t.Fatalf("term %d", now.Leadership().Term)
	}
	waitFor(t, "the fourth node to replace the dead voter", func() string {
		ids := now.seats.configuredVoters()
		if len(ids) != 3 || contains(ids, old.cfg.NodeID) {
			return fmt.Sprint(ids)
		}
		return ""
	})
}

func TestReturnedNodeWithoutVoteDoesNotDisturbTheLeader(t *testing.T) {
	t.Parallel()
	returnWithoutVote(t, 0)
}

// In the storm 4187202330, such a node never had a leader again, and missed the next gossip key.
func TestReturnedNodeWithoutVoteFollowsALeaderOfALowerTerm(t *testing.T) {
	t.Parallel()
	returnWithoutVote(t, 2)
}

// returnWithoutVote restarts a former voter whose term is ahead of the leader's by this much.
func returnWithoutVote(t *testing.T, ahead uint64) {
	t.Helper()
	nodes := founded(t, 4)
	var gone *testNode
	leader := leaderOf(t, nodes)
	for _, n := range nodes {
		if n != leader && contains(leader.seats.configuredVoters(), n.cfg.NodeID) {
			gone = n
		}
	}
	gone.kill()
	waitFor(t, "the dead voter to lose its vote", func() string {
		if ids := leader.seats.configuredVoters(); contains(ids, gone.cfg.NodeID) || len(ids) != 3 {
			return fmt.Sprint(ids)
		}
		return ""
	})
	term := leader.Leadership().Term
	s, err := gone.seats.openStores(gone.cfg.DataDir)
	if err == nil {
		err = errors.Join(s.bolt.SetUint64([]byte("CurrentTerm"), term+ahead), s.bolt.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	back := start(t, again(t, gone.cfg))
	waitFor(t, "the returned node to find the leader", func() string {
		if l := back.Leadership(); l.NodeID != leader.cfg.NodeID {
			return fmt.Sprintf("%+v", l)
		}
		// Raft retries its last heartbeat after a backoff. If that arrives, the node waits for more.
		if back.Votes() {
			return "it trusts its old log, in which it is a voter"
		}
		return ""
	})
	time.Sleep(4 * back.cfg.timing().Election) // long enough for it to call several elections
	if now := leader.Leadership(); !now.Self || now.Term != term {
		t.Fatalf("the leader was disturbed: %+v, it led in term %d", now, term)
	}
}

func TestWholeClusterReturnsWithNewAddresses(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 3)
	leader := leaderOf(t, nodes)
	node := &pb.Node{NodeId: "some", Name: "some"}
	if err := leader.Apply(t.Context(), &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: node}}}); err != nil {
		t.Fatal(err)
	}
	id := leader.ClusterID()
	for _, n := range nodes {
		n.kill()
	}
	first := again(t, nodes[0].cfg)
	back := []*testNode{start(t, first)}
	for _, n := range nodes[1:] {
		cfg := again(t, n.cfg)
		cfg.Join = []string{gossipAddr(first)}
		back = append(back, start(t, cfg))
	}
	waitSettled(t, back)
	for _, n := range back {
		waitFor(t, "the metadata to be restored", func() string {
			if _, ok := n.fsm.Node("some"); !ok || n.ClusterID() != id {
				return fmt.Sprintf("%s has cluster %s and nodes %v", n.cfg.NodeName, n.ClusterID(), n.fsm.Nodes())
			}
			return ""
		})
	}
}

func TestTwoClustersAreNeverMerged(t *testing.T) {
	t.Parallel()
	a, b := founded(t, 1)[0], founded(t, 1)[0]
	b.kill()
	cfg := b.cfg
	cfg.NodeName, cfg.Join = "stranger", []string{gossipAddr(a.cfg)}
	again := start(t, cfg)
	var foreign *ForeignClusterError
	err := ended(t, again)
	if !errors.As(err, &foreign) || foreign.Ours != again.ClusterID() || foreign.Theirs != a.ClusterID() {
		t.Fatalf("got %v, want an error with both cluster ids", err)
	}
	if all := a.Members(); len(all) != 1 {
		t.Fatalf("the other cluster accepted the node: %+v", all)
	}
}

// A node may be killed just after it has created a cluster. The cluster id is then only in the log,
// and gossip may not reflect it yet. Such a node once joined another cluster.
func TestNodeWithoutClusterIDFileIsRejectedByAnotherCluster(t *testing.T) {
	t.Parallel()
	a, b := founded(t, 1)[0], founded(t, 1)[0]
	b.kill()
	if err := os.Remove(b.id.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	cfg := b.cfg
	cfg.NodeName, cfg.Join = "stranger", []string{gossipAddr(a.cfg)}
	var foreign *ForeignClusterError
	if err := ended(t, start(t, cfg)); !errors.As(err, &foreign) {
		t.Fatalf("got %v", err)
	}
	if all := a.Members(); len(all) != 1 {
		t.Fatalf("the other cluster accepted the node: %+v", all)
	}
}

func TestSecondNodeWithTheSameNameIsRejected(t *testing.T) {
	t.Parallel()
	a := founded(t, 1)[0]
	twin := start(t, config(t, "n0", gossipAddr(a.cfg)))
	var taken *NameTakenError
	if err := ended(t, twin); !errors.As(err, &taken) || !strings.Contains(err.Error(), "choose another --name") {
		t.Fatalf("got %v", err)
	}
}

// The others still see the old node, which was alive a moment ago. They once rejected the new node
// because of its name. It could never vote either, because the old voter had the same address.
func TestHostThatLostItsDataReturnsAtOnce(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 3)
	lost := nodes[2]
	lost.kill()
	cfg := config(t, lost.cfg.NodeName, gossipAddr(nodes[0].cfg))
	cfg.moveTo(lost.cfg.Bind, lost.cfg.GossipPort)
	waitSettled(t, []*testNode{nodes[0], nodes[1], start(t, cfg)})
}

func ended(t *testing.T, n *testNode) error {
	t.Helper()
	select {
	case err := <-n.ended:
		return err
	case <-time.After(patience):
		t.Fatal("the node was not rejected")
		return nil
	}
}

func TestNodesThatExpectEachOtherFoundOneCluster(t *testing.T) {
	t.Parallel()
	cfgs := []Config{config(t, "n0"), config(t, "n1"), config(t, "n2")}
	var nodes []*testNode
	for i := range cfgs {
		cfgs[i].BootstrapExpect, cfgs[i].ClusterName = 3, "paris"
		for _, other := range cfgs {
			cfgs[i].Join = append(cfgs[i].Join, gossipAddr(other))
		}
		nodes = append(nodes, start(t, cfgs[i]))
	}
	waitSettled(t, nodes)
	for _, n := range nodes {
		if n.ClusterID() != nodes[0].ClusterID() {
			t.Fatalf("%s belongs to cluster %s, the first node to %s", n.cfg.NodeName, n.ClusterID(), nodes[0].ClusterID())
		}
		waitFor(t, n.cfg.NodeName+" to know the cluster's name", func() string {
			if name := n.fsm.ClusterName(); name != "paris" {
				return "it is " + name
			}
			return ""
		})
	}
}

func TestJoinIsRetriedUntilASeedAppears(t *testing.T) {
	t.Parallel()
	later := config(t, "later")
	early := start(t, config(t, "early", gossipAddr(later)))
	time.Sleep(time.Second)
	if early.ClusterID() != "" || early.Leadership().NodeID != "" {
		t.Fatal("a node with --join founded a cluster")
	}
	n := start(t, later)
	waitFor(t, "the early node to join", func() string {
		if early.Leadership().NodeID != n.cfg.NodeID {
			return "not yet"
		}
		return ""
	})
}

// Such a node founded a cluster again and replaced the other voters' metadata with nothing.
func TestFounderWithoutItsLogAndClusterIDJoinsTheOthers(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 4)
	put := &pb.PutSetting{Key: "kept", Value: "yes"}
	if err := leaderOf(t, nodes).Apply(t.Context(), &pb.Command{Op: &pb.Command_PutSetting{PutSetting: put}}); err != nil {
		t.Fatal(err)
	}
	founder := nodes[0]
	waitFor(t, "the founder to know others", func() string {
		if len(founder.joiner.peers.addresses()) == 0 {
			return "not yet"
		}
		return ""
	})
	founder.kill()
	waitFor(t, "the founder to be replaced as a voter", func() string {
		if contains(leaderOf(t, nodes[1:]).seats.configuredVoters(), founder.cfg.NodeID) {
			return "it is still one"
		}
		return ""
	})
	for _, lost := range []string{"cluster-id", "raft.db"} {
		if err := os.Remove(filepath.Join(founder.cfg.DataDir, lost)); err != nil {
			t.Fatal(err)
		}
	}
	nodes[0] = start(t, founder.cfg)
	waitSettled(t, nodes)
	if leaderOf(t, nodes).fsm.Setting("kept") != "yes" {
		t.Error("the cluster lost its metadata")
	}
}

// Hosts are often added together, each with the addresses of all.
func TestNewNodesThatFindEachOtherFirstJoinTheCluster(t *testing.T) {
	t.Parallel()
	cfgs := []Config{config(t, "n0"), config(t, "n1"), config(t, "n2")}
	var nodes []*testNode
	for i := range cfgs[1:] {
		for _, other := range cfgs {
			cfgs[i+1].Join = append(cfgs[i+1].Join, gossipAddr(other))
		}
		nodes = append(nodes, start(t, cfgs[i+1]))
	}
	waitFor(t, "the new nodes to find each other", func() string {
		for _, n := range nodes {
			if n.roster.isAlone() {
				return n.cfg.NodeName + " is alone"
			}
		}
		return ""
	})
	waitSettled(t, append(nodes, start(t, cfgs[0])))
}

func TestOrderlyLeaveHandsLeadershipAndVoteOverAtOnce(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 4)
	old := leaderOf(t, nodes)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	began := time.Now()
	if err := leave(ctx, old); err != nil {
		t.Fatal(err)
	}
	t.Logf("left in %s", time.Since(began))
	rest := without(nodes, old)
	now := leaderOf(t, rest)
	waitFor(t, "the node to be left and without a vote", func() string {
		for _, m := range now.Members() {
			if m.NodeID == old.cfg.NodeID && m.State != stateLeft {
				return m.State
			}
		}
		if contains(now.seats.configuredVoters(), old.cfg.NodeID) {
			return "it is still a voter"
		}
		return ""
	})
}

// While the disk hangs, Raft's loop is blocked and still reports that this node leads.
func TestLeaderStepsDownWhenItHearsOfALaterTerm(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 3)
	leader := leaderOf(t, nodes)
	other := without(nodes, leader)[0]
	before := leader.Leadership()
	leader.SetLeaderHint(other.cfg.NodeID, other.cfg.rpcAddr(), before.Term)
	if l := leader.Leadership(); !l.Self {
		t.Fatalf("a hint of the same term changed %+v into %+v", before, l)
	}
	leader.SetLeaderHint(other.cfg.NodeID, other.cfg.rpcAddr(), before.Term+1)
	if l := leader.Leadership(); l.Self {
		t.Fatalf("still %+v", l)
	}
}

// A cluster of two nodes has one voter. When that leaves, the other one must become the voter.
func TestOnlyVoterPromotesAnotherBeforeItLeaves(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 2)
	old := leaderOf(t, nodes)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := leave(ctx, old); err != nil {
		t.Fatal(err)
	}
	old.kill()
	now := leaderOf(t, without(nodes, old))
	waitFor(t, "the remaining node to be the only voter", func() string {
		if ids := now.seats.configuredVoters(); len(ids) != 1 || ids[0] != now.cfg.NodeID {
			return fmt.Sprint(ids)
		}
		return ""
	})
}
