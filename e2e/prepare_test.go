//go:build all

package e2e

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Compiling a large module takes seconds, which its users would wait if its host is lost.
//
//test:alone
//test:nightly
func TestOtherNodesCompileModulesInAdvance(t *testing.T) {
	// It runs alone, because compilers in the background only get CPU time that nothing else wants.
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	started := c.Any().Run("--name", "app", actor(t), "--", "forever")[0]
	var others []string
	for _, n := range c.Nodes() {
		if n.Name != started.NodeName {
			others = append(others, n.Name)
		}
	}
	rig.Wait(t, "the other nodes to be ready", time.Minute, func() error {
		return rig.Want("nodes that could start it at once", fmt.Sprint(c.Any().Inspect("app").ReadyNodes), fmt.Sprint(others))
	})

	const compilations = `wasmatrix_compiled_code_lookups_total{source="compiled"}`
	const loads = `wasmatrix_compiled_code_lookups_total{source="disk"}`
	before, loaded := map[string]float64{}, map[string]float64{}
	for _, n := range c.Nodes() {
		before[n.Name], loaded[n.Name] = metric(t, n, compilations), metric(t, n, loads)
	}
	host := c.Get(started.NodeName)
	host.Kill()
	var now rig.Instance
	rig.Wait(t, "the instance to run elsewhere", 30*time.Second, func() error {
		listed, err := c.Any().TryPS()
		if err != nil || len(listed) != 1 {
			return fmt.Errorf("%d instances, %w", len(listed), err)
		}
		if now = listed[0]; now.NodeName == host.Name {
			return errors.New("it has not moved")
		}
		return rig.Want("its status", now.Status, "running")
	})
	if after := metric(t, c.Get(now.NodeName), compilations); after != before[now.NodeName] {
		t.Errorf("%s compiled %v modules when it took over", now.NodeName, after-before[now.NodeName])
	}
	for _, n := range c.Running() { // also the one that didn't get the instance
		rig.Wait(t, n.Name+" to load the code", 30*time.Second, func() error {
			return rig.Want("loads", metric(t, n, loads), loaded[n.Name]+1)
		})
	}
}

func metric(t *testing.T, n *rig.Node, series string) float64 {
	t.Helper()
	value, err := n.Metric(series)
	if err != nil {
		t.Fatal(err)
	}
	return value
}
