//go:build all

package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// movedWithin limits how long it takes to relocate the instances of a lost node. Gossip detects the
// loss in 2.4 to 3.4 s, and the leader waits another 2 s.
const movedWithin = 20 * time.Second

func TestInstancesOfALostNodeRunElsewhereExactlyOnce(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	for _, lost := range []*rig.Node{c.Followers()[0], c.Leader()} {
		t.Run("leader="+fmt.Sprint(lost == c.Leader()), func(t *testing.T) { loseAndReturn(t, c, lost) })
	}
}

func loseAndReturn(t *testing.T, c *rig.Cluster, lost *rig.Node) {
	t.Helper()
	for _, i := range c.Any().PS() {
		c.Any().CLI("stop", i.InstanceID)
	}
	kept := byID(c.Any().Run("--name", "kept-"+lost.Name, "--count", "9", "--restart", "always", actor(t), "--", "forever"))
	once := byID(c.Any().Run("--name", "once-"+lost.Name, "--count", "3", "--restart", "never", actor(t), "--", "forever"))
	for _, all := range []map[string]rig.Instance{kept, once, byID(c.Any().PS())} {
		for id, i := range all {
			if i.Status == "running" && i.Durability != "witnessed" {
				t.Errorf("%s on %s has durability %q, want witnessed", id, i.NodeName, i.Durability)
			}
		}
	}
	lost.Kill()
	killed := time.Now()
	asked := c.Any()
	rig.Wait(t, "the instances to run elsewhere", movedWithin, func() error {
		listed, err := asked.TryPS("-a", "--name", "kept-"+lost.Name)
		if err != nil {
			return err
		}
		return movedOrKept(byID(listed), kept, lost.Name)
	})
	t.Logf("relocated %s after the kill", time.Since(killed).Round(10*time.Millisecond))
	for id, i := range once {
		want := "running"
		if i.NodeName == lost.Name {
			want = "lost"
		}
		if now := asked.Inspect(id); now.Status != want || now.Generation != i.Generation && want == "running" {
			t.Errorf("%s, with policy never, was on %s and is %q in generation %d, want %q", id, i.NodeName, now.Status,
				now.Generation, want)
		}
	}
	before := byID(asked.PS("-a"))
	// their records may be gone after the restart
	maps.DeleteFunc(before, func(_ string, i rig.Instance) bool { return i.Status == "stopped" })
	lost.Restart()
	c.WaitFormed(3)
	rig.Hold(t, "no instance changes after the return", 5*time.Second, func() error {
		for _, n := range c.Nodes() {
			listed, err := n.TryPS("-a")
			if err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			now := byID(listed)
			for id, i := range before {
				// After an election, a list may lack lost instances until the leader has recovered.
				if _, ok := now[id]; !ok && i.Status == "lost" {
					now[id] = n.Inspect(id) // which waits for that
				}
			}
			if err := sameFacts(now, before); err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
		}
		return nil
	})
}

// Two of three nodes have one voter. Only that one knows the instance.
func TestInstanceWaitsForANodeDuringARestartOfTheOnlyVoter(t *testing.T) {
	t.Parallel()
	c := product.New(t, "--min-voters", "1")
	c.Node("n1").Start("--label", "on=n1")
	for _, name := range []string{"n2", "n3"} {
		c.Node(name).Start("--join", c.Get("n1").Gossip(), "--label", "on="+name)
	}
	c.WaitFormed(3)
	waitVoters(t, c, 3)
	lost := c.Followers()[0]
	id := c.Any().Run("--name", "waits", "--constraint", "on="+lost.Name, actor(t), "--", "forever")[0].InstanceID
	lost.Kill()
	is := func(status string) func() error {
		return func() error {
			var i rig.Instance
			if err := c.Any().TryJSON(&i, "inspect", id); err != nil {
				return err
			}
			return rig.Want("status", i.Status, status)
		}
	}
	rig.Wait(t, "the loss of "+lost.Name, movedWithin, is("restarting"))
	waitVoters(t, c, 1)
	only := c.Leader()
	only.Kill()
	only.Restart()
	rig.Wait(t, "the instance to be remembered", movedWithin, is("restarting"))
	lost.Restart()
	rig.Wait(t, "the instance to run again", movedWithin, is("running"))
}

// Compiling the module takes longer than the cluster needs to go back to one voter.
//
//test:long
//test:nightly
func TestSlowRelocationIsConfirmed(t *testing.T) {
	t.Parallel()
	c := product.WithoutRace().Form(t, 3)
	waitVoters(t, c, 3)
	file := filepath.Join(t.TempDir(), "large.wasm")
	if err := os.WriteFile(file, guest.Large(1200), 0o600); err != nil {
		t.Fatal(err)
	}
	started := c.Any().Run("--name", "large", "--timeout", "5m", "--http", "/large", file)
	for _, n := range c.Nodes() {
		if n.Name == started[0].NodeName {
			n.Kill()
		}
	}
	rig.Wait(t, "the event about the relocation", 2*time.Minute, func() error {
		for _, e := range c.Any().Events() {
			if e.Type == "instance.relocated" && e.InstanceID == started[0].InstanceID {
				return nil
			}
		}
		return errors.New("no event")
	})
	if failed, err := c.Leader().Metric(`wasmatrix_relocations_total{result="failed"}`); err != nil || failed != 0 {
		t.Errorf("%v relocations count as failed: %v", failed, err)
	}
}

// A frozen node still has its instances when it thaws. Those that were relocated must stop there.
func TestThawedNodeStopsRelocatedInstances(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	frozen := c.Followers()[0]
	kept := byID(c.Any().Run("--name", "kept", "--count", "6", "--restart", "always", actor(t), "--", "forever"))
	frozen.Pause()
	asked := c.Leader()
	rig.Wait(t, "the instances to run elsewhere", 2*movedWithin, func() error {
		listed, err := asked.TryPS("-a", "--name", "kept")
		if err != nil {
			return err
		}
		return movedOrKept(byID(listed), kept, frozen.Name)
	})
	before := byID(asked.PS("-a"))
	frozen.Continue()
	thawed := time.Now()
	rig.Wait(t, "the thawed node to stop its instances", 15*time.Second, func() error {
		running, err := frozen.Metric(`wasmatrix_instances{status="running"}`)
		if err != nil {
			return err
		}
		return rig.Want("running instances on "+frozen.Name, running, 0)
	})
	t.Logf("stopped %s after the thaw", time.Since(thawed).Round(10*time.Millisecond))
	c.WaitFormed(3)
	rig.Hold(t, "no other instance changes", 3*time.Second, func() error {
		listed, err := frozen.TryPS("-a")
		if err != nil {
			return err
		}
		return sameFacts(byID(listed), before)
	})
}

// An acknowledged stop is final, even if the instance is unreachable and the leader changes. The
// next leader may be the node that was frozen. Once, it didn't ask the others, and never learned
// about the stop.
func TestStopOnAnUnreachableNodeAppliesWhenItReturns(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3, "--node-loss-grace", "5m")
	waitVoters(t, c, 3)
	away := c.Followers()[0]
	kept := c.Any().Run("--name", "kept", "--count", "3", "--restart", "always", actor(t), "--", "forever")
	there := slices.IndexFunc(kept, func(i rig.Instance) bool { return i.NodeName == away.Name })
	away.Pause()
	leader := c.Leader()
	rig.Wait(t, "the frozen node to be declared dead", time.Minute, func() error {
		members, err := leader.TryMembers()
		if err != nil {
			return err
		}
		return rig.Want("the state", members[away.Name].State, "dead")
	})
	r := leader.CLI("stop", kept[there].InstanceID)
	if r.Code != 0 || !strings.Contains(r.Stderr, away.Name+" can't be reached") {
		t.Fatalf("exit code %d, stderr %q; want 0 and a warning about %s", r.Code, r.Stderr, away.Name)
	}
	leader.Kill() // the thawed node completes the quorum
	away.Continue()
	rest := slices.DeleteFunc(slices.Clone(c.Followers()), func(n *rig.Node) bool { return n == away })
	rig.Wait(t, "the stop to take effect", 30*time.Second, func() error {
		for _, n := range append(rest, away) {
			listed, err := n.TryPS("-a")
			if err != nil {
				return err
			}
			if i := byID(listed)[kept[there].InstanceID]; i.Status != "stopped" {
				return fmt.Errorf("%s lists it as %s on %s", n.Name, i.Status, i.NodeName)
			}
		}
		running, err := away.Metric(`wasmatrix_instances{status="running"}`)
		if err != nil {
			return err
		}
		return rig.Want("running instances on "+away.Name, running, 0)
	})
}

// The next voter may be lost as soon as a replacement for the previous one can vote. By then, the
// dead voter must no longer count towards the majority.
func TestClusterSurvivesLosingVotersOneByOne(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 5)
	waitVoters(t, c, 3)
	for _, leader := range []bool{false, true} {
		lost := voter(t, c, leader)
		lost.Kill()
		took := rig.Wait(t, "three live voters", 20*time.Second, func() error {
			status, err := c.Any().TryStatus()
			if err != nil {
				return err
			}
			// For some milliseconds, the dead voter and its replacement both count.
			if err := rig.Want("voters", len(status.Voters), 3); err != nil {
				return err
			}
			live := slices.DeleteFunc(status.Voters, func(name string) bool { return !c.Get(name).Runs() })
			return rig.Want("running voters", len(live), 3)
		})
		t.Logf("three running voters %s after the loss of %s (leader: %t)", took.Round(10*time.Millisecond), lost.Name, leader)
	}
	voter(t, c, false).Kill()
	c.Any().Run("--name", "accepted", "--timeout", "20s", actor(t), "--", "forever")
}

// loseOneOfTwo kills one node of a cluster of two. The leader can't know whether it is the one that
// is cut off, so it moves nothing, and has to say so.
func loseOneOfTwo(t *testing.T, leader, lost *rig.Node) {
	t.Helper()
	leader.Run("--count", "2", actor(t), "--", "forever")
	lost.Kill()
	rig.Wait(t, "the loss to be explained", 20*time.Second, func() error {
		for _, i := range leader.PS() {
			want := "running"
			if i.NodeName == lost.Name {
				want = "unknown"
			}
			if err := rig.Want("the status on "+i.NodeName, i.Status, want); err != nil {
				return err
			}
		}
		explains := func(e rig.Event) bool {
			return e.Type == "node.unreachable" && e.Name == lost.Name && e.Details["reason"] != ""
		}
		return rig.Want("an event that says why nothing moves", slices.ContainsFunc(leader.Events(), explains), true)
	})
}

// voter returns a running voter: the leader or a follower.
func voter(t *testing.T, c *rig.Cluster, leads bool) *rig.Node {
	t.Helper()
	status := c.Any().Status()
	for _, name := range status.Voters {
		if n := c.Get(name); n.Runs() && (name == status.Leader.Name) == leads {
			return n
		}
	}
	t.Fatalf("no running voter with leads=%t: %+v", leads, status)
	return nil
}

func byID(listed []rig.Instance) map[string]rig.Instance {
	all := map[string]rig.Instance{}
	for _, i := range listed {
		all[i.InstanceID] = i
	}
	return all
}

// sameFacts returns an error if an instance changed, except that stopped ones may appear.
func sameFacts(now, before map[string]rig.Instance) error {
	for id, was := range before {
		is, ok := now[id]
		if !ok || is.Status != was.Status || is.Generation != was.Generation || is.NodeName != was.NodeName ||
			is.Restarts != was.Restarts {
			return fmt.Errorf("instance %s was %s on %s in generation %d after %d restarts, and now is %s on %s in %d after %d",
				id, was.Status, was.NodeName, was.Generation, was.Restarts, is.Status, is.NodeName, is.Generation, is.Restarts)
		}
	}
	for id, is := range now {
		if _, known := before[id]; !known && is.Status != "stopped" {
			return fmt.Errorf("instance %s appeared: %s on %s", id, is.Status, is.NodeName)
		}
	}
	return nil
}

// movedOrKept returns an error unless the instances of the lost nodes run elsewhere in the next
// generation, and the others are unchanged.
func movedOrKept(now, before map[string]rig.Instance, lost ...string) error {
	if len(now) != len(before) {
		return fmt.Errorf("%d instances, want %d", len(now), len(before))
	}
	for id, was := range before {
		is, ok := now[id]
		switch {
		case !ok:
			return fmt.Errorf("instance %s is not listed", id)
		case is.Status != "running" || slices.Contains(lost, is.NodeName):
			return fmt.Errorf("instance %s is %s on %q: %s", id, is.Status, is.NodeName, is.LastError)
		case slices.Contains(lost, was.NodeName) && is.Generation != was.Generation+1:
			return fmt.Errorf("instance %s moved from generation %d to %d", id, was.Generation, is.Generation)
		case !slices.Contains(lost, was.NodeName) && (is.Generation != was.Generation || is.Restarts != was.Restarts ||
			is.NodeName != was.NodeName):
			return fmt.Errorf("instance %s was not on a lost node, and changed from %+v to %+v", id, was, is)
		}
	}
	return nil
}
