//go:build all

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// release returns a copy of a module with another hash.
func release(t *testing.T, module, version string) string {
	t.Helper()
	raw, err := os.ReadFile(module)
	if err != nil {
		t.Fatal(err)
	}
	// a custom section with this name and one byte of content
	section := append(append([]byte{0, byte(len(version) + 2), byte(len(version))}, version...), 0)
	path := filepath.Join(t.TempDir(), version+".wasm")
	if err := os.WriteFile(path, append(bytes.Clone(raw), section...), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// visitors are clients that send requests without a pause.
type visitors struct {
	stop     context.CancelFunc
	work     sync.WaitGroup
	answered atomic.Int64
	failed   atomic.Int64
}

func visit(t *testing.T, path string, nodes []*rig.Node) *visitors {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	v := &visitors{stop: stop}
	t.Cleanup(v.end)
	client := &http.Client{Timeout: 30 * time.Second}
	for n := range 4 {
		to := "http://" + nodes[n%len(nodes)].IP + ":8080" + path
		v.work.Go(func() {
			for ctx.Err() == nil {
				if err := visitOnce(client, to); err != nil {
					if v.failed.Add(1) < 10 {
						t.Errorf("%s: %v", time.Now().Format(time.StampMilli), err)
					}
					continue
				}
				v.answered.Add(1)
			}
		})
	}
	return v
}

func (v *visitors) end() {
	v.stop()
	v.work.Wait()
}

func visitOnce(client *http.Client, to string) error {
	resp, err := client.Get(to)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || string(body) != "1\n") {
		err = fmt.Errorf("status %d: %s", resp.StatusCode, body)
	}
	return err
}

// The leader is killed as soon as the first new instance runs.
func TestUpdateFailsNoRequest(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	leader, others := c.Leader(), c.Followers()
	old := guest.C(t, filepath.Join("testdata", "cgi.c"))
	others[0].Run("--name", "web", "--http", "/", "--count", "6", "--env", "MODE=kept", old)
	clients := visit(t, "/?count", others)

	var updated rig.Result
	var update sync.WaitGroup
	update.Go(func() { updated = others[0].CLI("update", "--timeout", "60s", "web", release(t, old, "v2")) })
	rig.Wait(t, "the first new instance", 30*time.Second, func() error {
		for _, i := range others[1].PS("--name", "web") {
			if len(i.Replaces) > 0 && i.Status == "running" {
				return nil
			}
		}
		return fmt.Errorf("only old ones run")
	})
	leader.Kill()
	update.Wait()
	if updated.Code != 0 {
		t.Fatalf("update: %v", updated.Err())
	}
	rig.Wait(t, "six new instances", 60*time.Second, func() error {
		now := others[0].PS("--name", "web")
		for _, i := range now {
			if len(i.Replaces) == 0 || i.Status != "running" {
				return fmt.Errorf("%s is %s", i.InstanceID, i.Status)
			}
		}
		return rig.Want("the number of instances", len(now), 6)
	})
	clients.end()
	t.Logf("%d requests were answered, %d failed", clients.answered.Load(), clients.failed.Load())
}

func TestUpdateThatCannotStartChangesNothing(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	n := c.Any()
	program := guest.C(t, filepath.Join("testdata", "cgi.c"))
	before := n.Run("--name", "web", "--http", "/web", "--env", "MODE=kept", program)[0]
	worker := n.Run("--name", "worker", actor(t), "--", "forever")[0]

	if r := n.CLI("run", "--name", "web", "--http", "/web", release(t, program, "v2")); r.Code != 1 ||
		!strings.Contains(r.Stderr, "wasmatrix update web") {
		t.Errorf("run with another module: %+v", r)
	}
	empty := filepath.Join(t.TempDir(), "empty.wasm")
	if err := os.WriteFile(empty, []byte("\x00asm\x01\x00\x00\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := n.CLI("update", "web", empty); r.Code != 1 || !strings.Contains(r.Stderr, "_start") {
		t.Errorf("update with an unsuitable module: %+v", r)
	}
	if r := n.CLI("update", "worker", actor(t), "--", "exit", "3"); r.Code != 1 || !strings.Contains(r.Stderr, "exit code 3") {
		t.Errorf("update with a module that crashes: %+v", r)
	}
	for _, i := range []rig.Instance{before, worker} {
		if now := n.Inspect(i.Name); now.InstanceID != i.InstanceID || now.Status != "running" {
			t.Errorf("after failed updates, %s is %+v", i.Name, now)
		}
	}

	var after []rig.Instance
	n.JSON(&after, "update", "web", release(t, program, "v3"))
	if _, env := exchange(t, n, request(t, http.MethodGet, "/web?env", nil)); !strings.Contains(env, "MODE=kept") {
		t.Errorf("the new instance has lost its settings:\n%s", env)
	}
	if len(after) != 1 || after[0].ModuleHash == before.ModuleHash {
		t.Errorf("after the update, %+v runs", after)
	}
	n.JSON(&after, "rollback", "web")
	if now := n.Inspect("web"); now.ModuleHash != before.ModuleHash || now.InstanceID != after[0].InstanceID {
		t.Errorf("after the rollback, %+v runs", now)
	}
	if r := n.CLI("rollback", "worker"); r.Code != 1 || !strings.Contains(r.Stderr, "was not updated") {
		t.Errorf("rollback without an update: %+v", r)
	}
}

// A long response keeps the first version running while the second and the third one start.
//
//test:nightly
func TestUpdateBeforeThePreviousOneHasFinished(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	program := guest.C(t, filepath.Join("testdata", "cgi.c"))
	n.Run("--name", "web", "--http", "/", program)
	ctx, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.IP+":8080/?stream", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	var updated []rig.Instance
	for _, version := range []string{"v2", "v3"} {
		n.JSON(&updated, "update", "--timeout", "20s", "web", release(t, program, version)) // the response may take 30 s
		if len(updated) != 1 {
			t.Fatalf("the update to %s started %+v", version, updated)
		}
	}
	if len(updated[0].Replaces) != 2 {
		t.Errorf("the last version replaces %s, want both earlier ones", updated[0].Replaces)
	}
	hangUp()
	rig.Wait(t, "only the last version", 30*time.Second, func() error {
		now := n.PS("--name", "web")
		if len(now) != 1 || now[0].InstanceID != updated[0].InstanceID {
			return fmt.Errorf("%+v run", now)
		}
		return nil
	})
}
