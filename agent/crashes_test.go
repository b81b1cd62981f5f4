//go:build all

package agent

import (
	"context"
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
	"github.com/wasmatrix/wasmatrix/store/overlay"
)

// crashedTwice returns the log of a node that the guest of a spec has crashed twice.
func crashedTwice(t *testing.T, s *pb.InstanceSpec) crashlog.Log {
	t.Helper()
	dir := t.TempDir()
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
	return crashes
}

// If the node only rejected the order, the leader would send the instance to the next one.
func TestInstanceEndsIfItMovesToANodeThatItHasCrashedTwice(t *testing.T) {
	s := spec(newHost(t, "n0", nil, nil).push(actor(t)), "forever")
	s.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS}
	h, id := newHost(t, "n1", nil, func(c *Config) { c.Crashes = crashedTwice(t, s) }), newID()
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

func TestGuestThatHasCrashedANodeTwiceFailsItsTrialThere(t *testing.T) {
	s := spec(newHost(t, "n0", nil, nil).push(actor(t)), "forever")
	h := newHost(t, "n1", nil, func(c *Config) {
		c.Crashes = crashedTwice(t, s)
		c.Trials.Overlay = func(ctx context.Context, app, dir string, _ bool) (*overlay.Overlay, error) {
			return overlay.Open(ctx, overlay.Config{App: app, Dir: dir})
		}
	})
	h.push(actor(t))
	trial, err := h.trials.RunTrial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	order := &pb.TrialOrder{Fence: fence, Runs: []*pb.TrialRun{{Component: "web", Next: &pb.TrialVersion{Spec: s}}}}
	err = errors.Join(trial.Send(&pb.RunTrialRequest{Order: order}), trial.CloseSend())
	var resp *pb.RunTrialResponse
	for err == nil && resp.GetResult() == nil {
		resp, err = trial.Recv()
	}
	if !strings.Contains(resp.GetResult().GetFailure().GetMessage(), "has crashed this node 2 times") {
		t.Errorf("the trial has ended with %v, %v", resp, err)
	}
}
