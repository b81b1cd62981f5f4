//go:build all

package e2e

import (
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Thirty nodes share this machine, so they run without the race detector. `go run ./bench -only
// hosts` starts a hundred.
//
//test:alone
//test:nightly
func TestThirtyNodesSurviveTheLossOfFour(t *testing.T) {
	c := product.WithoutRace().Form(t, 30)
	waitVoters(t, c, 3)
	asked := c.Any()
	started := byID(asked.Run("--name", "tiny", "--count", "300", "--restart", "always", "--memory", "1MiB",
		"--timeout", "60s", actor(t), "--", "forever"))

	status := asked.Status()
	lost := []string{status.Leader.Name}
	for _, n := range c.Nodes() {
		if len(lost) < 4 && !slices.Contains(status.Voters, n.Name) { // a quorum of the voters survives
			lost = append(lost, n.Name)
		}
	}
	for _, name := range lost {
		c.Get(name).Kill()
	}
	asked = c.Any()
	took := rig.Wait(t, "the instances to run elsewhere", movedWithin, func() error {
		listed, err := asked.TryPS("-a", "--name", "tiny")
		if err != nil {
			return err
		}
		return movedOrKept(byID(listed), started, lost...)
	})
	t.Logf("relocated after %s", took)
	for _, e := range asked.Events() {
		if e.Type == "node.lost" && !slices.Contains(lost, e.Name) {
			t.Errorf("the living node %s was declared lost", e.Name)
		}
	}
	c.WaitFormed(26)
}
