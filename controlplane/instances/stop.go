package instances

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Stopper stops instances, wherever they are.
type Stopper struct {
	term     *leadership.Term
	nodes    *view.Directory
	fsm      *raftfsm.FSM
	ledger   *ledger.Ledger
	plans    *ledger.Term
	usages   *view.Usages
	orders   *orders
	recovery *leadership.Recovery
}

// Stop stops the instances that a request names, and returns when most voters have their records.
func (sp *Stopper) Stop(ctx context.Context, req *pb.StopInstanceRequest) (*pb.StopInstanceResponse, error) {
	ctx, cancel := sp.term.WhileLeading(ctx)
	defer cancel()
	wanted, err := sp.ResolveRefs(ctx, req.GetRefs())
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
	var ended, doubtful []*pb.Instance
	unseen := sp.AnyUnseen()
	for _, i := range wanted {
		if err := sp.term.WaitStarted(ctx, i.GetInstanceId()); err != nil {
			return nil, err
		}
		if now := sp.ledger.Get(i.GetInstanceId()); now != nil { // it may have moved or ended meanwhile
			i = now
		}
		switch {
		case fact.Live(i.GetStatus()):
			byNode[i.GetNodeId()] = append(byNode[i.GetNodeId()], i)
		case unseen && i.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_CRASHED:
			// An earlier leader may have started it on the silent node, too. Only a stop wins over that
			// copy.
			doubtful = append(doubtful, i)
		default:
			ended = append(ended, i)
		}
	}
	stopped, notes, err := sp.stopOnNodes(ctx, byNode, 0)
	if err != nil {
		return nil, err
	}
	taken, failed := sp.takeStopped(ctx, doubtful)
	if failed != nil {
		return nil, failed
	}
	if err := sp.orders.confirm(ctx, ended); err != nil {
		return nil, err
	}
	if err := sp.term.LeadsStill(ctx); err != nil {
		return nil, err
	}
	resp.Instances, resp.Notes = slices.Concat(ended, taken, stopped), notes
	sp.orders.durable(resp.GetInstances())
	return resp, nil
}

// ResolveRefs returns the instances that the references stand for, without duplicates. If a
// reference matches nothing while the leader is recovering, ResolveRefs waits for the end of the
// recovery and tries again.
func (sp *Stopper) ResolveRefs(ctx context.Context, refs []string) ([]*pb.Instance, error) {
	if len(refs) == 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest, "nothing to stop: give at least one instance id or name")
	}
	var found []*pb.Instance
	seen := map[string]struct{}{}
	for _, ref := range refs {
		some, err := sp.ledger.ResolveAll(ref)
		if err != nil && sp.recovery.Recovering() {
			if err := sp.recovery.WaitRecovered(ctx); err != nil {
				return nil, err
			}
			some, err = sp.ledger.ResolveAll(ref)
		}
		if err != nil {
			return nil, view.RefError(err)
		}
		if slices.ContainsFunc(some, view.Live) { // a name also stands for those that ended earlier
			some = slices.DeleteFunc(some, func(i *pb.Instance) bool { return !view.Live(i) })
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

// stopOnNodes stops live instances on all nodes in parallel. It returns their new records, and a
// note for each node that can't be reached. HTTP requests may take this long to finish; 0 means the
// agents' default.
func (sp *Stopper) stopOnNodes(ctx context.Context, byNode map[string][]*pb.Instance,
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

func (sp *Stopper) stopOnNode(ctx context.Context, nodeID string, live []*pb.Instance,
	finishWithin time.Duration) (_ []*pb.Instance, note string, _ *rpc.Error) {
	name := live[0].GetNodeName()
	m, ok := sp.nodes.Member(nodeID)
	if !ok || !view.Reachable(m) {
		taken, err := sp.takeStopped(ctx, live)
		if err == nil && name != "" {
			note = fmt.Sprintf("node %s can't be reached; it will stop %s when it is back", name, view.Describe(live))
		}
		return taken, note, err
	}
	unknown, err := sp.orders.orderStop(ctx, m, live, stopOrder{finishWithin: finishWithin})
	if err != nil {
		if sp.term.Ctx.Err() != nil { // the leadership ended during the call
			err = sp.nodes.NotLeading()
		}
		e := rpc.FromError(err)
		return nil, "", rpc.Errorf(e.Code, "could not stop %s on node %s: %s", view.Describe(live), name, e.Message)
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
func (sp *Stopper) takeStopped(ctx context.Context, live []*pb.Instance) ([]*pb.Instance, *rpc.Error) {
	taken := make([]*pb.Instance, 0, len(live))
	for _, i := range live {
		// This also applies to orphans: an earlier leader's order to start that generation may
		// still arrive.
		later, _ := sp.plans.OrderedLater(i)
		order := &pb.StartOrder{InstanceId: i.GetInstanceId(), Generation: max(i.GetGeneration(), later) + 1,
			MovedFrom: sp.usages.Join(i), Stopped: true}
		out := sp.orders.orderStart(ctx, sp.nodes.SelfID, i.GetSpec(), []*pb.StartOrder{order}, nil)
		rec := out.instances[i.GetInstanceId()]
		if rec == nil {
			e := out.failure(i.GetInstanceId())
			if sp.term.Ctx.Err() != nil {
				e = rpc.FromError(sp.nodes.NotLeading())
			}
			return taken, rpc.Errorf(e.Code, "could not stop %s: %s", view.Describe([]*pb.Instance{i}), e.Message)
		}
		sp.ledger.NodeAnswered(out.at, rec)
		taken = append(taken, rec)
	}
	return taken, nil
}

// stopReplaced stops what some instances replace, before they are stopped themselves. Otherwise,
// the old instances would take over again.
func (sp *Stopper) stopReplaced(ctx context.Context, wanted []*pb.Instance) error {
	var old []*pb.Instance
	// A copy of a silent node may be outdated, too, if the voter with a newer one has restarted.
	unseen := sp.AnyUnseen()
	for _, i := range wanted {
		now := sp.ledger.Shown(i.GetInstanceId())
		if fact.Live(now.GetStatus()) && now.GetStartedAt() != nil && !ledger.FailsAtOnce(now) { // otherwise, the old ones go on
			old = append(old, sp.ledger.ReplacedBy(now, unseen, time.Now())...)
		}
	}
	return sp.stopStarted(ctx, old)
}

// stopStarted waits for the starts and moves of instances, and then stops them.
func (sp *Stopper) stopStarted(ctx context.Context, stops []*pb.Instance) error {
	sp.plans.StopsBegan(stops)
	defer sp.plans.StopsEnded(stops)
	for _, i := range stops {
		if err := sp.term.WaitStarted(ctx, i.GetInstanceId()); err != nil {
			return err
		}
	}
	return sp.StopNow(ctx, stops, 0)
}

// AnyUnseen reports whether a node has not told this leader what it runs.
func (sp *Stopper) AnyUnseen() bool {
	return slices.ContainsFunc(sp.fsm.Nodes(), func(n *pb.Node) bool {
		return !view.Gone(n) && !sp.recovery.HasAnswered(n.GetNodeId())
	})
}

// StopNow stops instances on the nodes where they are now.
func (sp *Stopper) StopNow(ctx context.Context, stops []*pb.Instance, finishWithin time.Duration) error {
	byNode := map[string][]*pb.Instance{}
	for _, i := range stops {
		if now := cmp.Or(sp.ledger.Get(i.GetInstanceId()), i); fact.Live(now.GetStatus()) {
			byNode[now.GetNodeId()] = append(byNode[now.GetNodeId()], now)
		}
	}
	_, _, err := sp.stopOnNodes(ctx, byNode, finishWithin)
	return err
}
