//go:build all

package e2e

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Each of the three nodes runs eight busy guests per core, and all nodes share the cores.
//
//test:alone
//test:nightly
func TestSpinningGuestsDontDelayOthers(t *testing.T) {
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	wasm := actor(t)
	via := c.Any()
	before := via.Status()
	spinning := 3 * 8 * runtime.NumCPU()
	via.Run("--name", "spin", "--count", fmt.Sprint(spinning), "--memory", "1MiB", "--timeout", "60s", wasm, "--", "spin")
	for name, m := range via.Members() {
		if m.Instances != spinning/3 {
			t.Errorf("%s runs %d of %d instances", name, m.Instances, spinning)
		}
	}
	for round := range 3 {
		for _, n := range c.Nodes() {
			name := fmt.Sprintf("other-%s-%d", n.Name, round)
			n.Run("--name", name, wasm, "--", "forever")
			var stopped []rig.Instance
			n.JSON(&stopped, "stop", name)
			if len(stopped) != 1 || stopped[0].Status != "stopped" {
				t.Errorf("after stop, %s is %+v", name, stopped)
			}
		}
	}
	for _, n := range c.Nodes() {
		status := n.Status()
		if status.Term != before.Term || status.Leader != before.Leader || status.Members.Alive != 3 {
			t.Errorf("%s reports %+v, want %+v", n.Name, status, before)
		}
	}
	var stopped []rig.Instance
	via.JSON(&stopped, "stop", "--timeout", "30s", "spin")
	if len(stopped) != spinning {
		t.Errorf("stopped %d of %d instances", len(stopped), spinning)
	}
	for _, i := range stopped {
		if i.Status != "stopped" || i.Restarts != 0 {
			t.Errorf("after stop, %s is %s with %d restarts", i.InstanceID, i.Status, i.Restarts)
		}
	}
}
