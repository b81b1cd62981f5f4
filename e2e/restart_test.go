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

func TestNodesRestartInTurnWithoutRestartingInstances(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	before := c.Any().Status()
	ids := map[string]bool{}
	for _, i := range c.Any().Run("--count", "6", "--name", "steady", actor(t), "--", "forever") {
		ids[i.InstanceID] = true
	}
	for _, n := range c.Nodes() {
		id := n.Members()[n.Name].NodeID
		if code := n.Leave(40 * time.Second); code != 0 {
			t.Fatalf("%s exited with code %d", n.Name, code)
		}
		waitRunning(t, c.Any(), "steady", 6)
		n.Restart()
		if again := c.WaitFormed(3); again.ClusterID != before.ClusterID {
			t.Fatalf("the cluster id changed from %s to %s", before.ClusterID, again.ClusterID)
		}
		if now := n.Members()[n.Name].NodeID; now != id {
			t.Errorf("the id of %s changed from %s to %s", n.Name, id, now)
		}
	}
	for _, i := range waitRunning(t, c.Any(), "steady", 6) {
		if !ids[i.InstanceID] {
			t.Errorf("unknown instance %s", i.InstanceID)
		}
		if i.Restarts != 0 {
			t.Errorf("%s restarted %d times", i.InstanceID, i.Restarts)
		}
	}
}

func TestNodeReturnsWithANewAddress(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	moved := c.Followers()[0]
	moved.Kill()
	moved.Move(c.Address(99))
	moved.Start("--join", c.Leader().IP)
	back := rig.Wait(t, "all nodes to know the new address", 40*time.Second, func() error {
		for _, n := range c.Nodes() {
			members, err := n.TryMembers()
			if err != nil {
				return err
			}
			if got := members[moved.Name]; got.RPCAddr != moved.RPC() || got.State != "alive" {
				return fmt.Errorf("%s lists it as %s at %s", n.Name, got.State, got.RPCAddr)
			}
		}
		return nil
	})
	t.Logf("back after %s", back.Round(time.Millisecond))
	c.WaitFormed(3)
	mustRunOn(t, c.Any(), moved)
}

func TestWholeClusterReturnsWithNewAddresses(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	before := c.Any().Status()
	for _, n := range c.Nodes() {
		n.Kill()
	}
	for i, n := range c.Nodes() {
		n.Move(c.Address(111 + i))
	}
	for _, n := range c.Nodes() {
		n.Start("--join", c.Address(111))
	}
	after := c.WaitFormed(3)
	if after.ClusterID != before.ClusterID {
		t.Errorf("the cluster id changed from %s to %s", before.ClusterID, after.ClusterID)
	}
	if after.Term <= before.Term {
		t.Errorf("term %d after term %d", after.Term, before.Term)
	}
	for _, n := range c.Nodes() {
		mustRunOn(t, c.Any(), n)
	}
}

// Clouds name hosts after their addresses, and DHCP deals these out anew after a power failure.
//
//test:nightly
func TestNodesKeepTheirIdentityWhenHostsSwapNamesAndAddresses(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	kept := byID(c.Any().Run("--name", "kept", "--count", "6", "--restart", "always", actor(t), "--", "forever"))
	for _, test := range []struct {
		what    string
		restart int // how many nodes
		move    bool
	}{
		{"two of three nodes swap names", 2, false},
		{"two of three nodes swap names and addresses", 2, true},
		{"all nodes swap names and addresses", 3, true},
	} {
		before, ids := c.Any().Members(), map[*rig.Node]string{}
		nodes := c.Nodes()[:test.restart]
		for _, n := range nodes {
			ids[n] = before[n.Name].NodeID
			n.Kill()
		}
		name, ip := nodes[0].Name, nodes[0].IP
		for i, n := range nodes {
			next, to := name, ip
			if i+1 < len(nodes) {
				next, to = nodes[i+1].Name, nodes[i+1].IP
			}
			n.Name = next
			if test.move {
				n.Move(to)
			}
		}
		for _, n := range nodes {
			n.Start("--join", strings.Join([]string{c.Address(11), c.Address(12), c.Address(13)}, ","))
		}
		took := rig.Wait(t, test.what+": all nodes to have their new names", 40*time.Second, func() error {
			for _, asked := range c.Nodes() {
				members, err := asked.TryMembers()
				if err != nil {
					return err
				}
				for _, n := range c.Nodes() {
					m := members[n.Name]
					if id := ids[n]; id != "" && m.NodeID != id || m.RPCAddr != n.RPC() || m.State != "alive" {
						return fmt.Errorf("%s lists %+v as %s", asked.Name, m, n.Name)
					}
				}
			}
			return nil
		})
		t.Logf("%s: after %s", test.what, took.Round(time.Millisecond))
		c.WaitFormed(3)
		for id := range byID(waitRunning(t, c.Any(), "kept", 6)) {
			if _, ok := kept[id]; !ok {
				t.Errorf("%s: instance %s is new", test.what, id)
			}
		}
	}
}

// The others still see the old nodes, which were alive a moment ago.
func TestNamesOfDeadNodesAreFreeWithinSeconds(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 4, "--voters", "1")
	renamed, gone, added := c.Nodes()[2], c.Nodes()[3], c.Node("added")
	renamed.Kill()
	gone.Kill()
	renamed.Name, added.Name, gone.Name = "n4", "n3", "gone"
	renamed.Start("--join", c.Nodes()[0].IP)
	added.Start("--join", c.Nodes()[0].IP)
	c.WaitFormed(4)
	for _, n := range []*rig.Node{renamed, added} {
		if m := c.Nodes()[0].Members()[n.Name]; m.RPCAddr != n.RPC() || !n.Runs() {
			t.Errorf("%s is %+v, want %s", n.Name, m, n.RPC())
		}
		mustRunOn(t, c.Any(), n)
	}
}

// Its own vote would count as that of the node that had the address before.
func TestNodeAtTheAddressOfAnotherVoterDoesNotElectItself(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3, "--log-level", "debug")
	waitVoters(t, c, 3)
	for _, n := range c.Nodes() {
		n.Kill()
	}
	n := c.Nodes()[0]
	before := len(n.Log())
	n.Move(c.Nodes()[1].IP)
	n.Start("--join", c.Address(99))
	rig.Wait(t, "the result of an election", 40*time.Second, func() error {
		switch log := n.Log()[before:]; {
		case strings.Contains(log, "election won"):
			t.Fatal("the node elected itself, without the other two")
		case !strings.Contains(log, "campaign failed"):
			return errors.New("nothing yet")
		}
		return nil
	})
}

// mustRunOn starts instances until one runs on that node.
func mustRunOn(t *testing.T, via, on *rig.Node) {
	t.Helper()
	name := "probe-" + on.Name
	rig.Wait(t, "an instance on "+on.Name, time.Minute, func() error {
		started, err := via.TryRun("--name", name, "--count", "3", actor(t), "--", "forever")
		if err != nil {
			return err
		}
		for _, i := range started {
			if i.NodeName == on.Name && i.Status == "running" {
				return nil
			}
		}
		return fmt.Errorf("none of %d instances runs there", len(started))
	})
}

// waitRunning waits until exactly that many instances of a name are listed, all of them running.
func waitRunning(t *testing.T, via *rig.Node, name string, want int) []rig.Instance {
	t.Helper()
	var listed []rig.Instance
	rig.Wait(t, fmt.Sprintf("%d running instances of %s", want, name), 20*time.Second, func() error {
		var err error
		if listed, err = via.TryPS("--name", name); err != nil {
			return err
		}
		for _, i := range listed {
			if i.Status != "running" {
				return fmt.Errorf("%s is %s on %s: %s", i.InstanceID, i.Status, i.NodeName, i.LastError)
			}
		}
		return rig.Want("the number of instances", len(listed), want)
	})
	return listed
}

// A voter that was replaced while it was down still has the old Raft configuration. It must not
// report to the voters of that configuration only.
func TestReturnedVoterReportsToCurrentVoters(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 5)
	waitVoters(t, c, 3)
	before := c.Any().Status().Voters
	var away *rig.Node
	for _, name := range before {
		if away = c.Get(name); away != c.Leader() {
			break
		}
	}
	away.Kill()
	newest := ""
	rig.Wait(t, "a replacement for the voter", 30*time.Second, func() error {
		status, err := c.Any().TryStatus()
		if err != nil {
			return err
		}
		for _, name := range status.Voters {
			if !slices.Contains(before, name) {
				newest = name
			}
		}
		if newest == "" || slices.Contains(status.Voters, away.Name) {
			return fmt.Errorf("the voters are %v", status.Voters)
		}
		return nil
	})
	away.Restart()
	c.WaitFormed(5)
	if r := c.Any().CLI("operator", "raft", "transfer", "--to", newest); r.Code != 0 {
		t.Fatal(r.Err())
	}
	ids := byID(c.Any().Run("--name", "brief", "--count", "5", "--restart", "never", "--timeout", "20s", actor(t), "--",
		"sleep", "3000"))
	rig.Wait(t, "the leader to list all instances as stopped", 20*time.Second, func() error {
		status, err := c.Any().TryStatus()
		if err != nil {
			return err
		}
		if status.Leader.Name != newest {
			return fmt.Errorf("%s leads, want %s", status.Leader.Name, newest)
		}
		listed, err := c.Any().TryPS("-a", "--name", "brief")
		if err != nil {
			return err
		}
		for id, i := range byID(listed) {
			if i.Status != "stopped" {
				return fmt.Errorf("%s is %s on %s; %s is the returned node", id, i.Status, i.NodeName, away.Name)
			}
		}
		return rig.Want("the number listed", len(listed), len(ids))
	})
}
