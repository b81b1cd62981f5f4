//go:build all

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Two clients start and count instances while five nodes restart one after another. Lists once
// missed instances that were being moved. In another run, a node followed an old leader for half a
// minute: see raftLeader in package cluster.
//
//test:alone
//test:nightly
func TestRollingRestartRejectsNoStartAndKeepsInstancesRunning(t *testing.T) {
	const running = 10
	c := product.Form(t, 5)
	waitVoters(t, c, 3)
	hash := c.Any().Run("--name", "web", "--count", fmt.Sprint(running), "--restart", "always", actor(t), "--",
		"forever")[0].ModuleHash
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	// Like a load balancer, both clients avoid the node that is restarting.
	var (
		mu    sync.Mutex // guards via
		via   = c.Nodes()[1]
		tasks sync.WaitGroup
	)
	asked := func() *rig.Node {
		mu.Lock()
		defer mu.Unlock()
		return via
	}
	starts, counts, unsure, fewest := 0, 0, 0, running
	tasks.Go(func() {
		for ctx.Err() == nil {
			if err := startOnce(asked(), hash); err != nil {
				t.Errorf("start %d: %v", starts, err)
			}
			starts++
			pauseFor(ctx, 20*time.Millisecond)
		}
	})
	tasks.Go(func() {
		for ctx.Err() == nil {
			n, sure, err := countRunning(asked(), "web")
			switch {
			case err != nil:
				t.Errorf("count %d: %v", counts, err)
			case !sure:
				unsure++
			case n < running:
				t.Errorf("count %d: %d of %d instances run", counts, n, running)
				fewest = min(fewest, n)
			}
			counts++
			pauseFor(ctx, 50*time.Millisecond)
		}
	})

	for at, n := range c.Nodes() {
		mu.Lock()
		via = c.Nodes()[(at+1)%5]
		mu.Unlock()
		if code := n.Leave(40 * time.Second); code != 0 {
			t.Errorf("%s exited with code %d", n.Name, code)
		}
		n.Restart()
		c.WaitFormed(5)
	}
	stop()
	tasks.Wait()
	t.Logf("%d starts; %d counts, %d of them during recovery; at least %d of %d instances", starts, counts, unsure,
		fewest, running)
	if starts < 20 || counts-unsure < 20 || unsure > counts/4 {
		t.Errorf("%d starts and %d counts are too few for a result", starts, counts)
	}
}

// startOnce starts an instance that exits immediately. It retries like the command line.
func startOnce(n *rig.Node, hash string) error {
	conn, err := n.Connect()
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // errors don't matter here
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	req := &pb.StartInstanceRequest{
		Spec: &pb.InstanceSpec{
			Name: "once", ModuleHash: hash, Args: []string{"exit", "0"}, MemoryLimitBytes: 1 << 20,
			RestartPolicy: &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER},
		},
		InstanceIds: []string{uuid.Must(uuid.NewV7()).String()},
	}
	return rpc.Retry(ctx, func(ctx context.Context) error {
		resp, err := pb.NewControlPlaneServiceClient(conn).StartInstance(ctx, req)
		if err != nil {
			return err
		}
		for _, f := range resp.GetFailures() {
			return rpc.Errorf(rpc.Code(f.GetErrorCode()), "%s", f.GetMessage())
		}
		return nil
	})
}

// countRunning returns how many instances of a name run, and whether that is certain: a new leader
// first has to ask all agents.
func countRunning(n *rig.Node, name string) (count int, sure bool, err error) {
	conn, err := n.Connect()
	if err != nil {
		return 0, false, err
	}
	defer func() { _ = conn.Close() }() // errors don't matter here
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err = rpc.Retry(ctx, func(ctx context.Context) error {
		count, sure = 0, true
		stream, err := pb.NewControlPlaneServiceClient(conn).ListInstances(ctx, &pb.ListInstancesRequest{Name: name})
		if err != nil {
			return err
		}
		for {
			page, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			sure = sure && !page.GetRecovering() && len(page.GetMissingNodes()) == 0
			for _, i := range page.GetInstances() {
				if i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_RUNNING {
					count++
				}
			}
		}
	})
	return count, sure, err
}

func pauseFor(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
