//go:build all

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestEveryNodeServesHTTP(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	started := c.Any().Run("--name", "seen", actor(t), "--", "forever")[0]
	for _, n := range c.Nodes() {
		rig.Wait(t, n.Name+" to be ready", 20*time.Second, func() error {
			code, _, err := n.Get("/readyz")
			if err == nil && code != http.StatusOK {
				err = fmt.Errorf("status %d", code)
			}
			return err
		})
		for path, want := range map[string][]string{
			"/":        {"seen", c.Leader().Name},
			"/healthz": nil,
			"/metrics": {
				"wasmatrix_instances{", "wasmatrix_instance_crash_total", "wasmatrix_api_request_total",
				"wasmatrix_api_request_latency_seconds", "wasmatrix_node_agent_health", "wasmatrix_raft_is_leader",
			},
		} {
			code, body, err := n.Get(path)
			if err != nil || code != http.StatusOK {
				t.Errorf("%s on %s: status %d, %v", path, n.Name, code, err)
			}
			for _, w := range want {
				if !strings.Contains(body, w) {
					t.Errorf("%s on %s does not contain %s", path, n.Name, w)
				}
			}
		}
		var status rig.Status
		getJSON(t, n, "/v1/status", &status)
		if status.Members.Alive != 2 || status.Leader.Name == "" {
			t.Errorf("/v1/status on %s: %+v", n.Name, status)
		}
		var members []rig.Member
		getJSON(t, n, "/v1/members", &members)
		if len(members) != 2 {
			t.Errorf("/v1/members on %s: %+v", n.Name, members)
		}
		var instances []rig.Instance
		getJSON(t, n, "/v1/instances", &instances)
		if len(instances) != 1 || instances[0].InstanceID != started.InstanceID {
			t.Errorf("/v1/instances on %s: %+v", n.Name, instances)
		}
		var instance rig.Instance
		getJSON(t, n, "/v1/instances/"+started.InstanceID, &instance)
		if instance.Status != "running" || instance.Name != "seen" {
			t.Errorf("/v1/instances/{id} on %s: %+v", n.Name, instance)
		}
	}

	code, body, err := c.Any().Get("/v1/instances/nobody")
	var apiError rig.Error
	if err != nil || code != http.StatusNotFound || json.Unmarshal([]byte(body), &apiError) != nil ||
		apiError.Code != "INSTANCE_NOT_FOUND" {
		t.Errorf("unknown instance: status %d, %v, %s", code, err, body)
	}
}

func TestNodeWithoutALeaderIsHealthyButNotReady(t *testing.T) {
	t.Parallel()
	c := product.New(t)
	n := c.Node("alone")
	n.Start("--join", c.Address(250))
	rig.Wait(t, "the node to serve", 20*time.Second, func() error {
		code, _, err := n.Get("/healthz")
		if err == nil && code != http.StatusOK {
			err = fmt.Errorf("status %d", code)
		}
		return err
	})
	if code, _, err := n.Get("/readyz"); err != nil || code != http.StatusServiceUnavailable {
		t.Errorf("/readyz without a leader: status %d, %v", code, err)
	}
	if r := n.CLI("status", "--alive"); r.Code != 0 {
		t.Errorf("status --alive of a node that waits for a cluster: %v", r.Err())
	}
	n.Kill()

	c = product.Form(t, 2)
	n = c.Followers()[0]
	loseOneOfTwo(t, c.Leader(), n)
	n.Restart()
	c.WaitFormed(2)
	c.Leader().Kill()
	rig.Wait(t, "the quorum to be lost", 20*time.Second, func() error {
		return rig.Want("the exit code of status", n.CLI("status", "--timeout", "1s").Code, 1)
	})
	if r := n.CLI("status", "--alive"); r.Code != 0 {
		t.Errorf("status --alive without a quorum: %v", r.Err())
	}
	n.Kill()
	if r := n.CLI("status", "--alive", "--timeout", "1s"); r.Code != 1 {
		t.Errorf("status --alive of a dead node: exit code %d", r.Code)
	}
}

func getJSON(t *testing.T, n *rig.Node, path string, into any) {
	t.Helper()
	if err := n.GetJSON(path, into); err != nil {
		t.Fatal(err)
	}
}
