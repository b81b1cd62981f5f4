package operator

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Whoever restarts hosts goes on to the next voter as soon as this node is ready.
func TestNodeThatIsAboutToVoteIsNotReady(t *testing.T) {
	t.Parallel()
	n := startNode(t, "d", 1)
	for _, absent := range []bool{true, false} {
		n.started = time.Now()
		err := n.Ready(t.Context(), &pb.GetClusterStatusResponse{
			Voters: []string{"a", "b", "c"}, Copies: []*pb.DataCopies{{Lacking: []*pb.LackingCopy{{Absent: absent}}}},
		})
		if (err != nil) != absent {
			t.Errorf("a voter is absent: %t; got %v", absent, err)
		}
	}
}

// After a reboot of one of five voters, a load balancer also dropped a healthy host.
func TestNodeStaysReadyWhileItRegainsItsVoteAmongFive(t *testing.T) {
	t.Parallel()
	n := startNode(t, "e", 1)
	waitFor(t, "a leader", func() bool { return n.leading() == nil })
	n.foundKeys(t, n.cfg.NodeID)
	for at, step := range []struct {
		voters         string
		current, ready bool
	}{
		{"a b c", false, true},
		{"a b c d e", false, false}, // after a start
		{"a b c d e", true, true},
		{"a b c", false, true},
		{"a b e", false, false}, // the other two aren't enough
		{"a b c d e", false, true},
		{"a b c d e", true, true},
		{"a b c d e", false, false},
	} {
		n.data.fault.Store("not ready")
		if step.current {
			n.data.fault.Store("")
		}
		err := n.Ready(t.Context(), &pb.GetClusterStatusResponse{Voters: strings.Fields(step.voters)})
		if (err == nil) != step.ready {
			t.Errorf("step %d, %+v: got %v", at, step, err)
		}
		few := []*pb.DataCopies{{Good: []string{"a", "b"}}}
		err = n.Ready(t.Context(), &pb.GetClusterStatusResponse{Voters: strings.Fields(step.voters), Copies: few})
		if err == nil && !step.current && strings.Contains(step.voters, "e") {
			t.Errorf("step %d, %+v: it is ready with only two good copies", at, step)
		}
	}
}

func TestNodeThatIsSetAsideIsNotReady(t *testing.T) {
	t.Parallel()
	nodes := threeVoters(t)
	sick, id := nodes[2], nodes[2].cfg.NodeID
	host := cluster.Host{
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == sick.byID()[id].RPCAddr {
				retry.Pause(ctx, health.Patience)
			}
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
		Usage: func() cluster.Usage { return cluster.Usage{} }, LacksCopy: func() bool { return false },
	}
	var scoring errgroup.Group
	t.Cleanup(func() { must(t, scoring.Wait()) })
	for _, n := range nodes {
		scoring.Go(func() error { return n.cluster.KeepScores(t.Context(), host) })
	}
	waitFor(t, "the node to withdraw", func() bool {
		nodes[0].cluster.Links().Suspect(id)
		return strings.Contains(fmt.Sprint(sick.Ready(t.Context(), nil)), "set aside")
	})
}
