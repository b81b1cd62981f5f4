//go:build all

package e2e

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// hostileFor is several times as long as it takes to declare a node dead or to elect a leader.
const hostileFor = 12 * time.Second

// Not parallel, because it asserts that there is no election.
//
//test:alone
func TestHostileGuestsCauseNoElectionAndNoDeadNode(t *testing.T) {
	var flags []string
	if rig.Race {
		// Nodes with the race detector need the settings of a slow machine.
		flags = []string{"--timing-multiplier", "3"}
	}
	c := product.Form(t, 3, flags...)
	waitVoters(t, c, 3)
	wasm := actor(t)
	via := c.Any()
	via.Run("--name", "good", "--count", "3", wasm, "--", "tick", "200")
	before := via.Status()
	for _, verb := range []string{"spin", "allocate", "flood", "recurse"} {
		via.Run("--name", verb, "--count", "3", "--restart", "always", "--backoff", "500ms", "--timeout", "60s", wasm, "--", verb)
	}
	slowest := time.Duration(0)
	turn := 0
	rig.Hold(t, "no election and no dead node", hostileFor, func() error {
		turn++
		n := c.Nodes()[turn%3]
		began := time.Now()
		status, err := n.TryStatus()
		slowest = max(slowest, time.Since(began))
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", n.Name, err)
		case status.Term != before.Term:
			return fmt.Errorf("%s reports term %d, want %d", n.Name, status.Term, before.Term)
		case status.Members.Alive != 3:
			return fmt.Errorf("%s sees %d alive", n.Name, status.Members.Alive)
		}
		return nil
	})
	t.Logf("slowest status request: %s", slowest)
	for name, m := range via.Members() {
		if m.State != "alive" {
			t.Errorf("%s is %s", name, m.State)
		}
	}
	for _, n := range c.Nodes() {
		rss, err := n.RSS()
		if err != nil {
			t.Logf("memory of %s: %v", n.Name, err)
		} else if limit := uint64(1500 << 20); rss > limit {
			t.Errorf("%s uses %d MiB", n.Name, rss>>20)
		}
	}
	for _, verb := range []string{"spin", "allocate", "flood", "recurse"} {
		var stopped []rig.Instance
		via.JSON(&stopped, "stop", "--timeout", "30s", verb)
		for _, i := range stopped {
			if i.Status != "stopped" && i.Status != "crashed" {
				t.Errorf("after stop, %s is %s", verb, i.Status)
			}
		}
	}
	for _, i := range waitRunning(t, via, "good", 3) {
		if i.Restarts != 0 {
			t.Errorf("well-behaved instance %s restarted %d times", i.InstanceID, i.Restarts)
		}
	}
}

// An agent rejects orders with a lower term than it has seen, also after a restart. The order comes
// with the certificate of a voter.
func TestOrderWithAMadeUpTermLocksNobodyOut(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	for _, n := range c.Nodes() {
		conn, err := n.Connect()
		if err != nil {
			t.Fatal(err)
		}
		_, err = pb.NewNodeAgentServiceClient(conn).StopInstance(t.Context(), &pb.NodeAgentServiceStopInstanceRequest{
			Fence: &pb.Fence{Term: math.MaxUint64, LeaderId: uuid.NewString(), LeaderAddr: "127.0.0.1:1"},
		})
		if rpc.CodeOf(err) != rpc.StaleLeader {
			t.Errorf("%s answers the order with %v", n.Name, err)
		}
		_ = conn.Close()
	}
	for _, n := range c.Nodes() {
		mustRunOn(t, c.Any(), n)
	}
	last := c.Nodes()[2]
	last.Kill()
	last.Restart()
	c.WaitFormed(3)
	mustRunOn(t, c.Any(), last)
}
