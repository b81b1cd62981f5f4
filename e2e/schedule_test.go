//go:build all

package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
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

// Drains cut runs off, and so did each upgrade and reboot.
func TestPlannedStopsLetARunFinish(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	voter := c.Leader()
	hosts := []*rig.Node{voter, c.Followers()[0]}
	id := voter.Run("--name", "job", "--schedule", "@yearly", actor(t), "--", "sleep", "2000")[0].InstanceID
	for n, stop := range []func(host *rig.Node){
		func(host *rig.Node) {
			voter.JSON(new(any), "node", "drain", host.Name)
			voter.JSON(new(any), "node", "resume", host.Name)
		},
		func(host *rig.Node) { host.Leave(time.Minute) },
	} {
		var before, after job
		voter.JSON(new(any), "trigger", "job")
		voter.JSON(&before, "inspect", id)
		host := c.Get(before.NodeName)
		other := hosts[1-slices.Index(hosts, host)]
		stop(host)
		rig.Wait(t, "the schedule on the other host", 20*time.Second, func() error {
			if err := other.TryJSON(&after, "inspect", id); err != nil {
				return err
			}
			return rig.Want("its place", after.NodeName+" "+after.Status, other.Name+" running")
		})
		if after.Runs.Succeeded != n+1 || after.Runs.Failed > 0 {
			t.Fatalf("after stop %d, the job is %+v", n, after)
		}
	}
}

// The run takes longer than the command's timeout, which limits only the time without progress.
func TestUpdateLetsARunFinish(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	id := n.Run("--name", "job", "--schedule", "@yearly", actor(t), "--", "sleep", "5000")[0].InstanceID
	n.JSON(new(any), "trigger", "job")
	r := n.CLI("update", "-o", "table", "--timeout", "3s", "--env", "A=1", "job")
	if r.Code != 0 || !strings.Contains(r.Stderr, "waiting for the run of job") {
		t.Errorf("the update has ended with %+v", r)
	}
	var old job
	n.JSON(&old, "inspect", id)
	if old.Runs.Succeeded != 1 || old.Runs.Failed > 0 {
		t.Errorf("the replaced job is %+v", old)
	}
}

// A cluster that was restored for a test sent the invoices of production.
func TestRestoredClusterHoldsItsSchedules(t *testing.T) {
	t.Parallel()
	old, file := product.Form(t, 1).Any(), filepath.Join(t.TempDir(), "snapshot")
	old.JSON(new(any), "deploy", "--timeout", "2m", appFile(t, `job: schedule: "@every 1s", args: [say, done]`))
	old.JSON(new(any), "operator", "snapshot", "save", file)
	n := product.Form(t, 1).Any()
	n.JSON(new(any), "operator", "snapshot", "restore", "--force", "--timeout", "2m", file)
	waitPrints(t, n, "it is held since a restore", "logs", "shop.job")
	waitPrints(t, n, "The cron jobs of shop are held", "status", "--check")
	if log := n.CLI("logs", "shop.job").Stdout; strings.Contains(log, "done") {
		t.Errorf("it has run: %s", log)
	}
	n.JSON(new(any), "queue", "release", "--all")
	waitPrints(t, n, "done", "logs", "shop.job")
}

func TestEachScheduledRunHasItsOwnLog(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	n.Run("--name", "job", "--schedule", "@every 1s", actor(t), "--", "env", "WASMATRIX_DUE_AT")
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
	for _, c := range []struct{ words, want string }{
		{"--env A=1", "stop"}, {"--on-partition keep", "keep"}, {"--env A=2", "keep"}, {"--on-partition stop", "stop"},
	} {
		n.JSON(new(any), append(strings.Fields("update "+c.words), "job")...)
		if r := n.CLI("ps", "-o", "json", "--name", "job"); !regexp.MustCompile(`"on_partition": ?"` + c.want).MatchString(r.Stdout) {
			t.Errorf("after update %s: %+v", c.words, r)
		}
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
