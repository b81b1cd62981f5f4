package controlplane

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// StopInstance stops the instances that the references stand for. Instances that have ended already
// are returned unchanged. If a node can't be reached, its instances count as stopped immediately,
// and the node stops them when it returns. The response has a note about that.
func (s *Server) StopInstance(ctx context.Context, req *pb.StopInstanceRequest) (*pb.StopInstanceResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	return l.stopper.stop(ctx, req)
}

// stopper stops instances, wherever they are.
type stopper struct {
	*term

	orders   *orders
	recovery *recovery
}

func (sp *stopper) stop(ctx context.Context, req *pb.StopInstanceRequest) (*pb.StopInstanceResponse, error) {
	ctx, cancel := sp.whileLeading(ctx)
	defer cancel()
	wanted, err := sp.resolveRefs(ctx, req.GetRefs())
	if err != nil {
		return nil, err
	}
	if err := sp.stopReplaced(ctx, wanted); err != nil {
		return nil, err
	}
	sp.plans.StopsBegan(wanted)
	defer sp.plans.StopsEnded(wanted)
	resp := &pb.StopInstanceResponse{}
	byNode := map[string][]*pb.Instance{}
	var ended []*pb.Instance
	for _, i := range wanted {
		if err := sp.waitStarted(ctx, i.GetInstanceId()); err != nil {
			return nil, err
		}
		if now := sp.ledger.Get(i.GetInstanceId()); now != nil { // it may have moved or ended meanwhile
			i = now
		}
		if fact.Live(i.GetStatus()) {
			byNode[i.GetNodeId()] = append(byNode[i.GetNodeId()], i)
		} else {
			ended = append(ended, i)
		}
	}
	stopped, notes, err := sp.stopOnNodes(ctx, byNode, 0)
	if err != nil {
		return nil, err
	}
	if err := sp.orders.confirm(ctx, ended); err != nil {
		return nil, err
	}
	if err := sp.leadsStill(ctx); err != nil {
		return nil, err
	}
	resp.Instances, resp.Notes = slices.Concat(ended, stopped), notes
	sp.durable(resp.GetInstances())
	return resp, nil
}

// resolveRefs returns the instances that the references stand for, without duplicates. If a
// reference matches nothing while the leader is recovering, resolveRefs waits for the end of the
// recovery and tries again.
func (sp *stopper) resolveRefs(ctx context.Context, refs []string) ([]*pb.Instance, error) {
	if len(refs) == 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "nothing to stop: give at least one instance id or name")
	}
	var found []*pb.Instance
	seen := map[string]struct{}{}
	for _, ref := range refs {
		some, err := sp.ledger.ResolveAll(ref)
		if err != nil && sp.recovery.recovering() {
			if err := sp.recovery.waitRecovered(ctx); err != nil {
				return nil, err
			}
			some, err = sp.ledger.ResolveAll(ref)
		}
		if err != nil {
			return nil, refError(err)
		}
		if slices.ContainsFunc(some, live) { // a name also stands for those that ended earlier
			some = slices.DeleteFunc(some, func(i *pb.Instance) bool { return !live(i) })
		}
		for _, i := range some {
			if _, twice := seen[i.GetInstanceId()]; !twice {
				seen[i.GetInstanceId()] = struct{}{}
				found = append(found, i)
			}
		}
	}
	return found, nil
}

func live(i *pb.Instance) bool { return fact.Live(i.GetStatus()) }

// waitStarted waits until a start of the instance that is in progress has ended, so that the stop
// can't overtake it.
func (t *term) waitStarted(ctx context.Context, id string) error {
	call := t.plans.Starting(id)
	if call == nil {
		return nil
	}
	select {
	case <-call.Done():
		return nil
	case <-ctx.Done():
		return t.stillStarting(id, ctx.Err())
	}
}

// stopOnNodes stops live instances on all nodes in parallel. It returns their new records, and a
// note for each node that can't be reached. HTTP requests may take this long to finish; 0 means the
// agents' default.
func (sp *stopper) stopOnNodes(ctx context.Context, byNode map[string][]*pb.Instance,
	finishWithin time.Duration) (stopped []*pb.Instance, notes []string, err error) {
	var (
		wg     sync.WaitGroup
		mu     sync.Mutex // guards stopped, notes and failed
		failed *rpc.Error
	)
	for nodeID, live := range byNode {
		wg.Go(func() {
			ended, note, err := sp.stopOnNode(ctx, nodeID, live, finishWithin)
			mu.Lock()
			defer mu.Unlock()
			stopped = append(stopped, ended...)
			if note != "" {
				notes = append(notes, note)
			}
			if err != nil && failed == nil {
				failed = err
			}
		})
	}
	wg.Wait()
	if failed != nil {
		return stopped, notes, failed
	}
	return stopped, notes, nil
}

func (sp *stopper) stopOnNode(ctx context.Context, nodeID string, live []*pb.Instance,
	finishWithin time.Duration) (_ []*pb.Instance, note string, _ *rpc.Error) {
	name := live[0].GetNodeName()
	m, ok := sp.member(nodeID)
	if !ok || !reachable(m) {
		taken, err := sp.takeStopped(ctx, live)
		if err == nil && name != "" {
			note = fmt.Sprintf("node %s can't be reached; it will stop %s when it is back", name, describe(live))
		}
		return taken, note, err
	}
	unknown, err := sp.orders.orderStop(ctx, m, live, stopOrder{finishWithin: finishWithin})
	if err != nil {
		if sp.ctx.Err() != nil { // the leadership ended during the call
			err = sp.notLeading()
		}
		e := rpc.FromError(err)
		return nil, "", rpc.Errorf(e.Code, "could not stop %s on node %s: %s", describe(live), name, e.Message)
	}
	for _, i := range live {
		_, later := sp.plans.OrderedLater(i) // it may still start elsewhere
		// The node may have only an older record, of a run that ended before the node was lost.
		older := fact.Live(sp.ledger.Get(i.GetInstanceId()).GetStatus())
		if (later || older) && !slices.Contains(unknown, i) {
			unknown = append(unknown, i)
		}
	}
	// The agent rejects later start orders for instances that it doesn't know. The stop still needs
	// a record.
	ended, failed := sp.takeStopped(ctx, unknown)
	for _, i := range live {
		if slices.Contains(unknown, i) {
			continue
		}
		if now := sp.ledger.Get(i.GetInstanceId()); now != nil {
			i = now
		}
		ended = append(ended, i)
	}
	return ended, "", failed
}

// takeStopped stops instances that no node has, or whose node can't be reached. This node's agent
// records them as stopped in the next generation, and reports that to the voters like any other
// change. If an older generation still runs somewhere, it is a duplicate, and is stopped when its
// node reports it.
func (sp *stopper) takeStopped(ctx context.Context, live []*pb.Instance) ([]*pb.Instance, *rpc.Error) {
	taken := make([]*pb.Instance, 0, len(live))
	for _, i := range live {
		// This also applies to orphans: an earlier leader's order to start that generation may
		// still arrive.
		later, _ := sp.plans.OrderedLater(i)
		order := &pb.StartOrder{InstanceId: i.GetInstanceId(), Generation: max(i.GetGeneration(), later) + 1,
			MovedFrom: sp.usages.join(i), Stopped: true}
		out := sp.orders.orderStart(ctx, sp.cfg.NodeID, i.GetSpec(), []*pb.StartOrder{order}, nil)
		rec := out.instances[i.GetInstanceId()]
		if rec == nil {
			e := out.failure(i.GetInstanceId())
			if sp.ctx.Err() != nil {
				e = rpc.FromError(sp.notLeading())
			}
			return taken, rpc.Errorf(e.Code, "could not stop %s: %s", describe([]*pb.Instance{i}), e.Message)
		}
		sp.ledger.NodeAnswered(out.at, rec)
		taken = append(taken, rec)
	}
	return taken, nil
}

// stopOrder describes how an agent stops instances.
type stopOrder struct {
	moved        bool          // they run elsewhere, so the agent deletes their records
	finishWithin time.Duration // how long HTTP requests may take to finish; 0 for the agent's default
}

// orderStop tells an agent to stop instances, and updates the ledger with its records. If moved is
// set, the agent deletes the records instead. If the agent doesn't know an instance, it rejects
// later orders to start it; without moved, these instances are returned.
func (od *orders) orderStop(ctx context.Context, m cluster.Member, instances []*pb.Instance,
	how stopOrder) (unknown []*pb.Instance, err error) {
	agent, err := od.agent(m)
	if err != nil {
		return nil, err
	}
	known := map[string]struct{}{}
	for _, part := range rpc.Parts(instances) { // the agent returns their records
		order := &pb.NodeAgentServiceStopInstanceRequest{Moved: how.moved}
		if how.finishWithin > 0 {
			order.FinishWithin = durationpb.New(how.finishWithin)
		}
		for _, i := range part {
			order.InstanceIds = append(order.InstanceIds, i.GetInstanceId())
			order.Generations = append(order.Generations, i.GetGeneration())
		}
		resp, err := witnessed(ctx, od.term, m.NodeID,
			func(ctx context.Context, fence *pb.Fence) (*pb.NodeAgentServiceStopInstanceResponse, error) {
				order.Fence = fence
				return agent.StopInstance(ctx, order)
			})
		if err != nil {
			return nil, err
		}
		if how.moved {
			continue
		}
		for _, i := range resp.GetInstances() {
			known[i.GetInstanceId()] = struct{}{}
			od.ledger.Heard(i)
		}
		for _, i := range part {
			if _, ok := known[i.GetInstanceId()]; !ok {
				unknown = append(unknown, i)
			}
		}
	}
	return unknown, nil
}

// orderHold tells an agent to stop running an instance that must not run twice and is about to
// start elsewhere. The agent keeps it on hold, and resumes it if this leader says that the other
// start failed.
func (od *orders) orderHold(ctx context.Context, i *pb.Instance) error {
	m, ok := od.member(i.GetNodeId())
	if !ok || !reachable(m) {
		return rpc.Errorf(rpc.CommunicationFailure, "node %s can't be reached", i.GetNodeName())
	}
	agent, err := od.agent(m)
	if err != nil {
		return err
	}
	_, err = agent.StopInstance(ctx, &pb.NodeAgentServiceStopInstanceRequest{
		Fence: od.fenceFor(m.NodeID), InstanceIds: []string{i.GetInstanceId()}, Hold: true,
	})
	return err
}
