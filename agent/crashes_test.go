//go:build all

package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/crashlog"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// If the node only rejected the order, the leader would send the instance to the next one.
func TestInstanceEndsIfItMovesToANodeThatItHasCrashedTwice(t *testing.T) {
	s, dir := spec(newHost(t, "n0", nil, nil).push(actor(t)), "forever"), t.TempDir()
	s.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}
	report := fmt.Appendf(nil, "goroutine 1 [running] {guest: %q}:\n", guestOf(&pb.Instance{Spec: s}))
	var crashes crashlog.Log
	for _, ago := range []time.Duration{time.Hour, time.Minute} {
		path := filepath.Join(dir, "pending")
		err := errors.Join(os.WriteFile(path, report, 0o600), os.Chtimes(path, time.Time{}, time.Now().Add(-ago)))
		if err == nil {
			crashes, err = crashlog.Open(dir, slog.New(slog.DiscardHandler))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	h, id := newHost(t, "n1", nil, func(c *Config) { c.Crashes = crashes }), newID()
	h.push(actor(t))
	resp, err := h.client.StartInstance(t.Context(), &pb.NodeAgentServiceStartInstanceRequest{
		Fence: fence, Spec: s, Orders: []*pb.StartOrder{{InstanceId: id, Generation: 2, MovedFrom: &pb.Instance{}}},
	})
	if err != nil || len(resp.GetFailures()) > 0 {
		t.Fatal(resp, err)
	}
	if rec := h.waitFor(id, crashed); !strings.Contains(rec.GetLastError(), "has crashed this node 2 times") {
		t.Errorf("it ended with %q", rec.GetLastError())
	}
}
