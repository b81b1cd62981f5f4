//go:build all

package e2e

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A new leader has the history from before its election, because all voters collect it.
//
//test:nightly
func TestNewLeaderHasTheHistoryOfVitals(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	n := c.Any()
	n.Run("--name", "counter", "--restart", "always", "--capability", "kv=kv:read,kv:write", caller(t), "--", "count", "n")
	runFailing(t, n, "--name", "fails", "--restart", "never", actor(t), "--", "exit", "3")

	rig.Wait(t, "calls in the last minute", 40*time.Second, func() error {
		var kv api.Provider
		if err := n.TryJSON(&kv, "provider", "inspect", "kv"); err != nil {
			return err
		}
		if kv.Calls.CallsPerSecond <= 0 || kv.Calls.LatencyP50Seconds == nil || *kv.Calls.LatencyP99Seconds > 10 {
			return fmt.Errorf("calls are %+v", kv.Calls)
		}
		return nil
	})
	rig.Wait(t, "the vitals of all nodes", 20*time.Second, func() error {
		var members []api.Member
		if err := n.TryJSON(&members, "members"); err != nil {
			return err
		}
		starts, crashes := uint64(0), uint64(0)
		for _, m := range members {
			v := m.Vitals
			if v == nil || v.ResidentBytes < 10<<20 || v.CPUUsedCores <= 0 || v.CPUUsedCores > float64(v.CPUCores) ||
				m.MaxInstances == 0 || m.MaxMemoryBytes == 0 {
				return fmt.Errorf("node %s: %+v, %+v", m.Name, m, v)
			}
			starts, crashes = starts+v.Starts, crashes+v.Crashes
		}
		return rig.Want("starts and crashes", fmt.Sprint(starts, crashes), "2 1")
	})

	// Each voter takes a sample every five seconds. When the leader has two with all data, every
	// voter has at least one.
	var before *pb.GetHistoryResponse
	rig.Wait(t, "a sample on all voters", 40*time.Second, func() error {
		before = history(t, n)
		return rig.Want("two complete samples", complete(before) >= 2, true)
	})
	c.Leader().Kill()
	killed := time.Now()
	after := history(t, c.Any())
	first := after.GetSamples()[0].GetTime().AsTime()
	if !first.Before(killed) {
		t.Errorf("the new leader has %d samples, starting at %v; the old one, killed at %v, had %d",
			len(after.GetSamples()), first, killed, len(before.GetSamples()))
	}
	if complete(after) == 0 {
		t.Errorf("the new leader has no complete sample: %v", after.GetSamples())
	}
}

// complete counts the samples that include calls, running and crashed instances.
func complete(h *pb.GetHistoryResponse) (n int) {
	for _, s := range h.GetSamples() {
		if s.GetCalls().GetCallsPerSecond() > 0 && s.GetInstances()["running"] > 0 && s.GetInstances()["crashed"] == 1 {
			n++
		}
	}
	return n
}

// history waits until a node has samples.
func history(t *testing.T, via *rig.Node) (h *pb.GetHistoryResponse) {
	t.Helper()
	conn, err := via.Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	rig.Wait(t, "the history of "+via.Name, 30*time.Second, func() (err error) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		h, err = pb.NewControlPlaneServiceClient(conn).GetHistory(ctx, &pb.GetHistoryRequest{})
		if err == nil && len(h.GetSamples()) == 0 {
			err = errors.New("no samples yet")
		}
		return err
	})
	return h
}
