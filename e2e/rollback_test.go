//go:build all

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// A VM is restored from a snapshot, or a host from a backup.
func TestNodeWithOlderDataFollowsTheCluster(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	first, n := c.Leader(), c.Followers()[0]
	first.Run("--name", "old", "--count", "3", "--restart", "always", actor(t), "--", "forever")
	backup := n.DataDir + ".backup"
	n.Kill()
	err := os.Remove(filepath.Join(n.DataDir, "node.sock")) // CopyFS rejects it
	if err == nil {
		err = os.CopyFS(backup, os.DirFS(n.DataDir))
	}
	if err != nil {
		t.Fatal(err)
	}
	n.Restart()
	c.WaitFormed(3)
	waitRunning(t, first, "old", 3)
	if r := first.CLI("stop", "old"); r.Code != 0 {
		t.Fatal(r.Err())
	}
	ids := map[string]bool{}
	for _, i := range first.Run("--name", "new", "--count", "3", "--restart", "always", actor(t), "--", "forever") {
		ids[i.InstanceID] = true
	}

	n.Kill()
	if err := os.RemoveAll(n.DataDir); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(backup, n.DataDir); err != nil {
		t.Fatal(err)
	}
	n.Restart()
	c.WaitFormed(3)
	rig.Wait(t, "the instances of the cluster", 40*time.Second, func() error {
		listed, err := first.TryPS()
		if err != nil {
			return err
		}
		for _, i := range listed {
			if !ids[i.InstanceID] || i.Status != "running" {
				return fmt.Errorf("%s %s is %s", i.Name, i.InstanceID, i.Status)
			}
		}
		return rig.Want("instances", len(listed), len(ids))
	})
}
