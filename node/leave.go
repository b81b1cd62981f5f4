package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// leaveReserve is the part of the drain timeout that is reserved for transferring leadership and
// vote after the drain.
const leaveReserve = 5 * time.Second

// leave moves the instances to other nodes, stops the rest, and removes the node from the cluster,
// all within the drain timeout. Until load balancers have noticed, the node passes requests on.
// Failures are only logged, since the node leaves anyway.
func (n *node) leave(ctx context.Context) {
	within := n.tuned.Load().DrainTimeout
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	began := time.Now()
	n.cfg.Log.InfoContext(ctx, "leaving the cluster; a second signal ends the node immediately", "timeout", within)
	if n.hasCompany() {
		moving, stop := context.WithTimeout(ctx, max(within-leaveReserve, within/2))
		var balancers sync.WaitGroup
		balancers.Go(func() { n.web.Leave(moving) })
		n.drain(moving)
		balancers.Wait()
		stop()
	}
	n.agent.StopAll(ctx)
	if err := errors.Join(n.handOver(ctx), n.cluster.Leave()); err != nil {
		n.cfg.Log.WarnContext(ctx, "could not leave the cluster cleanly", "err", err)
	}
	n.cfg.Log.InfoContext(ctx, "left", "duration", time.Since(began))
}

// handOver hands over the leadership of all three groups. If another node takes this one's vote, it
// waits until that node has the data.
func (n *node) handOver(ctx context.Context) error {
	var (
		keys, databases error
		groups          sync.WaitGroup
	)
	groups.Go(func() { keys = n.replicas.Resign(ctx) })
	groups.Go(func() { databases = n.databases.Resign(ctx) })
	keepsVote, err := n.cluster.Resign(ctx)
	if groups.Wait(); !keepsVote {
		groups.Go(func() { keys = n.replicas.Leave(ctx) })
		groups.Go(func() { databases = n.databases.Leave(ctx) })
		groups.Wait()
	}
	if keys != nil {
		err = errors.Join(err, fmt.Errorf("hand the keys over: %w", keys))
	}
	if databases != nil {
		err = errors.Join(err, fmt.Errorf("hand the databases over: %w", databases))
	}
	return err
}

// hasCompany reports whether there is another node that could take the instances.
func (n *node) hasCompany() bool {
	for _, m := range n.cluster.Members() {
		if !m.Self && m.State == "alive" {
			return true
		}
	}
	return false
}

func (n *node) drain(ctx context.Context) {
	var resp *pb.DrainNodeResponse
	err := rpc.Retry(ctx, func(ctx context.Context) (err error) {
		resp, err = n.self.DrainNode(ctx, &pb.DrainNodeRequest{Node: n.registration.GetNodeId(), Leave: true})
		return err
	})
	if err != nil {
		n.cfg.Log.WarnContext(ctx, "could not move the instances to other nodes; they are stopped", "err", err)
		return
	}
	for _, u := range resp.GetUnmoved() {
		n.cfg.Log.WarnContext(ctx, "could not move an instance to another node; it is stopped",
			"instance_id", u.GetInstanceId(), "err", u.GetMessage())
	}
	n.cfg.Log.InfoContext(ctx, "moved the instances to other nodes", "moved", len(resp.GetMoved()),
		"unmoved", len(resp.GetUnmoved()))
}
