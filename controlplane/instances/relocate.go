package instances

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/trace"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// relocateAtOnce limits how many instances of lost nodes are started elsewhere in parallel.
	relocateAtOnce = 64
	// relocateAgain is the delay before another attempt, if no node had capacity or the chosen node
	// did not answer.
	relocateAgain = time.Second
	// RelocateTimeout limits one order to a node. A node that needs longer to fetch and compile the
	// module gets the order again.
	RelocateTimeout = 45 * time.Second
)

// Mover moves instances off lost and drained nodes, and stops the copies that are left over.
type Mover struct {
	term     *leadership.Term
	nodes    *view.Directory
	cluster  view.Cluster
	fsm      *raftfsm.FSM
	peers    *rpc.Peers
	local    view.LocalAgent
	ledger   *ledger.Ledger
	plans    *ledger.Term
	usages   *view.Usages
	usage    *view.UsageReader
	metrics  *view.Metrics
	log      *slog.Logger
	tracer   trace.Tracer
	evictor  *Evictor
	leases   *Leases
	modules  *modules.Keeper
	orders   *orders
	placer   *Placer
	recovery *leadership.Recovery
	router   *routing.Router

	spareNodes func() (nodeIDs []string)
	// leaving has a [copyID] as its key for each copy that a move in progress will stop.
	leaving   sync.Map
	gathering singleflight.Group // by instance id
}

// copyID identifies the copy of an instance on one node.
type copyID struct{ instanceID, nodeID string }

func copyIDOf(i *pb.Instance) copyID { return copyID{i.GetInstanceId(), i.GetNodeId()} }

// Relocate starts the instances of lost nodes on other nodes, while this node leads. Instances that
// no node can take wait, with the reason in their record. Previews get what production leaves.
func (mv *Mover) Relocate() {
	if mv.recovery.WaitRecovered(mv.term.Ctx) != nil {
		// before that, an instance may already run on a node that has not been asked
		return
	}
	var g errgroup.Group
	g.SetLimit(relocateAtOnce)
	defer func() { _ = g.Wait() }() // they return no errors: failures are retried
	for {
		waiting, changed := mv.ledger.Waiting()
		leased := time.Until(mv.leases.endsBy(mv.leases.over))
		production, previews := placement.SplitPreviews(waiting)
		held := slices.ContainsFunc(production, mv.awaitsLease)
		evicted := mv.relocateAll(&g, production)
		if evicted == nil && !held {
			mv.relocateAll(&g, previews)
		}
		var again <-chan time.Time
		if len(waiting) > 0 {
			pause := relocateAgain
			if leased > 0 {
				pause = min(pause, leased)
			}
			changed, again = evicted, time.After(pause)
		}
		select {
		case <-changed:
		case <-again:
		case <-mv.term.Ctx.Done():
			return
		}
	}
}

// relocateAll reserves nodes for instances, and starts them in the background. If an instance waits
// for an eviction, it returns a channel that is closed when that has ended.
func (mv *Mover) relocateAll(g *errgroup.Group, waiting []*pb.Instance) (evicted <-chan struct{}) {
	for _, i := range waiting {
		call, again := mv.reserveRelocation(i)
		if call != nil {
			g.Go(func() error { mv.relocateOne(i, call); return nil })
		}
		evicted = cmp.Or(evicted, again)
	}
	return evicted
}

func (mv *Mover) relocateOne(i *pb.Instance, call *ledger.Call) {
	// it belongs to no request, but is traced like one
	ctx := tracing.WithCorrelationID(mv.term.Ctx, tracing.NewCorrelationID())
	ctx, span := tracing.Begin(ctx, mv.tracer, "relocate instance", trace.SpanKindInternal,
		tracing.InstanceID.String(i.GetInstanceId()), tracing.InstanceName.String(i.GetSpec().GetName()))
	defer span.End()
	id, reserved := i.GetInstanceId(), call.Reserved()
	order := &pb.StartOrder{InstanceId: id, Generation: reserved.GetGeneration(), Proof: reserved.GetProof(),
		MovedFrom: mv.usages.Join(call.From)}
	mv.orders.settle(call, mv.orderRelocation(ctx, reserved, order))
	if call.Failure != nil {
		tracing.Fail(ctx, call.Failure.GetErrorCode(), call.Failure.GetMessage())
		mv.metrics.RelocationsFailed.Inc()
		mv.log.WarnContext(ctx, "could not start an instance of a lost node on another node; retrying",
			"instance_id", id, "name", i.GetSpec().GetName(), "peer", reserved.GetNodeName(), "err", call.Failure.GetMessage())
		return
	}
	mv.metrics.Relocations.Inc()
	mv.local.RecordEvent(&pb.Event{
		Type: "instance.relocated", NodeId: reserved.GetNodeId(), InstanceId: id, Name: i.GetSpec().GetName(),
		Details: tracing.Details(ctx, map[string]string{"to": reserved.GetNodeName(), "reason": call.From.GetLastError()}),
	})
}

// orderRelocation orders the chosen node to start the instance. It repeats the order while the node
// is alive and still preparing, unless a stop waits for the result.
func (mv *Mover) orderRelocation(ctx context.Context, reserved *pb.Instance, order *pb.StartOrder) startOutcome {
	for {
		mv.holdOtherCopy(ctx, reserved)
		sources := mv.modules.Sources(reserved.GetSpec(), nil)
		timed, cancel := context.WithTimeout(ctx, RelocateTimeout)
		out := mv.orders.orderStart(timed, reserved.GetNodeId(), reserved.GetSpec(), []*pb.StartOrder{order}, sources)
		preparing := out.err != nil && timed.Err() != nil && ctx.Err() == nil && mv.nodes.Orderable(reserved.GetNodeId())
		cancel()
		if !preparing || mv.plans.Stopping(reserved.GetInstanceId()) {
			return out
		}
	}
}

// holdOtherCopy interrupts a copy that a retry has started on a third node, if the instance must
// not run twice. The new copy waits for that one, which is only stopped once the new one runs.
func (mv *Mover) holdOtherCopy(ctx context.Context, reserved *pb.Instance) {
	other := mv.ledger.Shown(reserved.GetInstanceId())
	if !fact.StopsOnPartition(other.GetSpec()) || other.GetNodeId() == "" || other.GetNodeId() == reserved.GetNodeId() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, view.CallTimeout)
	defer cancel()
	if err := mv.orders.orderHold(ctx, other); err != nil {
		mv.log.WarnContext(ctx, "could not interrupt an earlier copy of an instance; retrying",
			"instance_id", other.GetInstanceId(), "peer", other.GetNodeName(), "err", err)
	}
}

// reserveRelocation chooses a node for an instance without one, and reserves capacity there. It
// prefers nodes that have compiled the module. It returns no call if there is nothing to do now.
// again is the result of [evictor.try].
func (mv *Mover) reserveRelocation(i *pb.Instance) (call *ledger.Call, again <-chan struct{}) {
	if mv.awaitsLease(i) || mv.term.Ctx.Err() != nil {
		return nil, nil
	}
	only, suspected := mv.checkLosses(i)
	choose := func(now ledger.Now, count int) ([]ledger.Node, error) {
		if suspected != nil {
			return nil, suspected
		}
		candidates := placement.OnlySpare(mv.placer.Candidates(now, i), only)
		return placement.Place(mv.modules.MarkReady(candidates, i.GetSpec()), i.GetSpec(), count)
	}
	again, err := mv.evictor.Try(i.GetSpec().GetName(), func() (err error) {
		call, err = mv.plans.Relocate(i, mv.nodes.Orderable, choose)
		return err
	})
	if err != nil && !errors.Is(err, ledger.ErrOver) { // the instance's record has the reason
		mv.placer.countRefusal(err)
	}
	return call, again
}

// awaitsLease reports whether an instance must not run twice, and its lost node may still run it.
func (mv *Mover) awaitsLease(i *pb.Instance) bool {
	return fact.StopsOnPartition(i.GetSpec()) && i.GetNodeId() == "" && time.Now().Before(mv.leases.endsBy(mv.leases.over))
}

// checkLosses applies [placement.CheckLosses] to an instance. Lost nodes don't count once they are
// back, or an operator has dealt with them.
func (mv *Mover) checkLosses(i *pb.Instance) (only []string, _ error) {
	if len(i.GetLostNodeIds()) < 2 {
		return nil, nil
	}
	var down []placement.Loss
	for _, id := range i.GetLostNodeIds() {
		n, _ := mv.fsm.Node(id)
		if n.GetState() == pb.NodeState_NODE_STATE_LOST &&
			!view.GivenUp(n, mv.fsm.Security()) && !mv.nodes.Replaced(view.Unseen(n)) {
			down = append(down, placement.Loss{Name: n.GetName(), At: n.GetLostAt().AsTime()})
		}
	}
	alive := 0
	for _, m := range mv.cluster.Members() {
		if m.State == "alive" {
			alive++
		}
	}
	return placement.CheckLosses(down, alive, mv.spareNodes(), time.Now())
}

// Warnings names the first instances that wait because they may have ended their nodes.
func (mv *Mover) Warnings() (all []string) {
	for _, i := range mv.ledger.OnNode("") {
		if _, err := mv.checkLosses(i); err != nil && fact.Live(i.GetStatus()) {
			all = append(all, fmt.Sprintf("an instance of %s waits: %v", i.GetSpec().GetName(), err))
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	return all[:min(len(all), view.MostNamed)]
}
