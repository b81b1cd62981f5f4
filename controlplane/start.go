package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/tracing"
)

// StartInstance places the instances, all or none, and orders their agents to start them.
func (s *Server) StartInstance(ctx context.Context, req *pb.StartInstanceRequest) (*pb.StartInstanceResponse, error) {
	l, err := s.leading()
	if err != nil {
		return nil, err
	}
	return l.starter.start(ctx, req)
}

// starter starts instances for the first time.
type starter struct {
	*term

	apps      *appIndex
	leases    *leases
	modules   *moduleKeeper
	orders    *orders
	placer    *placer
	providers *providerKeeper
	recovery  *recovery
	router    *router
}

func (st *starter) start(ctx context.Context, req *pb.StartInstanceRequest) (*pb.StartInstanceResponse, error) {
	most := rpc.PartLength(req.GetSpec()) // the response has the spec of each instance
	req = &pb.StartInstanceRequest{Spec: fact.WithDefaults(req.GetSpec()), InstanceIds: req.GetInstanceIds(),
		ModuleNodeIds: req.GetModuleNodeIds()}
	if err := validateStart(req, most); err != nil {
		return nil, err
	}
	req.Spec.App = st.apps.owner(req.GetSpec().GetName())
	ctx, cancel := st.whileLeading(ctx)
	defer cancel()
	unknown := st.anyUnknown(req.GetInstanceIds())
	if err := st.providers.readyGrants(ctx, req.GetSpec(), unknown); err != nil {
		return nil, err
	}
	if unknown {
		if err := st.recovery.waitRecovered(ctx); err != nil {
			return nil, err
		}
		if err := st.leases.waitEnded(ctx, req.GetSpec()); err != nil {
			return nil, err
		}
	}
	_, placing := tracing.Start(ctx, "place", tracing.InstanceName.String(req.GetSpec().GetName()),
		tracing.ModuleHash.String(req.GetSpec().GetModuleHash()))
	calls, mine, err := st.reserveStarts(req)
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
			return nil, st.stillStarting(id, ctx.Err())
		}
		switch {
		case call.Failure != nil && rpc.Retryable(rpc.Errorf(rpc.Code(call.Failure.GetErrorCode()), "")):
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
	if !st.answeredInTerm(calls) {
		if err := st.leadsStill(ctx); err != nil {
			return nil, err
		}
	}
	st.durable(resp.GetInstances())
	if fact.ServesHTTP(req.GetSpec()) && len(resp.GetInstances()) > 0 {
		st.router.announceRoutes(ctx) // so that the next request finds the instances on any node
	}
	return resp, nil
}

func nodesOf(calls []*ledger.Call) []string {
	names := make([]string, 0, len(calls))
	for _, call := range calls {
		names = append(names, call.Reserved().GetNodeName())
	}
	return uniqueStrings(names)
}

// stillStarting returns the error for a caller who stops waiting for an instance that is starting,
// or whose leader was replaced.
func (t *term) stillStarting(id string, err error) error {
	if t.ctx.Err() != nil {
		return t.notLeading() // with the same ids, the next leader finds the instance
	}
	return rpc.Errorf(rpc.Timeout, "instance %s is still starting: %w", id, err)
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

func (b *base) anyUnknown(ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return b.ledger.Get(id) == nil })
}

// reserveStarts returns a call for each id. It chooses nodes for the ids that are new, and reserves
// capacity there. mine are the calls for which the caller must send orders.
func (st *starter) reserveStarts(req *pb.StartInstanceRequest) (calls map[string]*ledger.Call, mine []*ledger.Call, err error) {
	spec := req.GetSpec()
	choose := func(now ledger.Now, count int) ([]ledger.Node, error) {
		if err := st.checkSecrets(spec); err != nil {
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
		if fact.ServesHTTP(spec) {
			if err := st.apps.checkRoutes(now.Routed(), spec); err != nil {
				return nil, err
			}
		}
		if fact.StopsOnPartition(spec) && st.leases.lostRunFor() > 0 {
			// declared lost after the wait had ended
			return nil, rpc.Errorf(rpc.CommunicationFailure,
				"a node that was just declared lost may still run the instance, which must not run twice "+
					"(on_partition stop); try again")
		}
		nodes, err := st.placer.choose(spec)(now, count)
		if err != nil {
			return nil, st.placer.unplaced(err)
		}
		return nodes, nil
	}
	calls, mine, err = st.plans.Start(ledger.Start{IDs: req.GetInstanceIds(), Spec: spec, Choose: choose,
		Reachable: st.orderable, Left: st.hasLeft, MayRun: mayRunUnreachably}, time.Now())
	if errors.Is(err, ledger.ErrOver) {
		return nil, nil, st.notLeading()
	}
	return calls, mine, err
}

func mayRunUnreachably(reserved *pb.Instance) *pb.StartFailure {
	return &pb.StartFailure{InstanceId: reserved.GetInstanceId(), ErrorCode: string(rpc.CommunicationFailure), Message: fmt.Sprintf(
		"node %s can't be reached and may already run the instance, which must not run twice "+
			"(on_partition stop); if the node is declared lost, the instance starts elsewhere", reserved.GetNodeName())}
}

// placer describes the nodes to [place], and explains its refusals.
type placer struct {
	*term

	recovery *recovery
}

// choose returns a function that places instances of a spec on any nodes except the given ones.
func (p *placer) choose(spec *pb.InstanceSpec, except ...string) ledger.Choose {
	return func(now ledger.Now, count int) ([]ledger.Node, error) {
		now.Except = append(now.Except, except...)
		return place(p.candidates(now, spec), spec, count)
	}
}

// unplaced adds an error code to the error of a placement. If a live node has not registered or not
// answered yet, for example right after the cluster was founded, the caller should retry.
func (p *placer) unplaced(err error) error {
	for _, m := range p.cluster.Members() {
		_, registered := p.fsm.Node(m.NodeID)
		if m.State == "alive" && (!registered || !p.recovery.hasAnswered(m.NodeID)) {
			return rpc.Errorf(rpc.NoLeader, "%w (node %s is still joining; try again)", err, m.Name)
		}
	}
	p.countRefusal(err)
	return rpc.Errorf(rpc.ResourceExhausted, "%w", err)
}

func (p *placer) countRefusal(err error) {
	if none, ok := errors.AsType[*Unplaceable](err); ok && none.Full {
		p.metrics.refusedFull.Inc()
	} else {
		p.metrics.refusedUnfit.Inc()
	}
}

// candidates describes the registered nodes that may be chosen for instances of a spec.
func (p *placer) candidates(now ledger.Now, spec *pb.InstanceSpec) []candidate {
	members := map[string]cluster.Member{}
	for _, m := range p.cluster.Members() {
		members[m.NodeID] = m
	}
	spread := spreadOf(now, spec)
	var all []candidate
	for _, n := range p.fsm.Nodes() {
		if n.GetState() == pb.NodeState_NODE_STATE_LEFT || slices.Contains(now.Except, n.GetNodeId()) {
			continue
		}
		usage := now.Usage(n.GetNodeId())
		c := candidate{
			NodeID: n.GetNodeId(), Name: n.GetName(), Epoch: n.GetEpoch(),
			Labels: n.GetLabels(), Capabilities: n.GetCapabilities(),
			Instances: usage.Instances, Memory: usage.Memory, CPU: usage.CPU,
			MaxInstances: int(n.GetLimits().GetMaxInstances()),
			MaxMemory:    n.GetLimits().GetMaxMemoryBytes(),
			MaxCPU:       uint64(n.GetLimits().GetMaxCpuMillicores()),
			SameName:     spread[n.GetNodeId()],
			BadDisk:      p.Vitals(n.GetNodeId()).GetDiskProblem() != "",
		}
		m, known := members[n.GetNodeId()]
		switch {
		case p.isDraining(n):
			c.Refusal = "it is draining"
		case !known || m.State != "alive":
			c.Refusal = "it is not alive"
		case !p.recovery.hasAnswered(n.GetNodeId()): // its load is unknown, so it may have no capacity left
			c.Refusal = "it has not reported its instances to the new leader yet"
		}
		all = append(all, c)
	}
	return all
}

func (b *base) orderable(nodeID string) bool {
	m, ok := b.member(nodeID)
	return ok && reachable(m)
}

// carryOut sends the reservations to their agents, to all nodes in parallel, and completes their
// calls.
func (st *starter) carryOut(ctx context.Context, req *pb.StartInstanceRequest, mine []*ledger.Call) {
	byNode := map[string][]*ledger.Call{}
	for _, call := range mine {
		on := call.Reserved().GetNodeId()
		byNode[on] = append(byNode[on], call)
	}
	sources := st.modules.moduleSources(req.GetSpec(), req.GetModuleNodeIds())
	var wg sync.WaitGroup
	for nodeID, calls := range byNode {
		wg.Go(func() {
			outcome := st.orders.orderStart(ctx, nodeID, req.GetSpec(), startOrders(calls...), sources)
			for _, call := range calls {
				out, refused := outcome, &refusals{}
				for next := st.nextAfterRefusal(ctx, call, out, refused); next != nil; {
					out = st.orders.orderStart(ctx, next.GetNodeId(), req.GetSpec(), startOrders(call), sources)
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
		orders = append(orders, &pb.StartOrder{InstanceId: i.GetInstanceId(), Generation: i.GetGeneration()})
	}
	return orders
}

// startOutcome is the result of one order to one agent.
type startOutcome struct {
	at        ledger.Position // the agent's position that includes the instances
	term      uint64          // the node's term when a majority of the voters had that position
	instances map[string]*pb.Instance
	failures  map[string]*pb.StartFailure
	err       error // the error of the whole order, if the agent did not execute it
}

// failure returns why there is no record of an instance.
func (o startOutcome) failure(id string) *rpc.Error {
	switch f := o.failures[id]; {
	case f != nil:
		return rpc.Errorf(rpc.Code(f.GetErrorCode()), "%s", f.GetMessage())
	case o.err != nil:
		return rpc.FromError(o.err)
	}
	return rpc.Errorf(rpc.Internal, "the node did not report the result")
}

// orders sends orders about instances to agents, and enters their answers into the ledger.
type orders struct {
	*term
}

// orderStart orders an agent to start instances.
func (od *orders) orderStart(ctx context.Context, nodeID string, spec *pb.InstanceSpec,
	orders []*pb.StartOrder, sources []*pb.ModuleSource) startOutcome {
	m, ok := od.member(nodeID)
	if !ok {
		return startOutcome{err: rpc.Errorf(rpc.CommunicationFailure, "node %s is no longer a member", nodeID)}
	}
	agent, err := od.agent(m)
	if err != nil {
		return startOutcome{err: err}
	}
	for _, o := range orders {
		o.InheritedRuns = fact.InheritedRuns(spec, od.ledger.Get)
	}
	resp, err := witnessed(ctx, od.term, nodeID,
		func(ctx context.Context, fence *pb.Fence) (*pb.NodeAgentServiceStartInstanceResponse, error) {
			return agent.StartInstance(ctx, &pb.NodeAgentServiceStartInstanceRequest{
				Fence: fence, Spec: spec, Orders: orders, ModuleSources: sources,
			})
		})
	if err != nil {
		return startOutcome{err: err}
	}
	out := startOutcome{at: ledger.Position{BootID: resp.GetBootId(), Seq: resp.GetSeq()}, term: resp.GetTerm(),
		instances: map[string]*pb.Instance{}, failures: map[string]*pb.StartFailure{}}
	for _, i := range resp.GetInstances() {
		out.instances[i.GetInstanceId()] = i
	}
	for _, f := range resp.GetFailures() {
		out.failures[f.GetInstanceId()] = f
	}
	return out
}

// settle records the result of a call, and wakes those who wait for it.
func (od *orders) settle(call *ledger.Call, out startOutcome) {
	reserved := call.Reserved()
	id, name := reserved.GetInstanceId(), reserved.GetNodeName()
	fail := func(code rpc.Code, message string) *pb.StartFailure {
		return &pb.StartFailure{InstanceId: id, ErrorCode: string(code), Message: message}
	}
	switch i, refusal := out.instances[id], out.failures[id]; {
	case i != nil && od.ledger.NodeAnswered(out.at, i):
		od.plans.Started(call, i, out.term)
	case i != nil:
		od.plans.Failed(call, fail(rpc.CommunicationFailure, "node "+name+" was declared lost before it answered"))
	case refusal != nil:
		od.plans.Refused(call, refusal)
	case out.err == nil:
		od.plans.Unanswered(call, fail(rpc.Internal, "node "+name+" did not report the result"), time.Now())
	default:
		e := rpc.FromError(out.err)
		if od.ctx.Err() != nil { // the leadership ended during the call
			e = rpc.FromError(od.notLeading())
		}
		failure := fail(e.Code, "node "+name+": "+e.Message)
		if outcomeUnknown(e.Code) && !neverReceived(call, out.err) || fact.StopsOnPartition(reserved.GetSpec()) {
			od.plans.Unanswered(call, failure, time.Now()) // the node may also still be stopping it
		} else {
			od.plans.Failed(call, failure)
		}
	}
}

// outcomeUnknown reports whether an order that failed with this code may still have been executed.
// Its reservation then stays until it is given up (unanswered.go), so that a retry goes to the same
// node.
func outcomeUnknown(c rpc.Code) bool {
	return c == rpc.CommunicationFailure || c == rpc.Timeout || c == rpc.Internal || c == rpc.NoLeader
}

// moduleSources lists the nodes that may have an instance's module or files: first the named ones,
// then the voters, then others that had them in the last round.
func (k *moduleKeeper) moduleSources(spec *pb.InstanceSpec, named []string) []*pb.ModuleSource {
	var sources []*pb.ModuleSource
	holders := slices.Concat(named, k.cluster.Voters())
	for _, hash := range fact.Stored(spec) {
		holders = append(holders, k.keepsModule(hash)...)
	}
	for _, id := range uniqueStrings(holders) {
		if m, ok := k.member(id); ok && reachable(m) {
			sources = append(sources, &pb.ModuleSource{NodeId: id, RpcAddr: m.RPCAddr})
		}
	}
	return sources
}

func uniqueStrings(all []string) []string {
	seen := map[string]struct{}{}
	return slices.DeleteFunc(all, func(s string) bool {
		_, twice := seen[s]
		seen[s] = struct{}{}
		return twice
	})
}
