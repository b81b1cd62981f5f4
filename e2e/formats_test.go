//go:build all

package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The files formatN_test.go let a released version store data of each kind that it has added. Then
// this version opens its data directories, its snapshot and its backup.

// releases maps commits to functions that build them once.
var releases sync.Map

// buildReleased builds a commit, and returns it with the directory of its source.
func buildReleased(t *testing.T, commit string) (old rig.Product, source string) {
	t.Helper()
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Skipf("this copy of the source has no history, so it lacks commit %s: %v", commit, err)
	}
	dir := filepath.Join(filepath.Dir(product.Client), commit)
	build, _ := releases.LoadOrStore(commit, sync.OnceValues(func() (rig.Product, error) { return rig.BuildRevision(commit, dir) }))
	old, err := build.(func() (rig.Product, error))()
	if err != nil {
		t.Fatal(err)
	}
	return old, filepath.Join(dir, "source")
}

func takeDown(t *testing.T, n *rig.Node, graceful bool) {
	t.Helper()
	if !graceful {
		n.Kill()
		return
	}
	if code := n.Leave(40 * time.Second); code != 0 {
		t.Errorf("%s exited with code %d", n.Name, code)
	}
}

// upgradeAll stops all nodes at once, and starts them with this version. One of several is killed
// instead, so that its log must be replayed.
func upgradeAll(t *testing.T, c *rig.Cluster, current rig.Product) {
	t.Helper()
	stopAll(t, c)
	for _, n := range c.Nodes() {
		n.Install(current)
		n.Restart()
	}
	c.WaitFormed(len(c.Nodes()))
	rig.WaitReady(t, c.Nodes()...)
}

func stopAll(t *testing.T, c *rig.Cluster) {
	t.Helper()
	for at, n := range c.Nodes() {
		if at == 1 {
			n.Kill()
		}
		n.Signal(syscall.SIGTERM)
	}
	for _, n := range c.Nodes() {
		n.WaitExit(2 * time.Minute) // without a quorum, an old version may report that it couldn't leave
	}
}

// First one node is upgraded alone, as from the previous release. Then all are stopped, but one
// host is forgotten.
//
//test:long
func TestNodesBeforeThePreviousReleaseAreRefusedByName(t *testing.T) {
	t.Parallel()
	for _, commit := range []string{released, releasedWithEarlyCommits} {
		t.Run(commit, func(t *testing.T) {
			old, _ := buildReleased(t, commit)
			c := old.Form(t, 3)
			waitVoters(t, c, 3)
			refuses := func(n *rig.Node, names ...string) {
				t.Helper()
				before := len(n.Log())
				n.Restart()
				code := n.WaitExit(2 * time.Minute)
				if log := n.Log()[before:]; code == 0 || !strings.Contains(log, strings.Join(names, ", ")+" run") ||
					!strings.Contains(log, "a version before 0.7") {
					t.Fatalf("%s has exited with code %d:\n%s", n.Name, code, log)
				}
			}
			first, second, forgotten := c.Nodes()[0], c.Nodes()[1], c.Nodes()[2]
			first.Kill()
			first.Install(product)
			refuses(first, second.Name, forgotten.Name)

			second.Kill()
			forgotten.Kill()
			second.Install(product)
			first.Restart()
			second.Restart()
			query(t, first, "shop", "CREATE TABLE t AS SELECT 'kept'")
			refuses(forgotten, forgotten.Name)

			forgotten.Install(product)
			forgotten.Restart()
			c.WaitFormed(3)
			wantRows(t, forgotten, "shop", "SELECT * FROM t", `[["kept"]]`)
		})
	}
}
