package instances

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// A start or stop is acknowledged once a majority of the voters has its record, counting the
// instance's own node. Any new leader needs a vote from one of them, and asks a majority for their
// copies before it declares a node lost (nodes/loss.go). Agents wait for that majority before they
// answer an order (agent/witness.go).

// confirmTimeout limits how long a node may take to confirm that a majority of the voters has its
// records. After that the caller should retry, as the node may be declared lost by then.
const confirmTimeout = 3 * time.Second

// confirm waits until a majority of the voters has records that this leader already knew, before
// they are acknowledged: an earlier leader may have failed before that was so. If a node can't be
// asked, this leader's own copy is used.
func (od *orders) confirm(ctx context.Context, known []*pb.Instance) error {
	ofNode := map[string][]*pb.Instance{}
	for _, i := range known {
		ofNode[i.GetNodeId()] = append(ofNode[i.GetNodeId()], i)
	}
	var g errgroup.Group
	for nodeID, some := range ofNode {
		if m, ok := od.nodes.Member(nodeID); ok && view.Reachable(m) {
			g.Go(func() error { return od.confirmOn(ctx, m, some) })
		}
	}
	err := g.Wait()
	if err != nil && od.term.Ctx.Err() != nil { // the leadership ended during the call
		return od.nodes.NotLeading()
	}
	return err
}

func (od *orders) confirmOn(ctx context.Context, m cluster.Member, known []*pb.Instance) error {
	sure, err := od.vouchedFor(ctx, m, known)
	if err != nil {
		return err
	}
	for _, i := range known {
		if !slices.Contains(sure, i) && od.ledger.Holds(i) {
			return rpc.Errorf(rpc.CommunicationFailure, "%s was just given up on node %s; try again",
				view.Describe([]*pb.Instance{i}), m.Name)
		}
	}
	return nil
}

// vouchedFor returns the records that their agent confirms: it has them, or later ones of the same
// instances, on its disk, and a majority of the voters has them too.
func (od *orders) vouchedFor(ctx context.Context, m cluster.Member,
	known []*pb.Instance) (sure []*pb.Instance, err error) {
	agent := od.nodes.Agent(m)
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	generations := map[string]uint64{}
	for _, part := range rpc.Parts(known) { // the agent returns their records
		req := &pb.NodeAgentServiceQueryInstanceRequest{}
		for _, i := range part {
			req.InstanceIds = append(req.InstanceIds, i.GetInstanceId())
		}
		resp, err := leadership.Witnessed(ctx, od.term, m.NodeID,
			func(ctx context.Context, fence *pb.Fence) (*pb.NodeAgentServiceQueryInstanceResponse, error) {
				req.Fence = fence
				return agent.QueryInstance(ctx, req)
			})
		if err != nil {
			e := rpc.FromError(err)
			if ctx.Err() != nil {
				e.Code = rpc.CommunicationFailure
			}
			return nil, rpc.Errorf(e.Code, "%s on node %s: %s", view.Describe(known), m.Name, e.Message)
		}
		for _, i := range resp.GetInstances() {
			generations[i.GetInstanceId()] = i.GetGeneration()
		}
	}
	for _, i := range known {
		if generation, ok := generations[i.GetInstanceId()]; ok && generation >= i.GetGeneration() {
			sure = append(sure, i)
		}
	}
	return sure, nil
}

func (od *orders) durable(all []*pb.Instance) { view.Durable(od.local, od.nodes.SelfID, all) }
