//go:build all && linux

package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// runStoring starts a guest that may use the default key-value store, and returns its id.
func runStoring(t *testing.T, n *rig.Node, name string, what ...string) string {
	t.Helper()
	return n.Run(append([]string{
		"--name", name, "--restart", "never", "--capability", "kv=kv:read,kv:write,kv:delete", caller(t), "--",
	}, what...)...)[0].InstanceID
}

// Without a quota, a guest fills the disk within a minute.
func TestGuestCannotStoreMoreThanItsQuota(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	rig.Wait(t, "the default provider", 20*time.Second, func() error {
		return n.TryJSON(&provider{}, "provider", "update", "kv", "--set", "bucket_quota=8MiB")
	})
	waitProvider(t, n, "kv", "running")
	first := runStoring(t, n, "greedy", "fill", "a", "delete", "a0", "set", "b", "fits")
	denied := waitPrinted(t, n, first, "fill a ! ", 0)
	for _, words := range []string{
		"bucket greedy of provider kv", "8.0 MiB", "wasmatrix provider update kv --set bucket_quota=SIZE",
	} {
		if !strings.Contains(denied, words) {
			t.Errorf("the guest got %q, want one with %q", denied, words)
		}
	}
	waitPrinted(t, n, first, "filled a = 7", 0) // 8 MiB, except for the names and 128 bytes of each key
	waitPrinted(t, n, first, "delete a0 = 1", 0)
	waitPrinted(t, n, first, "set b = fits", 0)
	waitPrinted(t, n, runStoring(t, n, "other", "set", "c", "fits"), "set c = fits", 0)

	n.JSON(&provider{}, "provider", "update", "kv", "--set", "bucket_quota=14MiB")
	waitPrinted(t, n, runStoring(t, n, "greedy", "fill", "more"), "filled more = 7", 0)
}

// The journal and the logs of Raft share the disk with the keys of guests.
func TestGuestsCannotFillTheDisk(t *testing.T) {
	t.Parallel()
	disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), 1<<30)
	if err != nil {
		t.Skip(err)
	}
	c := product.New(t)
	n := c.NodeOn("n1", rig.Host{DataDir: disk.Path()})
	n.Start()
	c.WaitFormed(1)
	waitProvider(t, n, "kv", "running")
	waitPrinted(t, n, runStoring(t, n, "greedy", "set", "a", "b"), "set a = b", 0)

	disk.Leave(100 << 20)
	greedy := runStoring(t, n, "greedy", "fill", "k", "delete", "k0")
	if denied := waitPrinted(t, n, greedy, "fill k ! ", 0); !strings.Contains(denied, "the disk of node n1 is nearly full") {
		t.Errorf("the guest got %q, want one that names the disk", denied)
	}
	waitPrinted(t, n, greedy, "delete k0 = 1", 0)
	// These write to the journal and to the cluster's log.
	n.Run("--name", "more", "--restart", "never", caller(t), "--", "forever")
	n.JSON(&provider{}, "provider", "start", "kv", "--id", "another")

	disk.Free() // the node notices it within seconds
	waitPrinted(t, n, runStoring(t, n, "greedy", "count", "n"), "increment n = ", 0)
}

// The disk has room for one copy of the remaining rows, and only with that of the deleted ones.
func TestDeleteAndVacuumFreeAFullDisk(t *testing.T) {
	t.Parallel()
	disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), 1<<30)
	if err != nil {
		t.Skip(err)
	}
	c := product.New(t)
	n := c.NodeOn("n1", rig.Host{DataDir: disk.Path()})
	n.Start()
	c.WaitFormed(1)
	tells(t, n, 0, "", "sql", "shop", "CREATE TABLE t AS SELECT zeroblob(1000) FROM generate_series(1, 80000)")
	rig.Wait(t, "the staged file to go", time.Minute, func() error {
		files, err := filepath.Glob(filepath.Join(n.DataDir, "databases", "*", "files", "*.staged"))
		return errors.Join(err, rig.Want("their number", len(files), 0))
	})
	disk.Leave(50 << 20)
	const insert = "INSERT INTO t VALUES (zeroblob(10000))"
	tells(t, n, 1, "nearly full", "sql", "shop", insert)
	tells(t, n, 0, "", "sql", "shop", "DELETE FROM t WHERE rowid <= 40000; VACUUM")
	rig.Wait(t, "room for rows", time.Minute, func() error { return n.CLI("sql", "shop", insert).Err() })
	got := query(t, n, "shop", "SELECT count(*) || (SELECT * FROM pragma_integrity_check) FROM t")
	if !strings.Contains(got, "40001ok") {
		t.Errorf("the database has %s", got)
	}
}

// The host with the full disk runs the fewest instances, so it would attract all new ones.
func TestStartsAvoidAFullDisk(t *testing.T) {
	t.Parallel()
	disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), 512<<20)
	if err != nil {
		t.Skip(err)
	}
	c := product.New(t)
	first, full := c.Node("n1"), c.NodeOn("n2", rig.Host{DataDir: disk.Path()})
	first.Start()
	full.Start("--join", first.IP, "--label", "disk=small")
	c.WaitFormed(2)
	disk.Leave(64 << 10) // less than a module
	for _, i := range first.Run("--name", "free", "--count", "3", actor(t), "--", "forever") {
		if i.NodeName != first.Name {
			t.Errorf("%s runs on %s", i.InstanceID, i.NodeName)
		}
	}
	r := first.CLI("run", "--constraint", "disk=small", actor(t), "--", "forever")
	if e := r.Reported(); e == nil || e.Code != "RESOURCE_EXHAUSTED" || !strings.Contains(e.Message, "node n2 can't use its disk") {
		t.Errorf("a start that needs the full disk: %v", r.Err())
	}
	rig.Wait(t, "members to show the disk", 20*time.Second, func() error {
		var members []struct {
			Name   string
			Vitals struct {
				DiskProblem string `json:"disk_problem"`
			}
		}
		if err := first.TryJSON(&members, "members"); err != nil {
			return err
		}
		for _, m := range members {
			if bad := m.Vitals.DiskProblem != ""; bad != (m.Name == full.Name) {
				return fmt.Errorf("%s has the disk problem %q", m.Name, m.Vitals.DiskProblem)
			}
		}
		return nil
	})
}
