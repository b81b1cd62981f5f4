package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// survivor kills two of three voters and returns the remaining one and the two dead ones.
func survivor(t *testing.T, nodes []*testNode) (*testNode, []*testNode) {
	t.Helper()
	var dead []*testNode
	voters := leaderOf(t, nodes).seats.configuredVoters()
	for _, n := range nodes {
		if contains(voters, n.cfg.NodeID) && len(dead) < 2 {
			n.kill()
			dead = append(dead, n)
		}
	}
	for _, n := range nodes {
		if contains(voters, n.cfg.NodeID) && n != dead[0] && n != dead[1] {
			waitFor(t, "the survivor to have no leader", func() string { return n.Leadership().NodeID })
			return n, dead
		}
	}
	t.Fatal("no voter survived")
	return nil, nil
}

func putNode(t *testing.T, leader *testNode, id string) {
	t.Helper()
	put := &pb.Command{Op: &pb.Command_PutNode{PutNode: &pb.PutNode{Node: &pb.Node{NodeId: id, Name: "name-" + id}}}}
	if err := leader.Apply(t.Context(), put); err != nil {
		t.Fatal(err)
	}
}

func waitLeads(t *testing.T, n *testNode) Leadership {
	t.Helper()
	waitFor(t, n.cfg.NodeName+" to lead", func() string {
		if l := n.Leadership(); !l.Self {
			return fmt.Sprintf("%+v", l)
		}
		return ""
	})
	return n.Leadership()
}

func TestSurvivorFoundsANewQuorumWithItsMetadataAndAHigherTerm(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 4)
	putNode(t, leaderOf(t, nodes), "some")
	id, before := nodes[0].ClusterID(), leaderOf(t, nodes).Leadership().Term
	waitFor(t, "all voters to have the node", func() string {
		for _, n := range nodes {
			if _, ok := n.fsm.Node("some"); !ok && contains(leaderOf(t, nodes).seats.configuredVoters(), n.cfg.NodeID) {
				return n.cfg.NodeName + " has not"
			}
		}
		return ""
	})
	left, dead := survivor(t, nodes)
	if err := left.FoundQuorum([]string{dead[0].cfg.NodeID, "some", "unknown"}, noSettings); err != nil {
		t.Fatal(err)
	}
	now := waitLeads(t, left)
	if now.Term <= before || now.Term < termsPerQuorum {
		t.Fatalf("it leads in term %d, after %d", now.Term, before)
	}
	n, ok := left.fsm.Node("some")
	if !ok || !n.GetGivenUp() || left.ClusterID() != id || left.fsm.ClusterID() != id {
		t.Fatalf("node %v of cluster %s, want %s", n, left.fsm.ClusterID(), id)
	}
	putNode(t, left, "later")
	rest := without(without(nodes, dead[0]), dead[1])
	for _, n := range rest {
		waitFor(t, n.cfg.NodeName+" to follow", func() string {
			if l := n.Leadership(); l.NodeID != left.cfg.NodeID || n.Quorum() != left.Quorum() {
				return fmt.Sprintf("%+v in %+v", l, n.Quorum())
			}
			return ""
		})
	}
	third := start(t, config(t, "n9", gossipAddr(left.cfg)))
	waitSettled(t, append(rest, third))
	waitFor(t, "a new voter to have the metadata", func() string {
		if _, ok := third.fsm.Node("later"); !ok {
			return fmt.Sprint(third.fsm.Nodes())
		}
		return ""
	})
}

// Two of three old voters are a majority of the old quorum.
func TestOldVotersThatReturnTogetherFollowTheNewQuorum(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 3)
	left, dead := survivor(t, nodes)
	if err := left.FoundQuorum(nil, noSettings); err != nil {
		t.Fatal(err)
	}
	term := waitLeads(t, left).Term
	var back []*testNode
	for _, n := range dead {
		cfg := again(t, n.cfg)
		cfg.Join = []string{gossipAddr(left.cfg)}
		back = append(back, start(t, cfg))
	}
	waitSettled(t, append(back, left))
	for _, n := range back {
		if n.Quorum() != left.Quorum() {
			t.Errorf("%s belongs to quorum %+v", n.cfg.NodeName, n.Quorum())
		}
	}
	if now := left.Leadership(); !now.Self || now.Term != term {
		t.Fatalf("the leader was disturbed: %+v, it led in term %d", now, term)
	}
}

// The old voters may find each other first, and elect a leader before they hear of the new quorum.
func TestOldQuorumWithALeaderYieldsToTheNewOne(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 3)
	left, dead := survivor(t, nodes)
	if err := left.FoundQuorum(nil, noSettings); err != nil {
		t.Fatal(err)
	}
	term := waitLeads(t, left).Term
	forget(t, dead)
	first := again(t, dead[0].cfg)
	second := again(t, dead[1].cfg)
	first.Join, second.Join = nil, []string{gossipAddr(first)}
	back := []*testNode{start(t, first), start(t, second)}
	old := leaderOf(t, back)
	putNode(t, old, "of the old quorum")
	if _, err := left.gossip.list.Join([]string{gossipAddr(first)}); err != nil {
		t.Fatal(err)
	}
	waitSettled(t, append(back, left))
	for _, n := range append(back, left) {
		waitFor(t, "the old quorum's write to be gone", func() string {
			if _, ok := n.fsm.Node("of the old quorum"); ok || n.Quorum() != left.Quorum() {
				return fmt.Sprintf("%s: %+v, %v", n.cfg.NodeName, n.Quorum(), n.fsm.Nodes())
			}
			return ""
		})
	}
	if now := left.Leadership(); !now.Self || now.Term != term {
		t.Fatalf("the leader was disturbed: %+v, it led in term %d", now, term)
	}
}

// forget deletes the known peers of nodes, so that they dial nobody.
func forget(t *testing.T, nodes []*testNode) {
	t.Helper()
	for _, n := range nodes {
		if err := os.Remove(filepath.Join(n.cfg.DataDir, "peers.json")); err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
	}
}

func TestNodeWithoutMetadataKeepsTheClusterIDInANewQuorum(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 3)
	nodes = append(nodes, start(t, config(t, "n3", gossipAddr(nodes[0].cfg)))) // too late to be a standby
	waitSettled(t, nodes)
	voters := leaderOf(t, nodes).seats.configuredVoters()
	id := nodes[0].ClusterID()
	var agent *testNode
	for _, n := range nodes {
		if contains(voters, n.cfg.NodeID) {
			n.kill()
		} else {
			agent = n
		}
	}
	if err := agent.FoundQuorum(nil, noSettings); err != nil {
		t.Fatal(err)
	}
	waitLeads(t, agent)
	if agent.fsm.ClusterID() != id {
		t.Fatalf("it leads cluster %q, want %s", agent.fsm.ClusterID(), id)
	}
}

func TestFoundingCanBeRepeatedAfterACrash(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 3)
	putNode(t, leaderOf(t, nodes), "some")
	for _, n := range nodes {
		waitFor(t, "all voters to have the node", func() string {
			if _, ok := n.fsm.Node("some"); !ok {
				return n.cfg.NodeName + " has not"
			}
			return ""
		})
	}
	left, _ := survivor(t, nodes)
	// What a crash before the last step leaves: a damaged directory that nothing refers to.
	half := Quorum{Generation: 1, Founder: left.cfg.NodeID}.dir(left.cfg.DataDir)
	if err := os.MkdirAll(half, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(half, "raft.db"), []byte("torn"), 0o600); err != nil {
		t.Fatal(err)
	}
	left.kill()
	back := start(t, again(t, left.cfg))
	if back.Quorum() != (Quorum{}) {
		t.Fatalf("it belongs to quorum %+v", back.Quorum())
	}
	if err := back.FoundQuorum(nil, noSettings); err != nil {
		t.Fatal(err)
	}
	waitLeads(t, back)
	back.kill()
	later := start(t, again(t, back.cfg))
	waitLeads(t, later)
	if _, ok := later.fsm.Node("some"); !ok || later.Quorum().Generation != 1 {
		t.Fatalf("after a restart it belongs to quorum %+v and has %v", later.Quorum(), later.fsm.Nodes())
	}
}

func TestFailedFoundingChangesNothing(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 3)
	left, _ := survivor(t, nodes)
	// This directory prevents the node from writing quorum.json.
	if err := os.MkdirAll(filepath.Join(left.cfg.DataDir, "quorum.json", "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := left.FoundQuorum(nil, noSettings); err == nil {
		t.Fatal("FoundQuorum succeeded")
	}
	if len(left.seats.configuredVoters()) != 3 || left.Quorum() != (Quorum{}) || left.seats.current().shut() {
		t.Fatalf("it has voters %v of quorum %+v", left.seats.configuredVoters(), left.Quorum())
	}
	if err := os.RemoveAll(filepath.Join(left.cfg.DataDir, "quorum.json")); err != nil {
		t.Fatal(err)
	}
	if err := left.FoundQuorum(nil, noSettings); err != nil {
		t.Fatal(err)
	}
	waitLeads(t, left)
}

func TestQuorumWithALeaderIsNotReplaced(t *testing.T) {
	t.Parallel()
	n := idleLeader(t)
	must(t, n.founder.nameCluster(t.Context())) // a founding also fails without the cluster's id
	if err := n.FoundQuorum(nil, noSettings); err == nil {
		t.Fatal("FoundQuorum succeeded")
	}
	waitLeads(t, n)
}

func TestQuorumsAreTotallyOrdered(t *testing.T) {
	ordered := []Quorum{{}, {1, "b"}, {1, "a"}, {2, "c"}, {2, "b"}}
	for i, older := range ordered {
		for j, newer := range ordered {
			if got := newer.newerThan(older); got != (j > i) {
				t.Errorf("%+v newer than %+v: %t", newer, older, got)
			}
		}
	}
}

func TestDamagedQuorumFileIsRejected(t *testing.T) {
	for _, raw := range []string{"", "{", `{"generation":1}`, `{"founder":"x"}`, `{"generation":1,"founder":"../../etc"}`} {
		dir := t.TempDir()
		if err := os.WriteFile(quorumPath(dir), []byte(raw), 0o600); err != nil {
			t.Fatal(err)
		}
		if q, err := readQuorum(dir); err == nil {
			t.Errorf("%q was read as %+v", raw, q)
		}
	}
}

// Nobody can confirm a quorum while its founder is down, but a later one must still replace it.
func TestQuorumFoundedAfterADeadFounderReplacesItsQuorum(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 4)
	first, dead := survivor(t, nodes)
	if err := first.FoundQuorum(nil, noSettings); err != nil {
		t.Fatal(err)
	}
	second := without(without(without(nodes, dead[0]), dead[1]), first)[0]
	waitFor(t, "the other survivor to hear of the quorum", func() string {
		if q := quorumOf(second.roster.get(first.cfg.NodeID).meta); q != first.Quorum() {
			return fmt.Sprintf("it knows %+v", q)
		}
		return ""
	})
	first.kill()
	waitFor(t, "the other survivor to have no leader", func() string { return second.Leadership().NodeID })
	if err := second.FoundQuorum(nil, noSettings); err != nil {
		t.Fatal(err)
	}
	waitLeads(t, second)
	cfg := again(t, first.cfg)
	cfg.Join = []string{gossipAddr(second.cfg)}
	back := start(t, cfg)
	waitFor(t, "the first founder to follow the second", func() string {
		if q := back.Quorum(); q != second.Quorum() || q.Founder != second.cfg.NodeID {
			return fmt.Sprintf("it belongs to %+v, the second to %+v", q, second.Quorum())
		}
		return ""
	})
	waitSettled(t, []*testNode{second, back})
}

func TestLeaderConfirmsTheQuorumOfADeadFounder(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 5)
	founder, dead := survivor(t, nodes)
	if err := founder.FoundQuorum(nil, noSettings); err != nil {
		t.Fatal(err)
	}
	rest := without(without(nodes, dead[0]), dead[1])
	waitSettled(t, rest)
	quorum := founder.Quorum()
	founder.kill()
	rest = without(rest, founder)
	cfg := again(t, dead[0].cfg)
	cfg.Join = []string{gossipAddr(rest[0].cfg)}
	rest = append(rest, start(t, cfg))
	for _, n := range rest {
		waitFor(t, n.cfg.NodeName+" to belong to the quorum", func() string {
			if q := n.Quorum(); q != quorum {
				return fmt.Sprintf("%+v", q)
			}
			return ""
		})
	}
	waitSettled(t, rest)
}

func TestQuorumIsFoundedOnlyWithAllItsSettings(t *testing.T) {
	t.Parallel()
	n := idle(t, "n0")
	n.id.learn(idOf("cluster"))
	err := n.FoundQuorum(nil, func(Quorum) map[string]string { return map[string]string{"": "without a key"} })
	if err == nil || n.Quorum() != (Quorum{}) {
		t.Errorf("got quorum %+v, %v", n.Quorum(), err)
	}
	must(t, n.FoundQuorum([]string{"unknown"}, noSettings))
}

func TestNodeSetsItsLogAsideOnlyForANewerQuorum(t *testing.T) {
	t.Parallel()
	n := idleLeader(t)
	must(t, n.seats.follow(Quorum{}))
	if !n.Leadership().Self {
		t.Error("the node has left its seat for the same quorum")
	}
	must(t, n.seats.follow(Quorum{1, idOf("founder")}))
	if _, err := os.Stat(filepath.Join(n.cfg.DataDir, logFile)); err != nil || n.RaftState().LastIndex != 0 {
		t.Errorf("the old log gives %v, and the new quorum has %+v", err, n.RaftState())
	}
}
