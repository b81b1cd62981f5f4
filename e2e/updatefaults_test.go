//go:build all

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// Once, an interrupted update left most instances on the old version for good.
func TestInterruptedUpdateIsFinished(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	leader, others := c.Leader(), c.Followers()
	program := guest.C(t, filepath.Join("testdata", "cgi.c"))
	before := others[0].Run("--name", "web", "--http", "/", "--count", "20", program)
	clients := visit(t, "/?count", others)

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	update := others[0].Command(ctx, "update", "web", release(t, program, "v2"))
	if err := update.Start(); err != nil {
		t.Fatal(err)
	}
	rig.Wait(t, "the first new instance", 60*time.Second, func() error {
		for _, i := range others[1].PS("--name", "web") {
			if i.ModuleHash != before[0].ModuleHash {
				return nil
			}
		}
		return fmt.Errorf("only old ones run")
	})
	interrupt()
	_ = update.Wait() // it was killed
	leader.Kill()
	rig.Wait(t, "20 new instances", 60*time.Second, func() error {
		now := others[0].PS("--name", "web")
		for _, i := range now {
			if i.ModuleHash == before[0].ModuleHash || i.Status != "running" {
				return fmt.Errorf("%s of %s is %s", i.InstanceID, i.ModuleHash, i.Status)
			}
		}
		return rig.Want("the number of instances", len(now), 20)
	})
	clients.end()
	t.Logf("%d requests were answered, %d failed", clients.answered.Load(), clients.failed.Load())
}

// Clients notice nothing of versions that don't work.
func TestUpdateToAVersionThatFailsIsUndone(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	program := guest.C(t, filepath.Join("testdata", "later.c"))
	before := n.Run("--name", "web", "--http", "/", "--count", "2", "--env", "UNTIL=0", program)
	clients := visit(t, "/", []*rig.Node{n})

	r := n.CLI("update", "-o", "table", "--env", "OTHER=1", "web")
	if r.Code != 1 || !strings.Contains(r.Stderr, "the guest failed") || !strings.Contains(r.Stderr, "UNTIL is missing") {
		t.Errorf("update to a version that always fails: %+v", r)
	}
	var after []rig.Instance
	began := time.Now()
	n.JSON(&after, "update", "--env", fmt.Sprint("UNTIL=", began.Unix()+3), "--http-check", "/health", "web")
	if took := time.Since(began); took < 2*time.Second || len(after) != 2 {
		t.Errorf("the update took %s, although the new version answers after 3 s, and started %+v", took, after)
	}
	clients.end()
	for _, i := range n.PS("--name", "web") {
		if i.InstanceID == before[0].InstanceID || i.HTTPCheck != "/health" {
			t.Errorf("after the update, %+v runs", i)
		}
	}
}

func TestUpdateChangesOnlyWhatIsGiven(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	n := c.Any()
	program := guest.C(t, filepath.Join("testdata", "cgi.c"))
	var now []rig.Instance
	n.JSON(&now, "run", "--name", "web", "--http", "/", "--count", "3", "--env", "MODE=kept",
		"--capability", "kv=kv:write,kv:read", program)
	spread := func(want int) {
		t.Helper()
		nodes := map[string]int{}
		for _, i := range n.PS("--name", "web") {
			nodes[i.NodeID]++
		}
		if len(nodes) != 3 || len(n.PS("--name", "web")) != want {
			t.Errorf("want %d instances on three nodes, got %v", want, nodes)
		}
	}
	r := n.CLI("update", "--capability", "kv=kv:read,kv:write", "web", program)
	if r.Code != 0 || !strings.Contains(r.Stderr, "already") {
		t.Errorf("update without a change: %+v", r)
	}
	for _, i := range n.PS("--name", "web") {
		if len(i.Replaces) > 0 {
			t.Errorf("an update without a change has started %+v", i)
		}
	}
	n.JSON(&now, "update", "--env", "MODE=new", "web")
	spread(3)
	n.JSON(&now, "update", "--count", "6", "web", release(t, program, "more"))
	spread(6)
	n.JSON(&now, "update", "--count", "3", "--memory", "32MiB", "web", release(t, program, "v2"))
	spread(3)
	if _, env := exchange(t, n, request(t, http.MethodGet, "/?env", nil)); !strings.Contains(env, "MODE=new") {
		t.Errorf("after the updates, the guest has\n%s", env)
	}
	if r := n.CLI("update", "--count", "0", "web"); r.Code != 2 || !strings.Contains(r.Stderr, "wasmatrix stop web") {
		t.Errorf("update --count 0: %+v", r)
	}
}

// A handler may expect only requests with a body, and fail for others.
func TestUpdateOfAHandlerThatFailsForGetRequests(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	n.Run("--name", "hook", "--http", "/hook", guest.C(t, filepath.Join("testdata", "later.c")))
	var now []rig.Instance
	if n.JSON(&now, "update", "--env", "MODE=new", "hook"); len(now) != 1 || len(now[0].Replaces) != 1 {
		t.Errorf("the update started %+v", now)
	}
}

// Once, both versions ran: the old one had been waiting for its restart.
func TestUpdateStopsWhatWaitsForItsRestart(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	old := n.Run("--name", "job", "--restart", "always", "--backoff", "1s", actor(t), "--", "exit", "1")[0]
	rig.Wait(t, "the job to wait", 20*time.Second, func() error {
		return rig.Want("its status", n.Inspect(old.InstanceID).Status, "restarting")
	})
	var now []rig.Instance
	n.JSON(&now, "update", "job", "--", "forever")
	if len(now) != 1 || n.Inspect(old.InstanceID).Status != "stopped" {
		t.Errorf("after the update, the old job is %+v", n.Inspect(old.InstanceID))
	}
	r := n.CLI("run", "-o", "table", "--name", "job", actor(t), "--", "forever")
	if !strings.Contains(r.Stderr, "2 instances of job") {
		t.Errorf("a second run says nothing of the first: %+v", r)
	}
	n.JSON(&now, "stop", "job")
	if len(now) != 2 {
		t.Errorf("stop lists %+v, want the two instances that ran", now)
	}
}
