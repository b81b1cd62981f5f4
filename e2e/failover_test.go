//go:build all

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

//test:alone
func TestLeaderKilledUnderLoadLosesAndDuplicatesNoStart(t *testing.T) {
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	leader := c.Leader()
	survivors := c.Followers()
	hash := survivors[0].Run("--name", "warm", "--count", "3", actor(t), "--", "forever")[0].ModuleHash

	// Two clients start instances one after another, each through its own survivor. Like the
	// command line, they retry a start that was not acknowledged.
	var acknowledged, failed atomic.Int64
	var accepted sync.Map // instance id to the name of its node
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var load sync.WaitGroup
	for _, via := range survivors {
		conn, err := via.Connect()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		client := pb.NewControlPlaneServiceClient(conn)
		load.Go(func() {
			for ctx.Err() == nil {
				id := uuid.Must(uuid.NewV7()).String()
				// Not the load's context: a start must finish once it has begun.
				once, cancel := context.WithTimeout(context.Background(), 20*time.Second)
				err := rpc.Retry(once, func(ctx context.Context) error {
					resp, err := client.StartInstance(ctx, &pb.StartInstanceRequest{
						Spec: &pb.InstanceSpec{
							Name: "load", ModuleHash: hash, Args: []string{"forever"}, MemoryLimitBytes: 1 << 20,
							RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER},
						},
						InstanceIds: []string{id},
					})
					if err != nil {
						return err
					}
					for _, f := range resp.GetFailures() {
						// The chosen node died. The start is not acknowledged, and must not be
						// repeated.
						return fmt.Errorf("%s: %s", f.GetErrorCode(), f.GetMessage())
					}
					accepted.Store(id, resp.GetInstances()[0].GetNodeName())
					acknowledged.Add(1)
					return nil
				})
				cancel()
				if err != nil && failed.Add(1) < 10 {
					t.Logf("start through %s failed: %v", via.Name, err)
				}
			}
		})
	}
	rig.Wait(t, "the first 50 starts", 20*time.Second, func() error {
		if n := acknowledged.Load(); n < 50 {
			return fmt.Errorf("%d acknowledged", n)
		}
		return nil
	})
	leader.Kill()
	killed := acknowledged.Load()
	rig.Wait(t, "starts under the next leader", 15*time.Second, func() error {
		if n := acknowledged.Load(); n < killed+50 {
			return fmt.Errorf("%d acknowledged since the kill", n-killed)
		}
		return nil
	})
	stop()
	load.Wait()

	listed := survivors[0].PS("-a", "--name", "load")
	seen := map[string]rig.Instance{}
	for _, i := range listed {
		if _, twice := seen[i.InstanceID]; twice {
			t.Errorf("%s is listed twice", i.InstanceID)
		}
		seen[i.InstanceID] = i
	}
	lost, checked := 0, 0
	accepted.Range(func(id, node any) bool {
		if node == leader.Name {
			return true // lost with its node
		}
		checked++
		if i, ok := seen[id.(string)]; !ok || i.Status != "running" || i.NodeName != node {
			lost++
			t.Errorf("%s was started on %s and is now %+v", id, node, i)
		}
		return true
	})
	t.Logf("%d starts succeeded, %d of them on the survivors, %d lost; %d failed", acknowledged.Load(), checked, lost,
		failed.Load())

	// No survivor runs an instance twice.
	for _, n := range survivors {
		mine := n.PS("-a", "--name", "load", "--node", n.Name)
		ids := map[string]bool{}
		for _, i := range mine {
			ids[i.InstanceID] = true
		}
		if len(ids) != len(mine) {
			t.Errorf("%s lists %d instances with %d ids", n.Name, len(mine), len(ids))
		}
	}
}

//test:alone
func TestPausedLeaderIsReplacedAndReturnsAsFollower(t *testing.T) {
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	first := c.Leader()
	survivors := c.Followers()
	before := survivors[0].Status()
	first.Pause()
	rig.Wait(t, "another leader", 20*time.Second, func() error {
		status, err := survivors[0].TryStatus()
		if err == nil && (status.Leader.Name == first.Name || status.Leader.Name == "" || status.Recovering) {
			err = fmt.Errorf("the leader is %q, recovering %t", status.Leader.Name, status.Recovering)
		}
		return err
	})
	survivors[1].Run("--name", "meanwhile", "--timeout", "20s", actor(t), "--", "forever")
	first.Continue()
	status := c.WaitFormed(3)
	if status.Leader.Name == first.Name || status.Term <= before.Term {
		t.Errorf("%s leads again after its pause: %+v", first.Name, status)
	}
	if got := first.Inspect("meanwhile"); got.Status != "running" {
		t.Errorf("%s lists the new instance as %s", first.Name, got.Status)
	}
}

func TestWithoutQuorumInstancesKeepRunningAndNoneStart(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	c.Any().Run("--name", "steady", "--count", "3", actor(t), "--", "tick", "100")
	last := c.Leader()
	others := c.Followers()
	for _, n := range others {
		n.Kill()
	}
	rig.Wait(t, "the leader to step down", 20*time.Second, func() error {
		status, err := last.TryStatus()
		if e, ok := errors.AsType[*rig.Error](err); ok && e.Code == "NO_LEADER" {
			return nil
		}
		if err == nil {
			err = fmt.Errorf("%s still leads", status.Leader.Name)
		}
		return err
	})
	checkCopy(t, last, others)
	if members := last.Members(); len(members) != 3 {
		t.Errorf("without a leader, members lists %v, want 3 nodes", members)
	}
	r := last.CLI("run", "--timeout", "2s", "--name", "refused", actor(t), "--", "forever")
	if e := r.Reported(); r.Code != 1 || e == nil || e.Code != "NO_LEADER" {
		t.Errorf("run without a quorum: exit code %d, %s", r.Code, r.Stderr)
	}

	others[0].Restart()
	rig.Wait(t, "a quorum of two", 30*time.Second, func() error {
		status, err := last.TryStatus()
		if err == nil && (status.Leader.Name == "" || status.Recovering) {
			err = fmt.Errorf("the leader is %q, recovering %t", status.Leader.Name, status.Recovering)
		}
		return err
	})
	for _, i := range last.PS("--name", "steady", "--node", last.Name) {
		if i.Status != "running" || i.Restarts != 0 {
			t.Errorf("%+v did not keep running without a quorum", i)
		}
	}
	last.Run("--name", "accepted", "--timeout", "20s", actor(t), "--", "forever")
}

// checkCopy checks what a voter answers after it has lost the quorum with the others. One instance
// of steady runs on each node.
func checkCopy(t *testing.T, n *rig.Node, lost []*rig.Node) {
	t.Helper()
	r := n.CLI("ps", "--name", "steady")
	var listed []rig.Instance
	if err := json.Unmarshal([]byte(r.Stdout), &listed); err != nil || r.Code != 0 || len(listed) != 3 ||
		!strings.Contains(r.Stderr, "there has been no leader for ") {
		t.Fatalf("ps: exit code %d, %s%s", r.Code, r.Stdout, r.Stderr)
	}
	for _, i := range listed {
		want := "unknown"
		if i.NodeName == n.Name {
			want = "running"
			if lines := n.Logs("--tail", "1", i.InstanceID); len(lines) != 1 {
				t.Errorf("the output of %s is %v", i.InstanceID, lines)
			}
		}
		if now := n.Inspect(i.InstanceID).Status; i.Status != want || now != want {
			t.Errorf("the instance on %s is listed as %s and shown as %s, want %s", i.NodeName, i.Status, now, want)
		}
	}
	if r := n.CLI("routes"); r.Code != 0 {
		t.Errorf("routes: %v", r.Err())
	}
	r = n.CLI("status")
	var status rig.Status
	if err := json.Unmarshal([]byte(r.Stdout), &status); err != nil || r.Code != 1 || !strings.Contains(r.Stderr, "NO_LEADER") ||
		status.Instances["unknown"] != 2 || len(status.Warnings) == 0 ||
		!strings.Contains(status.Warnings[0], "2 of 3 voters can't be reached") {
		t.Errorf("status: exit code %d, %s%s", r.Code, r.Stdout, r.Stderr)
	}
	rig.Wait(t, "an event that explains why nothing moves", 20*time.Second, func() error {
		for _, e := range n.Events() {
			if e.Type == "leader.lost" && strings.Contains(e.Details["reason"], lost[0].Name) {
				return nil
			}
		}
		return errors.New("there is no such event")
	})
}

func TestLeavingLeaderHandsOverAndMovesItsInstances(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	c.Any().Run("--name", "steady", "--count", "6", actor(t), "--", "forever")
	leader := c.Leader()
	survivors := c.Followers()
	if code := leader.Leave(40 * time.Second); code != 0 {
		t.Fatalf("%s exited with code %d", leader.Name, code)
	}
	began := time.Now()
	survivors[0].Run("--name", "next", actor(t), "--", "forever")
	t.Logf("an instance started %s after the leader exited", time.Since(began).Round(time.Millisecond))
	listed := waitRunning(t, survivors[1], "steady", 6)
	for _, i := range listed {
		if i.NodeName == leader.Name {
			t.Errorf("%s is listed on %s, which left", i.InstanceID, leader.Name)
		}
	}
	if !slices.ContainsFunc(listed, func(i rig.Instance) bool {
		return i.Generation > listed[0].Generation || listed[0].Generation > i.Generation
	}) {
		t.Error("no instance has a higher generation after the move")
	}
	if m := survivors[0].Members()[leader.Name]; m.State != "left" {
		t.Errorf("after a graceful exit, %s is %q, want left", leader.Name, m.State)
	}
}

func TestSecondSignalExitsImmediately(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	n := c.Nodes()[1]
	// The drain can't finish while the other node is paused.
	c.Nodes()[0].Pause()
	defer c.Nodes()[0].Continue()
	n.Signal(15)
	rig.Wait(t, "the first signal to be logged", 10*time.Second, func() error {
		if !strings.Contains(n.Log(), "second signal") {
			return fmt.Errorf("the log does not mention a second signal")
		}
		return nil
	})
	n.Signal(15)
	if code := n.WaitExit(5 * time.Second); code == 0 {
		t.Error("exit code 0 after an aborted shutdown")
	}
}
