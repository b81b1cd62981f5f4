package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
	sqlreplica "github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/web"
)

// leaveReserve is the part of the drain timeout that is reserved for transferring leadership and
// vote after the drain.
const leaveReserve = 5 * time.Second

// departure has the parts that take leave before a node stops.
type departure struct {
	nodeID    string
	leader    pb.ControlPlaneServiceClient
	web       *web.Server
	agent     *agent.Agent
	cluster   *cluster.Cluster
	replicas  *replica.Group
	databases *sqlreplica.Group
	log       *slog.Logger
}

// finishRuns waits for the scheduled runs in progress. The node stays in the cluster, since they
// need its providers. Meanwhile, its other instances move, because a container runtime may not wait
// as long.
func (d departure) finishRuns(ctx context.Context, await func(), drainWithin time.Duration) {
	d.log.InfoContext(ctx, "waiting for scheduled runs to end; a second signal ends the node immediately")
	if d.hasCompany() {
		_, err := rpc.Ask(ctx, drainWithin, d.leader.DrainNode, &pb.DrainNodeRequest{Node: d.nodeID})
		if err != nil {
			d.log.InfoContext(ctx, "some instances move only after the runs", "err", err)
		}
	}
	await()
}

// leave moves the instances to other nodes, stops the rest, and removes the node from the cluster,
// all within the drain timeout. Until load balancers have noticed, the node passes requests on.
// Failures are only logged, since the node leaves anyway.
func (d departure) leave(ctx context.Context, within time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	began := time.Now()
	d.log.InfoContext(ctx, "leaving the cluster; a second signal ends the node immediately", "timeout", within)
	if d.hasCompany() {
		moving, stop := context.WithTimeout(ctx, max(within-leaveReserve, within/2))
		var balancers sync.WaitGroup
		balancers.Go(func() { d.web.Leave(moving) })
		d.drain(moving)
		balancers.Wait()
		stop()
	}
	d.agent.StopAll(ctx)
	d.endWait(ctx, began.Add(within-min(leaveReserve*4/5, within/3))) // giving up the vote may take 3 s
	if err := errors.Join(d.handOver(ctx), d.cluster.Leave()); err != nil {
		d.log.WarnContext(ctx, "could not leave the cluster cleanly", "err", err)
	}
	d.log.InfoContext(ctx, "left", "duration", time.Since(began))
}

// endWait lets another node replace a voter that the cluster waits for, so that the quorum outlasts
// this node.
func (d departure) endWait(ctx context.Context, until time.Time) {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	replaced, err := d.cluster.EndWait(ctx)
	if voters := d.cluster.Voters(); replaced {
		err = errors.Join(d.replicas.AwaitVoters(ctx, voters), d.databases.AwaitVoters(ctx, voters))
	}
	if err != nil {
		d.log.WarnContext(ctx, "another voter is missing and not replaced yet; data may be unavailable until one returns", "err", err)
	}
}

// handOver hands over the leadership of all three groups. If another node takes this one's vote, it
// waits until that node has the data.
func (d departure) handOver(ctx context.Context) error {
	var (
		keys, databases error
		groups          sync.WaitGroup
	)
	groups.Go(func() { keys = d.replicas.Resign(ctx) })
	groups.Go(func() { databases = d.databases.Resign(ctx) })
	keepsVote, err := d.cluster.Resign(ctx)
	if groups.Wait(); !keepsVote {
		groups.Go(func() { keys = d.replicas.Leave(ctx) })
		groups.Go(func() { databases = d.databases.Leave(ctx) })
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
func (d departure) hasCompany() bool {
	for _, m := range d.cluster.Members() {
		if !m.Self && m.State == "alive" {
			return true
		}
	}
	return false
}

func (d departure) drain(ctx context.Context) {
	var resp *pb.DrainNodeResponse
	err := rpc.Retry(ctx, func(ctx context.Context) (err error) {
		resp, err = d.leader.DrainNode(ctx, &pb.DrainNodeRequest{Node: d.nodeID, Leave: true})
		return err
	})
	if err != nil {
		d.log.WarnContext(ctx, "could not move the instances to other nodes; they are stopped", "err", err)
		return
	}
	for _, u := range resp.GetUnmoved() {
		d.log.WarnContext(ctx, "could not move an instance to another node; it is stopped",
			"instance_id", u.GetInstanceId(), "err", u.GetMessage())
	}
	d.log.InfoContext(ctx, "moved the instances to other nodes", "moved", len(resp.GetMoved()),
		"unmoved", len(resp.GetUnmoved()))
}
