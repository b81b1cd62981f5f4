//go:build all

package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The child of a process commits early and writes files without a pause, while its app is restored
// and then loses its node.
//
//test:long
func TestWritesOfAChildSurviveARestoreAndAFailover(t *testing.T) {
	t.Parallel()
	const host = "relay.example.test"
	c := product.WithJavaScript(t).Form(t, 3)
	waitVoters(t, c, 3)
	n := c.Any()
	tells(t, n, 0, "", "deploy", filepath.Join("testdata", "relay"))
	waitHostServes(t, n, host, "/store/kept", "stored")
	before := time.Now()
	waitHostServes(t, n, host, "/store/undone", "stored")
	tells(t, n, 0, "", "app", "restore", "--yes", "--to", before.Format(time.RFC3339Nano), "relay")
	waitHostServes(t, n, host, "/load/undone", "no row")
	waitHostServes(t, n, host, "/load/kept", "intact")

	home := c.Get(n.Inspect("relay.web").NodeName)
	others := slices.DeleteFunc(slices.Clone(c.Nodes()), func(other *rig.Node) bool { return other == home })
	w := startWriter(t, others, func(via *rig.Node, id int) error {
		return hostAnswerHas(via, host, fmt.Sprint("/store/", id), "200 stored")
	})
	w.waitForMore(t, "the restored app")
	rig.Wait(t, "an early commit", time.Minute, func() error {
		early, err := home.Metric("wasmatrix_sql_early_commits_total")
		return errors.Join(err, rig.Want("one being counted", early > 0, true))
	})
	home.Kill()
	w.waitForMore(t, "the next copy")
	w.stop()
	for _, id := range w.acknowledged() {
		waitHostServes(t, others[0], host, fmt.Sprint("/load/", id), "intact")
	}
}
