//go:build all

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestFilesMoveWithTheInstance(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "greeting"), []byte("hello\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := c.Nodes()[0]
	i := n.Run("--name", "reader", "--restart", "always", "--files", dir+":/etc", actor(t), "--",
		"cat", "/etc/greeting", "store", "/etc/greeting", "cat", "/etc/greeting", "store", "/tmp/new", "forever")[0]
	var since time.Time // the logs also have the output of earlier runs
	reads := func(via *rig.Node) {
		t.Helper()
		defer func() { since = time.Now() }()
		rig.Wait(t, "the guest's output", 20*time.Second, func() error {
			var got strings.Builder
			for _, line := range via.Logs("reader") {
				if line.Stream == "stdout" && line.Time.After(since) { // the node remarks that the instance has moved
					got.WriteString(line.Line + "\n")
				}
			}
			return rig.Want("the output", got.String(), "hello\nchanged\n")
		})
	}
	reads(n)
	var shown struct {
		Files []struct {
			FilesHash string `json:"files_hash"`
		}
	}
	n.JSON(&shown, "inspect", i.InstanceID)
	if r := n.CLI("module", "rm", shown.Files[0].FilesHash); r.Code == 0 {
		t.Error("files were removed while an instance uses them")
	}
	if r := n.CLI("node", "drain", "--timeout", "30s", i.NodeName); r.Code != 0 {
		t.Fatalf("drain: %v", r.Err())
	}
	moved := waitRunning(t, n, "reader", 1)[0]
	if moved.NodeName == i.NodeName {
		t.Fatalf("still on %s", i.NodeName)
	}
	reads(n)
	host := c.Get(moved.NodeName)
	host.Kill()
	host.Restart()
	waitRunning(t, host, "reader", 1)
	reads(host)
}
