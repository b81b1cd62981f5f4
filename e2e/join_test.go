//go:build all

package e2e

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestFiveNodesKeepThreeVotersAndReplaceALostOne(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 5, "--timing-multiplier", "2") // a busy machine must cause no election
	waitVoters(t, c, 3)
	voters := c.Any().Status().Voters
	for _, n := range c.Nodes() {
		members := n.Members()
		roles := map[string]int{}
		for name, m := range members {
			roles[m.Role]++
			if voter := m.Role != "agent"; voter != slices.Contains(voters, name) {
				t.Errorf("%s lists %s as %s, but the voters are %v", n.Name, name, m.Role, voters)
			}
			if node := c.Get(name); m.GossipAddr != node.Gossip() || m.RPCAddr != node.RPC() || m.HTTPAddr != node.IP+":7402" {
				t.Errorf("%s lists %s at %s, %s, %s", n.Name, name, m.GossipAddr, m.RPCAddr, m.HTTPAddr)
			}
		}
		if roles["leader"] != 1 || roles["voter"] != 2 || roles["agent"] != 2 {
			t.Errorf("%s lists the roles %v, want a leader, 2 voters and 2 agents", n.Name, roles)
		}
	}

	leader := c.Leader()
	lost := c.Get(voters[slices.IndexFunc(voters, func(name string) bool { return name != leader.Name })])
	lost.Kill()
	rig.Wait(t, "a replacement for voter "+lost.Name, time.Minute, func() error {
		status, err := leader.TryStatus()
		if err == nil && (len(status.Voters) != 3 || slices.Contains(status.Voters, lost.Name)) {
			err = fmt.Errorf("the voters are %v", status.Voters)
		}
		return err
	})
	if now := c.Leader(); now != leader {
		t.Errorf("after the loss of a follower, %s leads instead of %s", now.Name, leader.Name)
	}

	before := leader.Status()
	lost.Restart()
	c.WaitFormed(5)
	waitVoters(t, c, 3)
	rig.Wait(t, "the event of the return", 10*time.Second, func() error {
		for _, e := range c.Any().Events() {
			if e.Type == "node.joined" && e.Name == lost.Name {
				return nil
			}
		}
		return fmt.Errorf("no node.joined for %s", lost.Name)
	})
	after := leader.Status()
	if after.Term != before.Term || after.Leader.Name != before.Leader.Name {
		t.Errorf("the returned voter caused an election: %d under %s, then %d under %s",
			before.Term, before.Leader.Name, after.Term, after.Leader.Name)
	}
}

func TestNodesStartedWithoutJoinFormSeparateClusters(t *testing.T) {
	t.Parallel()
	c := product.New(t)
	a, b := c.Node("a"), c.Node("b")
	a.Start()
	b.Start()
	c.WaitFormed(1)
	idA, idB := a.Status().ClusterID, b.Status().ClusterID
	if idA == idB || idA == "" {
		t.Fatalf("a and b have the cluster ids %q and %q, want two different ones", idA, idB)
	}

	b.Kill()
	b.Start("--join", a.IP)
	rig.Wait(t, "b to log that a belongs to another cluster", 20*time.Second, func() error {
		if !strings.Contains(b.Log(), "it belongs to another cluster, and clusters can't be merged") {
			return errors.New("nothing yet")
		}
		return nil
	})
	if members := a.Members(); len(members) != 1 {
		t.Errorf("a has the members %v, want only itself", members)
	}
	if id := a.Status().ClusterID; id != idA {
		t.Errorf("the cluster id of a changed from %s to %s", idA, id)
	}
}

func TestUsersLearnThatTwoNodesAreTooFew(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	const want = "only two nodes are alive, so nothing moves if one of them is lost: start a third one"
	for _, command := range []string{"status", "members"} {
		if r := c.Get("n2").CLI(command, "-o", "table"); !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Errorf("%s prints %s%s", command, r.Stdout, r.Stderr)
		}
	}
	rig.Wait(t, "the leader to log it", 20*time.Second, func() error {
		return rig.Want("logged", strings.Contains(c.Leader().Log(), want), true)
	})
	c.Node("n3").Start("--join", c.Get("n1").IP)
	c.WaitFormed(3)
	if r := c.Get("n2").CLI("members", "-o", "table"); strings.Contains(r.Stderr, "two nodes") {
		t.Errorf("with three nodes, members prints %s", r.Stderr)
	}
}

func TestJoinRetriesUntilTheAddressAnswers(t *testing.T) {
	t.Parallel()
	c := product.New(t)
	n1, n2 := c.Node("n1"), c.Node("n2")
	n2.Start("--join", n1.IP)
	rig.Wait(t, "n2 to log its attempts", 20*time.Second, func() error {
		if !strings.Contains(n2.Log(), n1.IP) {
			return fmt.Errorf("the log does not mention %s", n1.IP)
		}
		return nil
	})
	if status, err := n2.TryStatus(); err == nil && status.Leader.Name != "" {
		t.Fatalf("n2 founded its own cluster instead of joining: %+v", status)
	}
	n1.Start()
	c.WaitFormed(2)
}

func TestDuplicateNodeNameIsRejected(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	second := c.Node("second")
	second.Start("--join", c.Get("n1").IP, "--name", "n1")
	if code := second.WaitExit(30 * time.Second); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	for _, want := range []string{`"n1"`, c.Get("n1").IP, "--name"} {
		if log := second.Log(); !strings.Contains(strings.ReplaceAll(log, `\"`, `"`), want) {
			t.Errorf("the log does not mention %s:\n%s", want, log)
		}
	}
	if alive := c.Get("n1").Status().Members.Alive; alive != 1 {
		t.Errorf("%d members are alive, want 1", alive)
	}
}

func TestBootstrapExpectFormsOneCluster(t *testing.T) {
	t.Parallel()
	c := product.New(t, "--bootstrap-expect", "3", "--cluster-name", "paris")
	nodes := []*rig.Node{c.Node("n1"), c.Node("n2"), c.Node("n3")}
	join := fmt.Sprintf("%s,%s,%s", nodes[0].IP, nodes[1].IP, nodes[2].IP)
	nodes[0].Start("--join", join)
	nodes[1].Start("--join", join)
	rig.Wait(t, "n1 and n2 to see each other", 20*time.Second, func() error {
		if !strings.Contains(nodes[0].Log()+nodes[1].Log(), "2 of 3 nodes are here to create a cluster") {
			return errors.New("nothing yet")
		}
		return nil
	})
	if status, err := nodes[0].TryStatus(); err == nil && status.Leader.Name != "" {
		t.Fatalf("two of three expected nodes formed a cluster: %+v", status)
	}
	nodes[2].Start("--join", join)
	first := c.WaitFormed(3)
	waitVoters(t, c, 3)

	// The same command line also works for restarts and additional nodes.
	nodes[1].Kill()
	nodes[1].Restart()
	c.Node("n4").Start("--join", join)
	if again := c.WaitFormed(4); again.ClusterID != first.ClusterID || again.ClusterName != "paris" {
		t.Errorf("the cluster id changed from %s to %s, or the name %q is wrong", first.ClusterID, again.ClusterID,
			again.ClusterName)
	}
}

// waitVoters waits until the cluster has that many voters and all of them are running.
func waitVoters(t *testing.T, c *rig.Cluster, want int) {
	t.Helper()
	rig.Wait(t, fmt.Sprintf("%d voters", want), 20*time.Second, func() error {
		status, err := c.Any().TryStatus()
		if err != nil {
			return err
		}
		if len(status.Voters) != want {
			return fmt.Errorf("the voters are %v", status.Voters)
		}
		for _, name := range status.Voters {
			if !c.Get(name).Runs() {
				return fmt.Errorf("voter %s is not running", name)
			}
		}
		return nil
	})
}
