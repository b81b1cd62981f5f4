//go:build all && linux

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	// forgotten is how long the partition lasts after each side has declared the other dead.
	// memberlist gossips to dead nodes for another 30 s (GossipToTheDeadTime). After that, only our
	// own reconnecting can reunite the cluster.
	forgotten = 32 * time.Second
	// lookEvery is how often the test checks the partition. More often would slow down parallel
	// tests.
	lookEvery = 4 * time.Second
	// tick is how often guests print, so that their output shows whether they were interrupted.
	tick = 500 * time.Millisecond
)

// Once, the majority had no leader until the partition ended: see minorityThatLeads.
//
//test:long
//test:nightly
func TestClusterReunitesAfterALongPartition(t *testing.T) {
	t.Parallel()
	network, err := rig.NewNetwork(t, 5)
	if err != nil {
		t.Skip(err)
	}
	c := product.FormOn(t, network.Hosts())
	waitVoters(t, c, 3)
	for _, n := range c.Nodes() {
		mustRunOn(t, c.Any(), n)
	}
	c.Any().Run("--name", "steady", "--count", "10", actor(t), "--", "tick", fmt.Sprint(tick.Milliseconds()))
	before := c.Any().Status()
	few, many := minorityThatLeads(t, c)
	t.Logf("%s leads; the minority is %s", before.Leader.Name, names(few))
	instances := map[string]rig.Instance{}
	for _, i := range c.Any().PS() {
		instances[i.InstanceID] = i
	}

	cut := time.Now()
	network.Cut(few, many)
	elected := rig.Wait(t, "the majority to have a leader", 30*time.Second, func() error {
		for _, n := range many {
			status, err := n.TryStatus()
			if err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			if slices.Contains(few, c.Get(status.Leader.Name)) || status.Recovering {
				return fmt.Errorf("%s reports leader %s, recovering %t", n.Name, status.Leader.Name, status.Recovering)
			}
		}
		return nil
	})
	dead := elected + rig.Wait(t, "each side to declare the other dead", time.Minute, func() error {
		return eachSeesDead(few, many)
	})
	stayed := map[string]rig.Instance{}
	rig.Wait(t, "the instances of the minority to run on the majority", 30*time.Second, func() error {
		listed, err := many[0].TryPS("-a")
		if err != nil {
			return err
		}
		return takenOver(listed, instances, few, stayed)
	})
	instances = byID(many[0].PS("-a"))
	for _, n := range many {
		for _, i := range n.Run("--name", "meanwhile-"+n.Name, "--timeout", "20s", actor(t), "--", "forever") {
			if slices.Contains(few, c.Get(i.NodeName)) {
				t.Errorf("an instance started through %s is listed on %s, which is unreachable", n.Name, i.NodeName)
			}
			instances[i.InstanceID] = i
		}
	}
	for _, n := range few {
		if r := n.CLI("ps"); r.Code != 0 || !strings.Contains(r.Stderr, "there has been no leader for ") {
			t.Errorf("ps through isolated %s: exit code %d, %s%s", n.Name, r.Code, r.Stdout, r.Stderr)
		}
		reportsNoLeader(t, n, "run", "--name", "refused", actor(t), "--", "forever")
	}
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	for time.Since(cut) < dead+forgotten {
		<-look.C
		if err := eachSeesDead(few, many); err != nil {
			t.Fatalf("%s into the partition: %v", time.Since(cut).Round(time.Millisecond), err)
		}
	}

	network.Heal()
	split := time.Since(cut)
	var after rig.Status
	healed := rig.Wait(t, "a single healthy cluster", 90*time.Second, func() error {
		var err error
		after, err = oneCluster(c)
		return err
	})
	t.Logf("majority had a leader after %s, each side declared the other dead after %s; healed after %s, reunited %s later",
		elected.Round(time.Millisecond), dead.Round(time.Millisecond), split.Round(time.Millisecond),
		healed.Round(time.Millisecond))
	if after.ClusterID != before.ClusterID || after.Term <= before.Term {
		t.Errorf("cluster %s in term %d became cluster %s in term %d, want the same id and a higher term",
			before.ClusterID, before.Term, after.ClusterID, after.Term)
	}
	waitVoters(t, c, 3)

	for _, n := range c.Nodes() {
		rig.Wait(t, n.Name+" to list the instances of both sides", 20*time.Second, func() error {
			listed, err := n.TryPS("-a")
			if err != nil {
				return err
			}
			return sameInstances(listed, instances)
		})
	}
	// Each node fetches logs directly from the instance's node, so this also tests their
	// connections.
	for _, n := range c.Nodes() {
		for id, i := range stayed {
			if i.Name == "steady" {
				tickedAllTheWhile(t, n, id, cut, cut.Add(split))
			}
		}
	}
	for _, n := range few {
		mustRunOn(t, n, many[0])
		mustRunOn(t, many[0], n)
	}
	if running := c.Running(); len(running) != 5 {
		t.Errorf("only %s are running", names(running))
	}
}

// minorityThatLeads splits the nodes into a minority, the leader and one non-voter, and the
// majority.
func minorityThatLeads(t *testing.T, c *rig.Cluster) (few, many []*rig.Node) {
	t.Helper()
	var next rig.Member
	for _, m := range c.Any().Members() {
		if m.Role == "agent" {
			next = m
		}
	}
	leader := c.Leader()
	for _, n := range c.Nodes() {
		if n == leader || n.Name == next.Name {
			few = append(few, n)
		} else {
			many = append(many, n)
		}
	}
	if len(few) != 2 || len(many) != 3 {
		t.Fatalf("split into %s and %s", names(few), names(many))
	}
	return few, many
}

// eachSeesDead returns nil if each node lists its own group as alive and the other group as dead.
func eachSeesDead(group, other []*rig.Node) error {
	for _, side := range [][2][]*rig.Node{{group, other}, {other, group}} {
		for _, n := range side[0] {
			members, err := n.TryMembers()
			if err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			for i, state := range []string{"alive", "dead"} {
				for _, m := range side[i] {
					if got := members[m.Name].State; got != state {
						return fmt.Errorf("%s lists %s as %q, want %s", n.Name, m.Name, got, state)
					}
				}
			}
		}
	}
	return nil
}

// reportsNoLeader checks that a command through a node without a leader fails with NO_LEADER in
// time.
func reportsNoLeader(t *testing.T, n *rig.Node, command string, args ...string) {
	t.Helper()
	const timeout, slack = 3 * time.Second, 5 * time.Second // slack is for a busy machine
	began := time.Now()
	r := n.CLI(slices.Concat([]string{command, "--timeout", timeout.String()}, args)...)
	if e := r.Reported(); r.Code != 1 || e == nil || e.Code != "NO_LEADER" {
		t.Errorf("%s through isolated %s: exit code %d, %s%s", command, n.Name, r.Code, r.Stdout, r.Stderr)
	}
	if took := time.Since(began); took > timeout+slack {
		t.Errorf("%s through %s with a timeout of %s took %s", command, n.Name, timeout, took)
	}
}

// waitOneCluster waits until all nodes are alive and agree on a leader.
func waitOneCluster(t *testing.T, c *rig.Cluster) {
	t.Helper()
	rig.Wait(t, "a single healthy cluster", time.Minute, func() error {
		_, err := oneCluster(c)
		return err
	})
}

// oneCluster returns the status if all nodes are alive and agree on a leader, and an error
// otherwise.
func oneCluster(c *rig.Cluster) (rig.Status, error) {
	var agreed rig.Status
	for _, n := range c.Nodes() {
		members, err := n.TryMembers()
		if err != nil {
			return agreed, fmt.Errorf("%s: %w", n.Name, err)
		}
		var leaders []string
		for _, m := range members {
			if m.State != "alive" {
				return agreed, fmt.Errorf("%s lists %s as %s", n.Name, m.Name, m.State)
			}
			if m.Role == "leader" {
				leaders = append(leaders, m.Name)
			}
		}
		status, err := n.TryStatus()
		switch {
		case err != nil:
			return agreed, fmt.Errorf("%s: %w", n.Name, err)
		case len(members) != len(c.Nodes()):
			return agreed, fmt.Errorf("%s lists %d members", n.Name, len(members))
		case len(leaders) != 1 || leaders[0] != status.Leader.Name:
			return agreed, fmt.Errorf("%s lists the leaders %v, but reports %s", n.Name, leaders, status.Leader.Name)
		case status.Recovering || len(status.MissingNodes) > 0:
			return agreed, fmt.Errorf("%s reports recovering %t, missing nodes %v", n.Name, status.Recovering,
				status.MissingNodes)
		case agreed.Term != 0 && (status.Term != agreed.Term || status.Leader != agreed.Leader):
			return agreed, fmt.Errorf("%s reports term %d and leader %s, another node %d and %s",
				n.Name, status.Term, status.Leader.Name, agreed.Term, agreed.Leader.Name)
		}
		agreed = status
	}
	return agreed, nil
}

// takenOver returns an error until the instances of the minority run on the majority, in the next
// generation. It adds the others to stayed, and returns an error if one of them changed.
func takenOver(listed []rig.Instance, before map[string]rig.Instance, few []*rig.Node, stayed map[string]rig.Instance) error {
	cutOff := func(node string) bool {
		return slices.ContainsFunc(few, func(n *rig.Node) bool { return n.Name == node })
	}
	for _, i := range listed {
		was := before[i.InstanceID]
		switch moved := cutOff(was.NodeName); {
		case i.Status != "running" || cutOff(i.NodeName):
			return fmt.Errorf("%s is %s on %q: %s", i.InstanceID, i.Status, i.NodeName, i.LastError)
		case moved && i.Generation != was.Generation+1, !moved && i.Generation != was.Generation:
			return fmt.Errorf("%s was in generation %d on %s and is in %d on %s", i.InstanceID, was.Generation,
				was.NodeName, i.Generation, i.NodeName)
		case !moved:
			stayed[i.InstanceID] = i
		}
	}
	return rig.Want("the number listed", len(listed), len(before))
}

// sameInstances returns an error unless exactly the started instances are listed, unchanged since
// their start.
func sameInstances(listed []rig.Instance, started map[string]rig.Instance) error {
	seen := map[string]bool{}
	for _, i := range listed {
		was, known := started[i.InstanceID]
		switch {
		case !known:
			return fmt.Errorf("unknown instance %s (%s) is %s on %s", i.InstanceID, i.Name, i.Status, i.NodeName)
		case seen[i.InstanceID]:
			return fmt.Errorf("%s is listed twice", i.InstanceID)
		case i.Status != "running" || i.Restarts != 0:
			return fmt.Errorf("%s on %s is %s after %d restarts: %s", i.InstanceID, i.NodeName, i.Status, i.Restarts, i.LastError)
		case i.NodeID != was.NodeID || i.Generation != was.Generation:
			return fmt.Errorf("%s was in generation %d on %s and is in %d on %s", i.InstanceID, was.Generation,
				was.NodeName, i.Generation, i.NodeName)
		case i.StartedAt == nil || was.StartedAt == nil || !i.StartedAt.Equal(*was.StartedAt):
			return fmt.Errorf("the start time of %s on %s changed from %v to %v", i.InstanceID, i.NodeName,
				was.StartedAt, i.StartedAt)
		}
		seen[i.InstanceID] = true
	}
	return rig.Want("the number listed", len(seen), len(started))
}

// tickedAllTheWhile checks that an instance printed continuously between from and to.
func tickedAllTheWhile(t *testing.T, via *rig.Node, id string, from, to time.Time) {
	t.Helper()
	count, printed := 0, 0
	for _, entry := range via.Logs(id) {
		count++
		if want := fmt.Sprintf("tick %d", count); strings.TrimSpace(entry.Line) != want {
			t.Errorf("through %s, line %d of %s is %q, want %q", via.Name, count, id, entry.Line, want)
			return
		}
		if entry.Time.After(from) && entry.Time.Before(to) {
			printed++
		}
	}
	// Half as many as expected are enough, because ticks are late on a busy machine.
	if want := int(to.Sub(from) / tick / 2); printed < want {
		t.Errorf("through %s, %s printed %d lines in %s, want at least %d", via.Name, id, printed, to.Sub(from), want)
	}
}

func names(nodes []*rig.Node) []string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name)
	}
	return all
}
