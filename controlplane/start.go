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
	most := rpc.PartLength(req.GetSpec()) // the response has the spec of each instance
	req = &pb.StartInstanceRequest{Spec: fact.WithDefaults(req.GetSpec()), InstanceIds: req.GetInstanceIds(),
		ModuleNodeIds: req.GetModuleNodeIds()}
	if err := validateStart(req, most); err != nil {
		return nil, err
	}
	req.Spec.App = s.apps().owner(req.GetSpec().GetName())
	ctx, cancel := whileLeading(ctx, l)
	defer cancel()
	unknown := s.anyUnknown(req.GetInstanceIds())
	if err := s.readyGrants(ctx, l, req.GetSpec(), unknown); err != nil {
		return nil, err
	}
	if unknown {
		if err := l.waitRecovered(ctx); err != nil {
			return nil, err
		}
		if err := s.waitEnded(ctx, l, req.GetSpec()); err != nil {
			return nil, err
		}
	}
	_, placing := tracing.Start(ctx, "place", tracing.InstanceName.String(req.GetSpec().GetName()),
		tracing.ModuleHash.String(req.GetSpec().GetModuleHash()))
	calls, mine, err := s.reserveStarts(l, req)
	if placing.IsRecording() {
		placing.SetAttributes(tracing.PlacedOn.StringSlice(nodesOf(mine)))
	}
	rpc.EndSpan(placing, err)
	if err != nil {
		return nil, err
	}
	s.carryOut(ctx, l, req, mine)

	resp := &pb.StartInstanceResponse{}
	var known []*pb.Instance
	for _, id := range req.GetInstanceIds() {
		call := calls[id]
		select {
		case <-call.Done():
		case <-ctx.Done():
			return nil, s.stillStarting(l, id, ctx.Err())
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
	if err := s.confirm(ctx, l, known); err != nil {
		return nil, err
	}
	if !s.answeredInTerm(l, calls) {
		if err := s.leadsStill(ctx, l); err != nil {
			return nil, err
		}
	}
	s.durable(resp.GetInstances())
	if fact.ServesHTTP(req.GetSpec()) && len(resp.GetInstances()) > 0 {
		s.announceRoutes(ctx, l) // so that the next request finds the instances on any node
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
func (s *Server) stillStarting(l *lead, id string, err error) error {
	if l.ctx.Err() != nil {
		return s.notLeading() // with the same ids, the next leader finds the instance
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

func (s *Server) anyUnknown(ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return s.ledger.Get(id) == nil })
}

// reserveStarts returns a call for each id. It chooses nodes for the ids that are new, and reserves
// capacity there. mine are the calls for which the caller must send orders.
func (s *Server) reserveStarts(l *lead,
	req *pb.StartInstanceRequest) (calls map[string]*ledger.Call, mine []*ledger.Call, err error) {
	spec := req.GetSpec()
	choose := func(now ledger.Now, count int) ([]ledger.Node, error) {
		if err := s.checkSecrets(spec); err != nil {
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
			if err := s.apps().checkRoutes(now.Routed(), spec); err != nil {
				return nil, err
			}
		}
		if fact.StopsOnPartition(spec) && s.lostRunFor(l) > 0 {
			// declared lost after the wait had ended
			return nil, rpc.Errorf(rpc.CommunicationFailure,
				"a node that was just declared lost may still run the instance, which must not run twice "+
					"(on_partition stop); try again")
		}
		nodes, err := s.choose(l, spec)(now, count)
		if err != nil {
			return nil, s.unplaced(l, err)
		}
		return nodes, nil
	}
	calls, mine, err = l.term.Start(ledger.Start{IDs: req.GetInstanceIds(), Spec: spec, Choose: choose,
		Reachable: s.orderable, Left: s.hasLeft, MayRun: mayRunUnreachably}, time.Now())
	if errors.Is(err, ledger.ErrOver) {
		return nil, nil, s.notLeading()
	}
	return calls, mine, err
}

func mayRunUnreachably(reserved *pb.Instance) *pb.StartFailure {
	return &pb.StartFailure{InstanceId: reserved.GetInstanceId(), ErrorCode: string(rpc.CommunicationFailure), Message: fmt.Sprintf(
		"node %s can't be reached and may already run the instance, which must not run twice "+
			"(on_partition stop); if the node is declared lost, the instance starts elsewhere", reserved.GetNodeName())}
}

// choose returns a function that places instances of a spec on any nodes except the given ones.
func (s *Server) choose(l *lead, spec *pb.InstanceSpec, except ...string) ledger.Choose {
	return func(now ledger.Now, count int) ([]ledger.Node, error) {
		now.Except = append(now.Except, except...)
		return place(s.candidates(l, now, spec), spec, count)
	}
}

// unplaced adds an error code to the error of a placement. If a live node has not registered or not
// answered yet, for example right after the cluster was founded, the caller should retry.
func (s *Server) unplaced(l *lead, err error) error {
	for _, m := range s.cluster.Members() {
		_, registered := s.fsm.Node(m.NodeID)
		if m.State == "alive" && (!registered || !l.hasAnswered(m.NodeID)) {
			return rpc.Errorf(rpc.NoLeader, "%w (node %s is still joining; try again)", err, m.Name)
		}
	}
	s.countRefusal(err)
	return rpc.Errorf(rpc.ResourceExhausted, "%w", err)
}

func (s *Server) countRefusal(err error) {
	if none, ok := errors.AsType[*Unplaceable](err); ok && none.Full {
		s.metrics.refusedFull.Inc()
	} else {
		s.metrics.refusedUnfit.Inc()
	}
}

// candidates describes the registered nodes that may be chosen for instances of a spec.
func (s *Server) candidates(l *lead, now ledger.Now, spec *pb.InstanceSpec) []candidate {
	members := map[string]cluster.Member{}
	for _, m := range s.cluster.Members() {
		members[m.NodeID] = m
	}
	spread := spreadOf(now, spec)
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []candidate
	for _, n := range s.fsm.Nodes() {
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
			BadDisk:      s.Vitals(n.GetNodeId()).GetDiskProblem() != "",
		}
		m, known := members[n.GetNodeId()]
		_, answered := l.answered[n.GetNodeId()]
		switch {
		case s.isDraining(n):
			c.Refusal = "it is draining"
		case !known || m.State != "alive":
			c.Refusal = "it is not alive"
		case !answered: // its load is unknown, so it may have no capacity left
			c.Refusal = "it has not reported its instances to the new leader yet"
		}
		all = append(all, c)
	}
	return all
}

func (s *Server) orderable(nodeID string) bool {
	m, ok := s.member(nodeID)
	return ok && reachable(m)
}

// carryOut sends the reservations to their agents, to all nodes in parallel, and completes their
// calls.
func (s *Server) carryOut(ctx context.Context, l *lead, req *pb.StartInstanceRequest, mine []*ledger.Call) {
	byNode := map[string][]*ledger.Call{}
	for _, call := range mine {
		on := call.Reserved().GetNodeId()
		byNode[on] = append(byNode[on], call)
	}
	sources := s.moduleSources(l, req.GetSpec(), req.GetModuleNodeIds())
	var wg sync.WaitGroup
	for nodeID, calls := range byNode {
		wg.Go(func() {
			outcome := s.orderStart(ctx, l, nodeID, req.GetSpec(), startOrders(calls...), sources)
			for _, call := range calls {
				out, refused := outcome, &refusals{}
				for next := s.nextAfterRefusal(ctx, l, call, out, refused); next != nil; {
					out = s.orderStart(ctx, l, next.GetNodeId(), req.GetSpec(), startOrders(call), sources)
					next = s.nextAfterRefusal(ctx, l, call, out, refused)
				}
				s.settle(l, call, out)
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

// orderStart orders an agent to start instances.
func (s *Server) orderStart(ctx context.Context, l *lead, nodeID string, spec *pb.InstanceSpec,
	orders []*pb.StartOrder, sources []*pb.ModuleSource) startOutcome {
	m, ok := s.member(nodeID)
	if !ok {
		return startOutcome{err: rpc.Errorf(rpc.CommunicationFailure, "node %s is no longer a member", nodeID)}
	}
	agent, err := s.agent(m)
	if err != nil {
		return startOutcome{err: err}
	}
	for _, o := range orders {
		o.InheritedRuns = fact.InheritedRuns(spec, s.ledger.Get)
	}
	resp, err := witnessed(ctx, s, l, nodeID,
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
func (s *Server) settle(l *lead, call *ledger.Call, out startOutcome) {
	reserved := call.Reserved()
	id, name := reserved.GetInstanceId(), reserved.GetNodeName()
	fail := func(code rpc.Code, message string) *pb.StartFailure {
		return &pb.StartFailure{InstanceId: id, ErrorCode: string(code), Message: message}
	}
	switch i, refusal := out.instances[id], out.failures[id]; {
	case i != nil && s.ledger.NodeAnswered(out.at, i):
		l.term.Started(call, i, out.term)
	case i != nil:
		l.term.Failed(call, fail(rpc.CommunicationFailure, "node "+name+" was declared lost before it answered"))
	case refusal != nil:
		l.term.Refused(call, refusal)
	case out.err == nil:
		l.term.Unanswered(call, fail(rpc.Internal, "node "+name+" did not report the result"), time.Now())
	default:
		e := rpc.FromError(out.err)
		if l.ctx.Err() != nil { // the leadership ended during the call
			e = rpc.FromError(s.notLeading())
		}
		failure := fail(e.Code, "node "+name+": "+e.Message)
		if outcomeUnknown(e.Code) && !neverReceived(call, out.err) || fact.StopsOnPartition(reserved.GetSpec()) {
			l.term.Unanswered(call, failure, time.Now()) // the node may also still be stopping it
		} else {
			l.term.Failed(call, failure)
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
func (s *Server) moduleSources(l *lead, spec *pb.InstanceSpec, named []string) []*pb.ModuleSource {
	var sources []*pb.ModuleSource
	holders := slices.Concat(named, s.cluster.Voters())
	for _, hash := range fact.Stored(spec) {
		holders = append(holders, l.keepsModule(hash)...)
	}
	for _, id := range uniqueStrings(holders) {
		if m, ok := s.member(id); ok && reachable(m) {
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
