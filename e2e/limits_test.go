//go:build all

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestComputeLimitsAreEnforced(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1, "--max-cpu", "1000").Any()
	ended := func(name string) rig.Instance {
		t.Helper()
		var last rig.Instance
		rig.Wait(t, name+" to crash for the last time", 30*time.Second, func() error {
			all, err := n.TryPS("-a", "--name", name)
			if err != nil || len(all) != 1 {
				return fmt.Errorf("%d instances: %w", len(all), err)
			}
			last = all[0]
			return rig.Want("the status", last.Status, "crashed")
		})
		return last
	}

	// --run-timeout
	runFailing(t, n, "--name", "slow", "--run-timeout", "100ms", "--max-retries", "1", "--backoff", "50ms", actor(t), "--", "spin")
	slow := ended("slow")
	if slow.LastError != "it ran longer than 100ms (--run-timeout); given up after 1 restarts in a row" || slow.Restarts != 1 {
		t.Errorf("after %d restarts, the error is %q", slow.Restarts, slow.LastError)
	}
	// The timeout includes instantiation, which happens before started_at.
	if took := slow.FinishedAt.Sub(*slow.CreatedAt); took < 200*time.Millisecond {
		t.Errorf("both runs took only %s", took)
	}

	// --cpu and --max-cpu
	n.Run("--name", "promised", "--cpu", "700", "--cpu-hard", actor(t), "--", "forever")
	if r := n.CLI("run", "--cpu", "400", "--timeout", "5s", actor(t), "--", "forever"); r.Code != 1 ||
		r.Reported().Code != "RESOURCE_EXHAUSTED" ||
		!strings.Contains(r.Reported().Message, "700 of its 1000 CPU millicores are reserved, and the instance needs 400") {
		t.Errorf("run with more CPU than available: exit code %d, %s", r.Code, r.Stderr)
	}
	n.Run("--name", "rest", "--cpu", "300", actor(t), "--", "forever")
	if m := n.Members()[n.Name]; m.CommittedCPUMillicores != 1000 || m.MaxCPUMillicores != 1000 {
		t.Errorf("%d of %d millicores are committed", m.CommittedCPUMillicores, m.MaxCPUMillicores)
	}

	// --fuel counts across restarts of the instance and of its node.
	work := []string{actor(t), "--", "count", "3000000", "exit", "1"}
	runFailing(t, n, append([]string{"--name", "one", "--restart", "never"}, work...)...)
	cost := ended("one").Usage.Fuel
	budget := fmt.Sprint(cost + cost/2)
	n.Run(append([]string{"--name", "batch", "--restart", "always", "--backoff", "2s", "--fuel", budget}, work...)...)
	rig.Wait(t, "the end of the first run", 20*time.Second, func() error {
		all, err := n.TryPS("-a", "--name", "batch")
		if err != nil {
			return err
		}
		return rig.Want("the first run is over", len(all) == 1 && all[0].Usage.Fuel >= cost && all[0].Status != "running", true)
	})
	n.Kill()
	n.Restart()
	batch := ended("batch")
	if batch.LastError != "its fuel is used up (--fuel "+budget+")" || batch.Usage.Fuel != cost+cost/2 {
		t.Errorf("limit %s, %d per run: used %d with the error %q", budget, cost, batch.Usage.Fuel, batch.LastError)
	}
	if batch.Generation != 1 {
		t.Errorf("generation %d, want 1", batch.Generation)
	}
}
