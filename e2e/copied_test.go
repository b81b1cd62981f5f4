//go:build all

package e2e

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// clone returns a stopped node whose data directory is a copy of that of a node that has crashed.
func clone(t *testing.T, c *rig.Cluster, n *rig.Node) *rig.Node {
	t.Helper()
	again := c.Node("copy-of-" + n.Name)
	if out, err := exec.Command("cp", "-a", n.DataDir, again.DataDir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return again
}

// refused waits until a node has exited because another one runs with its identity.
func refused(t *testing.T, n, running *rig.Node) {
	t.Helper()
	want := "is running at " + running.IP + "; was its data directory copied? Empty it to add this host as a new node"
	if code := n.WaitExit(30 * time.Second); code != 1 || !strings.Contains(n.Log(), want) {
		t.Errorf("%s exits with code %d, and the log doesn't say %q", n.Name, code, want)
	}
}

// The first of the two nodes is the only voter. Its copy could lead the cluster alone.
func TestCopyOfARunningNodeDoesNotStart(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	kept := byID(c.Any().Run("--name", "kept", "--count", "4", "--restart", "always", actor(t), "--", "forever"))
	for _, n := range c.Nodes()[:2] {
		n.Kill()
		again := clone(t, c, n)
		n.Restart()
		c.WaitFormed(2)
		before := c.Any().Status()
		again.Start("--join", c.Nodes()[0].IP)
		refused(t, again, n)
		if after := c.WaitFormed(2); after.Term != before.Term || after.Leader != before.Leader {
			t.Errorf("%s disturbed the leader: %+v, then %+v", again.Name, before, after)
		}
	}
	for id, i := range byID(waitRunning(t, c.Any(), "kept", 4)) {
		if _, ok := kept[id]; !ok {
			t.Errorf("a new instance runs: %+v", i)
		}
	}
}

func TestNodeThatReturnsAfterItsCopyHasStartedDoesNotStart(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	n := c.Followers()[0]
	n.Kill()
	again := clone(t, c, n)
	again.Start("--join", c.Leader().IP)
	c.WaitFormed(3)
	n.Start("--join", c.Leader().IP)
	refused(t, n, again)
	c.WaitFormed(3)
}
