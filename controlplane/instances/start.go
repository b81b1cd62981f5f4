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

	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/modules"
	"github.com/wasmatrix/wasmatrix/controlplane/providers"
	"github.com/wasmatrix/wasmatrix/controlplane/routing"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Starter starts instances for the first time.
type Starter struct {
	term      *leadership.Term
	nodes     *view.Directory
	fsm       *raftfsm.FSM
	ledger    *ledger.Ledger
	plans     *ledger.Term
	log       *slog.Logger
	apps      Apps
	leases    *Leases
	modules   *modules.Keeper
	notary    *leadership.Notary
	orders    *orders
	placer    *Placer
	providers *providers.Keeper
	recovery  *leadership.Recovery
	router    *routing.Router
}

// Apps tells a start how its instances relate to the releases of apps.
type Apps interface {
	// Owner returns the app that has a component with this name of instances, or "".
	Owner(name string) string
	// ReleaseOf returns the number of the release to which a new instance belongs.
	ReleaseOf(spec *pb.InstanceSpec) uint32
	// CheckRoutes returns an error if a route of a spec belongs to other instances or to an app.
	CheckRoutes(routed []*pb.Instance, spec *pb.InstanceSpec) error
}

// Start starts instances. sources are the records from which their spec is derived, if any.
func (st *Starter) Start(ctx context.Context, req *pb.StartInstanceRequest,
	sources ...*pb.Instance) (*pb.StartInstanceResponse, error) {
	most := rpc.PartLength(req.GetSpec()) // the response has the spec of each instance
	req = &pb.StartInstanceRequest{Spec: fact.WithDefaults(req.GetSpec()), InstanceIds: req.GetInstanceIds(),
		ModuleNodeIds: req.GetModuleNodeIds()}
	if err := validateStart(req, most); err != nil {
		return nil, err
	}
	req.Spec.App, req.Spec.EarlierFiles = st.apps.Owner(fact.DataName(req.GetSpec())), nil
	req.Spec.Release = st.apps.ReleaseOf(req.GetSpec())
	if fact.TraitsOf(req.GetSpec()).Files {
		req.Spec.EarlierFiles = fact.EarlierFiles(req.GetSpec(), st.notary.OnlyProven(st.ledger.Routed()))
	}
	ctx, cancel := st.term.WhileLeading(ctx)
	defer cancel()
	unknown := view.AnyUnknown(st.ledger, req.GetInstanceIds())
	if err := st.providers.ReadyGrants(ctx, req.GetSpec(), unknown); err != nil {
		return nil, err
	}
	if unknown {
		if err := st.recovery.WaitRecovered(ctx); err != nil {
			return nil, err
		}
		if err := st.leases.waitEnded(ctx, req.GetSpec()); err != nil {
			return nil, err
		}
	}
	_, placing := tracing.Start(ctx, "place", tracing.InstanceName.String(req.GetSpec().GetName()),
		tracing.ModuleHash.String(req.GetSpec().GetModuleHash()))
	calls, mine, err := st.ReserveStarts(req, sources...)
	if placing.IsRecording() {
		placing.SetAttributes(tracing.PlacedOn.StringSlice(nodesOf(mine)))
	}
	rpc.EndSpan(placing, err)
	if err != nil {
		return nil, err
	}
	st.carryOut(ctx, req, mine)

	resp := &pb.StartInstanceResponse{}
	var known []*pb.Instance
	for _, id := range req.GetInstanceIds() {
		call := calls[id]
		select {
		case <-call.Done():
		case <-ctx.Done():
			return nil, st.term.StillStarting(id, ctx.Err())
		}
		switch {
		case call.Failure != nil && Retryable(call.Failure):
			// Return this as the error of the call, so that the client retries with the same ids.
			return nil, rpc.Errorf(rpc.Code(call.Failure.GetErrorCode()), "instance %s: %s", id, call.Failure.GetMessage())
		case call.Failure != nil:
			resp.Failures = append(resp.Failures, call.Failure)
		default:
			resp.Instances = append(resp.Instances, call.Instance)
			if call.Known {
				known = append(known, call.Instance)
			}
		}
	}
	if err := st.orders.confirm(ctx, known); err != nil {
		return nil, err
	}
	if !st.term.AnsweredInTerm(calls) {
		if err := st.term.LeadsStill(ctx); err != nil {
			return nil, err
		}
	}
	st.orders.durable(resp.GetInstances())
	if len(resp.GetInstances()) > 0 {
		st.modules.Started(resp.GetInstances()[0].GetSpec())
	}
	if fact.ServesHTTP(req.GetSpec()) && len(resp.GetInstances()) > 0 {
		st.router.Announce(ctx) // so that the next request finds the instances on any node
	}
	return resp, nil
}

func nodesOf(calls []*ledger.Call) []string {
	names := make([]string, 0, len(calls))
	for _, call := range calls {
		names = append(names, call.Reserved().GetNodeName())
	}
	return view.Unique(names)
}

func validateStart(req *pb.StartInstanceRequest, most int) error {
	if err := fact.ValidateSpec(req.GetSpec()); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	n := len(req.GetInstanceIds())
	if n == 0 || n > most {
		return rpc.Errorf(rpc.InvalidRequest, "can't start %d such instances in one request: want 1 to %d", n, most)
	}
	seen := make(map[string]struct{}, n)
	for _, id := range req.GetInstanceIds() {
		if !fact.ValidID(id) {
			return rpc.Errorf(rpc.InvalidRequest, "instance id %q is invalid: want a UUID in lower case", id)
		}
		if _, twice := seen[id]; twice {
			return rpc.Errorf(rpc.InvalidRequest, "instance id %s appears twice in the request", id)
		}
		seen[id] = struct{}{}
	}
	return nil
}

// ReserveStarts returns a call for each id. It chooses nodes for the ids that are new, and reserves
// capacity there. mine are the calls for which the caller must send orders.
func (st *Starter) ReserveStarts(req *pb.StartInstanceRequest,
	sources ...*pb.Instance) (calls map[string]*ledger.Call, mine []*ledger.Call, err error) {
	spec := req.GetSpec()
	choose := func(now ledger.Now, count int) ([]ledger.Node, error) {
		if err := cmp.Or(CheckSecrets(st.fsm.Secret, spec), st.notary.CheckSources(spec, sources)); err != nil {
			return nil, err
		}
		if len(spec.GetReplaces()) > 0 {
			others := slices.DeleteFunc(now.Named(spec.GetName()), func(i *pb.Instance) bool {
				return slices.Contains(req.GetInstanceIds(), i.GetInstanceId())
			})
			if err := checkUpdate(others, spec); err != nil {
				return nil, err
			}
		}
		if fact.UsesDisk(spec) && len(spec.GetReplaces()) == 0 {
			others := slices.DeleteFunc(now.Named(spec.GetName()), func(i *pb.Instance) bool {
				return !fact.Live(i.GetStatus()) || slices.Contains(req.GetInstanceIds(), i.GetInstanceId())
			})
			if err := fact.ValidateLoose(spec, len(others)+len(req.GetInstanceIds())); err != nil {
				return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
			}
		}
		if fact.ServesHTTP(spec) {
			if err := st.apps.CheckRoutes(now.Routed(), spec); err != nil {
				return nil, err
			}
		}
		if fact.StopsOnPartition(spec) && st.leases.lostRunFor() > 0 {
			// declared lost after the wait had ended
			return nil, rpc.Errorf(rpc.CommunicationFailure,
				"a node that was just declared lost may still run the instance, which must not run twice "+
					"(on_partition stop); try again")
		}
		nodes, err := st.placer.Choose(&pb.Instance{Spec: spec})(now, count)
		if err != nil {
			return nil, st.placer.Unplaced(err)
		}
		return nodes, nil
	}
	calls, mine, err = st.plans.Start(ledger.Start{IDs: req.GetInstanceIds(), Spec: spec, Sources: sources, Choose: choose,
		Reachable: st.nodes.Orderable, Left: st.nodes.HasLeft, MayRun: mayRunUnreachably}, time.Now())
	if errors.Is(err, ledger.ErrOver) {
		return nil, nil, st.nodes.NotLeading()
	}
	return calls, mine, err
}

func mayRunUnreachably(reserved *pb.Instance) *pb.StartFailure {
	return &pb.StartFailure{InstanceId: reserved.GetInstanceId(), ErrorCode: string(rpc.CommunicationFailure), Message: fmt.Sprintf(
		"node %s can't be reached and may already run the instance, which must not run twice "+
			"(on_partition stop); if the node is declared lost, the instance starts elsewhere", reserved.GetNodeName())}
}

// carryOut sends the reservations to their agents, to all nodes in parallel, and completes their
// calls.
func (st *Starter) carryOut(ctx context.Context, req *pb.StartInstanceRequest, mine []*ledger.Call) {
	type batch struct {
		nodeID string
		spec   *pb.InstanceSpec // a repeated order has the spec of the first one, which its proof covers
	}
	batches := map[batch][]*ledger.Call{}
	for _, call := range mine {
		b := batch{call.Reserved().GetNodeId(), call.Reserved().GetSpec()}
		batches[b] = append(batches[b], call)
	}
	var wg sync.WaitGroup
	for b, calls := range batches {
		wg.Go(func() {
			sources := st.modules.Sources(b.spec, req.GetModuleNodeIds())
			outcome := st.orders.orderStart(ctx, b.nodeID, b.spec, startOrders(calls...), sources)
			for _, call := range calls {
				out, refused := outcome, &refusals{}
				for next := st.nextAfterRefusal(ctx, call, out, refused); next != nil; {
					out = st.orders.orderStart(ctx, next.GetNodeId(), b.spec, startOrders(call), sources)
					next = st.nextAfterRefusal(ctx, call, out, refused)
				}
				st.orders.settle(call, out)
			}
		})
	}
	wg.Wait()
}

func startOrders(calls ...*ledger.Call) []*pb.StartOrder {
	orders := make([]*pb.StartOrder, 0, len(calls))
	for _, call := range calls {
		i := call.Reserved()
		orders = append(orders, &pb.StartOrder{InstanceId: i.GetInstanceId(), Generation: i.GetGeneration(), Proof: i.GetProof()})
	}
	return orders
}

// CheckSecrets returns an error for the user if specs name secrets that don't exist or don't fit.
func CheckSecrets(find func(name string) *pb.Secret, specs ...*pb.InstanceSpec) error {
	err := fact.MissingSecrets(specs, func(name string) bool { return find(name) != nil })
	for _, spec := range specs {
		if name := spec.GetBasicAuth(); name != "" && err == nil {
			err = fact.ValidateLogins(name, find(name).GetValue())
		}
	}
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return nil
}

// Retryable reports whether another attempt may help after a start has failed.
func Retryable(f *pb.StartFailure) bool {
	return rpc.Retryable(rpc.Errorf(rpc.Code(f.GetErrorCode()), ""))
}
