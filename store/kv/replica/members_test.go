package replica

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestMembersFollowTheWantedGroup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	kv := anywhere{c, "kv", capability.DefaultQuota}
	c.follow(c.group(1, "n0", c.node("n0")))
	c.settled(c.node("n0"))
	put(t, kv, "k0", "one")
	for i := range trailingLogs + 100 { // so that later members need a snapshot
		if i%50 == 0 {
			put(t, kv, "k0", "one")
		}
		c.leader().Current().Raft.Apply((&command{Op: opSet, Provider: "kv", Bucket: "b", Key: "fill"}).encode(), 0)
	}
	put(t, kv, "k1", "two")
	c.compact(c.leader())
	for _, id := range []string{"n1", "n2", "n3"} {
		c.start(id, t.TempDir())
	}
	n0, n1, n2, n3 := c.node("n0"), c.node("n1"), c.node("n2"), c.node("n3")
	c.follow(c.group(1, "n0", n0, n1, n2))
	c.settled(n0, n1, n2)
	if n3.Current() != nil {
		t.Error("a node outside of the group has a log")
	}
	put(t, kv, "k2", "three")

	dead := c.follower()
	left := c.kill(dead)
	var wanted []*node
	for _, n := range []*node{n0, n1, n2, n3} {
		if n != dead {
			wanted = append(wanted, n)
		}
	}
	c.follow(c.group(1, "n0", wanted...))
	c.settled(wanted...)
	put(t, kv, "k3", "four")

	// The dead node returns while it isn't wanted. Then it replaces the leader.
	back := c.start(dead.id, left)
	leader := c.leader()
	c.follow(c.group(1, "n0", wanted...))
	wanted = append(wanted, back)
	var next []*node
	for _, n := range wanted {
		if n != leader {
			next = append(next, n)
		}
	}
	c.follow(c.group(1, "n0", next...))
	c.settled(next...)
	put(t, kv, "k4", "five")

	// Down to one.
	c.follow(c.group(1, "n0", back))
	waitFor(t, "one voter", func() string {
		if voters := votersOf(back.Current().Raft); c.leads() != back || len(voters) != 1 {
			return fmt.Sprint(voters)
		}
		return ""
	})
	for n, value := range []string{"one", "two", "three", "four", "five"} {
		wantValue(t, kv, fmt.Sprint("k", n), value)
	}
}

// Raft kept the newest old entries beside a snapshot that it received. The next start took the gap
// behind them for damage.
func TestReplicaRestartsAfterItReceivedASnapshot(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	kv := anywhere{c, "kv", capability.DefaultQuota}
	late := c.follower()
	left := c.kill(late)
	for range trailingLogs + 100 {
		c.leader().Current().Raft.Apply((&command{Op: opSet, Provider: "kv", Bucket: "b", Key: "fill"}).encode(), 0)
	}
	put(t, kv, "k", "one")
	c.compact(c.leader())
	for range 2 {
		late = c.start(late.id, left)
		put(t, kv, "k", "two")
		waitFor(t, "it to catch up", func() string {
			if s := late.Current(); s == nil || s.Raft.LastIndex() < c.leader().Current().Raft.LastIndex() {
				return "it lags behind"
			}
			return ""
		})
		left = c.kill(late)
	}
}

// One survivor founds the group again and keeps its data. Then the lost nodes return. They are a
// majority of the old group, but do no harm.
func TestNewFoundingKeepsTheSurvivorsData(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	put(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "kept")
	survivor := c.follower()
	waitFor(t, "the survivor to have it", func() string {
		if survivor.Current().Raft.AppliedIndex() < c.leader().Current().Raft.CommitIndex() {
			return "it lags behind"
		}
		return ""
	})
	lost := map[string]string{}
	for _, n := range c.all() {
		if n != survivor {
			lost[n.id] = c.kill(n)
		}
	}
	survivor.Follow(c.group(2, survivor.id, survivor))
	c.settled(survivor)
	wantValue(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "kept")
	put(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "newer")

	old := &cluster{t: t, where: c.where} // they see only each other
	for id, dir := range lost {
		old.start(id, dir)
	}
	waitFor(t, "the old group to have a leader", func() string {
		if old.leads() == nil {
			return "none"
		}
		return ""
	})
	put(t, anywhere{old, "kv", capability.DefaultQuota}, "k", "of the old group")
	wantValue(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "newer")
	if got := votersOf(survivor.Current().Raft); len(got) != 1 {
		t.Errorf("the voters are %v", got)
	}

	c.mu.Lock()
	c.nodes = append(c.nodes, old.all()...)
	c.mu.Unlock()
	c.follow(c.group(2, survivor.id, c.all()...))
	c.settled(c.all()...)
	wantValue(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "newer")
	// All of that survives a restart.
	left := c.kill(survivor)
	c.start(survivor.id, left)
	c.settled(c.all()...)
	wantValue(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "newer")
}

// A node that founded the group and lost its disk is still announced as the founder. It must not
// found a second group.
func TestFounderWithoutItsDiskDoesNotFoundAgain(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	put(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "kept")
	c.kill(c.node("n0"))
	put(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "newer")
	again := c.start("n0", t.TempDir())
	again.Follow(c.group(1, "n0", c.all()...))
	waitFor(t, "it to catch up", func() string {
		s := again.Current()
		if s == nil {
			return "no seat"
		}
		if s.Raft.AppliedIndex() < c.leader().Current().Raft.CommitIndex() {
			return "it lags behind"
		}
		return ""
	})
	wantValue(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "newer")
}

func TestMarkCorrectsTheFileThatNamesTheFounding(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"", `{"generation":9,"founder":"n0","dir":"group-1-n0"}`, `{"generation":1,"fo`} {
		c := founded(t, 1)
		put(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "kept")
		n := c.node("n0")
		c.kill(n)
		if err := os.WriteFile(filepath.Join(n.dir, "group.json"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		n = c.start("n0", n.dir)
		n.Follow(c.group(1, "n0", n))
		wantValue(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "kept")
		if generation := n.Copy().GetGeneration(); generation != 1 {
			t.Errorf("with %q, the node is in generation %d", content, generation)
		}
	}
}

// Damage to this file stayed until the next start. If the mark was damaged by then, the node didn't
// join the group again.
func TestVerifyMendsTheFileThatNamesTheFounding(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).node("n0")
	path := filepath.Join(n.dir, "group.json")
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, 10); err != nil {
		t.Fatal(err)
	}
	if found, err := n.Verify(t.Context(), damage.Now); err != nil || len(found) != 1 || found[0].State != damage.Healed {
		t.Errorf("Verify returned %v, %v; want one part that is healed", found, err)
	}
	if content, err := os.ReadFile(path); err != nil || string(content) != string(good) {
		t.Errorf("the file has %q (%v), want %q", content, err, good)
	}
}

func TestInterruptedFoundingIsCompleted(t *testing.T) {
	t.Parallel()
	for _, bootstrapped := range []bool{false, true} {
		c := &cluster{t: t, where: &directory{addrs: map[string]string{}}}
		dir := t.TempDir()
		if bootstrapped {
			n := c.start("n0", dir)
			n.Follow(c.group(1, "n0", n))
			c.settled(n)
			put(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "kept")
			dir = c.kill(n)
		}
		place := filepath.Join(dir, "group.json")
		if err := os.WriteFile(place, []byte(`{"generation":1,"founder":"n0","dir":"group-1-n0","founding":true}`), 0o600); err != nil {
			t.Fatal(err)
		}
		n := c.start("n0", dir)
		c.settled(n)
		if got, err := os.ReadFile(place); err != nil || bytes.Contains(got, []byte("founding")) {
			t.Errorf("the founding is still pending: %s, %v", got, err)
		}
		if bootstrapped {
			wantValue(t, anywhere{c, "kv", capability.DefaultQuota}, "k", "kept")
		}
	}
}

func TestGroupDoesNothingBeforeItIsFounded(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	n := c.node("n0")
	c.follow(nil)
	c.follow(c.group(1, "n9", c.node("n1"))) // without n0
	waitFor(t, "the other to wait to be added", func() string {
		if c.node("n1").Current() == nil {
			return "no seat"
		}
		return ""
	})
	if id, self := n.Leader(); id != "" || self || n.Current() != nil {
		t.Errorf("%q leads", id)
	}
	_, err := n.Store("kv", capability.DefaultQuota).Get(t.Context(), "b", "k")
	if elsewhere, ok := errors.AsType[*NotLeader](err); !ok || elsewhere.NodeID != "" {
		t.Errorf("get: %v", err)
	}
	if err := n.Store("kv", capability.DefaultQuota).Check(t.Context()); err == nil {
		t.Error("Check succeeded")
	}
	if files, err := filepath.Glob(filepath.Join(n.dir, "*")); err != nil || len(files) > 0 {
		t.Errorf("it has written files: %v, %v", files, err)
	}
}

func TestOnlyTheSameFoundingIsAnswered(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	s := c.leader().Current()
	addr := c.where.addr("n0")
	port := c.start("x", t.TempDir()).port
	for _, test := range []struct {
		generation uint64
		founder    string
		ok         bool
	}{{1, "n0", true}, {2, "n0", false}, {1, "n1", false}, {1, "n00", false}, {1, "", false}} {
		founding := raftlink.Founding{Generation: test.generation, Founder: test.founder}
		g := raftlink.NewGate(port.ReplicaStream("x:1"), founding, slog.New(slog.DiscardHandler))
		var a raftlink.Asker
		they, err := a.Ask(g, addr, time.Second)
		if (err == nil) != test.ok || test.ok && they.Term != s.Raft.CurrentTerm() {
			t.Errorf("%+v was answered %+v, %v", founding, they, err)
		}
		a.Close()
		if err := g.Close(); err != nil {
			t.Error(err)
		}
	}
	if s.Raft.State() != raft.Leader {
		t.Error("the leader has stepped down")
	}
}

// While the log was short, a replica that had none of it counted as up to date, and got a vote.
func TestReplicaGetsItsVoteOnlyWithTheData(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	leader := c.leader()
	put(t, anywhere{c, "kv", capability.DefaultQuota}, "key", "the only value")
	c.censored.Store(new("the only value"))
	n1, n2 := c.start("n1", t.TempDir()), c.start("n2", t.TempDir())
	c.follow(c.group(1, "n0", leader, n1, n2))
	r, began := leader.Current().Raft, c.looks.Load()
	waitFor(t, "the leader to look at its new members often", func() string {
		if voters := votersOf(r); len(voters) > 1 {
			t.Fatalf("the voters are %v", voters)
		}
		if members := r.GetConfiguration().Configuration().Servers; len(members) < 3 || c.looks.Load() < began+40 {
			return fmt.Sprintf("its members are %v", members)
		}
		return ""
	})
	c.censored.Store(nil)
	c.settled(leader, n1, n2)
}

func TestLeaderWithANearlyFullDiskHandsOverToOneWithSpace(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	roomy := c.follower()
	for _, n := range c.all() {
		if n != roomy {
			c.cramped.Store(n.id, true)
		}
	}
	waitFor(t, roomy.id+" to lead", func() string {
		if c.leads() != roomy {
			return "it doesn't"
		}
		return ""
	})
	put(t, anywhere{c, "kv", capability.DefaultQuota}, "key", "value")
}

// Such a group had two voters, and stayed down for good.
func TestGroupFoundedWithoutItsThirdVoterSurvivesALostDisk(t *testing.T) {
	t.Parallel()
	for _, lost := range []string{"n0", "n1"} {
		c := newCluster(t, 2)
		kv, wanted := anywhere{c, "kv", capability.DefaultQuota}, c.group(1, "n0", c.all()...)
		wanted.Voters = append(wanted.Voters, &pb.ProviderPlace{NodeId: "absent"})
		c.follow(wanted)
		put(t, kv, "k", "kept")
		c.kill(c.node(lost))
		c.start("absent", t.TempDir()).Follow(wanted)
		wantValue(t, kv, "k", "kept")
		put(t, kv, "k", "newer")
	}
}
