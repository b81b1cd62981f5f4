//go:build all

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// job is what wasmatrix inspect prints about an instance with a schedule.
type job struct {
	NodeName string `json:"node_name"`
	Status   string `json:"status"`
	Runs     struct {
		LastDueAt  time.Time `json:"last_due_at"`
		LastResult string    `json:"last_result"`
		Succeeded  int       `json:"succeeded"`
		Failed     int       `json:"failed"`
	} `json:"scheduled_runs"`
}

func TestScheduleMovesWhenItsHostIsLost(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	leader, via := c.Leader(), c.Followers()[0]
	id := leader.Run("--name", "job", "--schedule", "@every 1s", actor(t), "--", "say", "done")[0].InstanceID
	var now job
	ran := func(on func(node string) bool) error {
		if err := via.TryJSON(&now, "inspect", id); err != nil {
			return err
		}
		if !on(now.NodeName) || now.Status != "running" || now.Runs.Succeeded < 2 {
			return fmt.Errorf("the job is %+v", now)
		}
		return nil
	}
	rig.Wait(t, "two runs", 20*time.Second, func() error { return ran(func(string) bool { return true }) })

	lost := c.Get(now.NodeName)
	if lost == via {
		via = leader
	}
	before := now.Runs.LastDueAt
	killed := time.Now()
	lost.Kill()
	rig.Wait(t, "another host", 20*time.Second, func() error {
		if err := via.TryJSON(&now, "inspect", id); err != nil {
			return err
		}
		if now.NodeName == lost.Name || now.Status != "running" {
			return fmt.Errorf("the job is %+v", now)
		}
		return nil
	})
	t.Logf("another host has the schedule %s after the first was killed", time.Since(killed))
	rig.Wait(t, "runs on another host", 20*time.Second, func() error {
		return ran(func(node string) bool { return node != lost.Name })
	})
	if !now.Runs.LastDueAt.After(before) {
		t.Errorf("after the run of %s, the other host has run that of %s", before, now.Runs.LastDueAt)
	}
}

func TestEachScheduledRunHasItsOwnLog(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	n.Run("--name", "job", "--schedule", "@every 1s", "--on-partition", "stop", actor(t), "--", "env", "WASMATRIX_DUE_AT")
	output := func(run string) string { return n.CLI("logs", "-o", "table", "--run", run, "job").Stdout }
	var earlier string
	rig.Wait(t, "two runs", 20*time.Second, func() error {
		earlier = output("2")
		return rig.Want("lines of the run before the last", strings.Count(earlier, "\n"), 1)
	})
	n.JSON(&[]rig.Instance{}, "update", "job", "--", "say", "new")
	rig.Wait(t, "a run of the new version", 20*time.Second, func() error { return rig.Want("its output", output("last"), "new\n") })
	if got := output(strings.TrimPrefix(earlier, "WASMATRIX_DUE_AT=")); got != earlier {
		t.Errorf("the run that printed %q now has the output %q", earlier, got)
	}
	for words, want := range map[string]string{
		"logs --run 999 job":     "the oldest",
		"logs --run soon job":    "must be last",
		"logs --run last -f job": "--follow",
		"update --count 2 job":   "schedule",
	} {
		if r := n.CLI(strings.Fields(words)...); r.Code == 0 || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: %+v", words, r)
		}
	}
}
