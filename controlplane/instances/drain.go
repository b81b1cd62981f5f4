package instances

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// moveAtOnce limits how many instances a drain moves in parallel, so that it doesn't delay new
// starts.
const moveAtOnce = 16

// previewsWait limits how long previews wait for an instance of production to get its place. That
// one may still be compiling, and a node that shuts down has little time.
const previewsWait = 5 * time.Second

const (
	// runLook is how often a move asks whether a scheduled run has ended.
	runLook = 250 * time.Millisecond
	// runsDelayed is how long each such question delays the next run. The move begins in that time.
	// If it fails, the schedule continues by itself.
	runsDelayed = 5 * time.Second
)

// Drain stops placing instances on a node, then moves each of its instances: it starts the
// instance on another node and then stops it here. A schedule moves when its run has ended.
// Instances with restart policy never are not moved. With resume, the node accepts instances again.
func (b *Balancer) Drain(ctx context.Context, req *pb.DrainNodeRequest) (*pb.DrainNodeResponse, error) {
	nodeID, err := b.nodes.NodeID(req.GetNode())
	if err == nil {
		err = rpc.OnlyNode(ctx, nodeID)
	}
	if err != nil {
		return nil, err
	}
	state, mark := pb.NodeState_NODE_STATE_DRAINING, raftfsm.SettingDrained(nodeID)
	switch {
	case req.GetResume():
		state, err = pb.NodeState_NODE_STATE_ACTIVE, view.PutSetting(ctx, b.cluster, mark, "")
	case req.GetLeave():
		state = pb.NodeState_NODE_STATE_LEFT
	case req.GetUntilResumed():
		err = view.PutSetting(ctx, b.cluster, mark, "yes")
	}
	if err != nil {
		return nil, err
	}
	if err := b.cluster.Apply(ctx,
		&pb.Command{Op: &pb.Command_SetNodeState{SetNodeState: &pb.SetNodeState{NodeId: nodeID, State: state}}}); err != nil {
		return nil, err
	}
	if req.GetResume() {
		return &pb.DrainNodeResponse{}, nil
	}
	ctx, cancel := b.term.WhileLeading(ctx)
	defer cancel()
	if b.flushDNS != nil {
		b.flushDNS(ctx)
	}
	if err := b.recovery.WaitRecovered(ctx); err != nil {
		return nil, err
	}
	defer b.endDrain()
	resp := b.moveAll(ctx, b.beginDrain(ctx, nodeID), "drain")
	if len(resp.GetUnmoved()) > 0 && (b.term.Ctx.Err() != nil || ctx.Err() == nil && !b.term.InItsTerm(ctx)) {
		return nil, b.nodes.NotLeading() // the caller asks the next leader to move the rest
	}
	return resp, nil
}

// moveAll moves instances to any nodes except the given ones. Production moves first, and evicts
// previews if it must.
func (mv *Mover) moveAll(ctx context.Context, instances []*pb.Instance, reason string, except ...string) *pb.DrainNodeResponse {
	var (
		mu      sync.Mutex // guards resp
		resp    = &pb.DrainNodeResponse{}
		g       errgroup.Group
		inRuns  errgroup.Group // they wait for minutes, so they must not hold up the others
		placing sync.WaitGroup
	)
	g.SetLimit(moveAtOnce)
	copies := map[string]*sync.WaitGroup{} // the moves of processes, which their cron jobs follow
	for _, i := range instances {
		if name := i.GetSpec().GetName(); fact.Live(i.GetStatus()) && fact.WritesAlone(i.GetSpec()) {
			copies[name] = cmp.Or(copies[name], &sync.WaitGroup{})
			copies[name].Add(1)
		}
	}
	production, previews := placement.SplitPreviews(instances)
	for n, i := range slices.Concat(production, previews) {
		if n == len(production) {
			placing.Wait()
		}
		if !fact.Live(i.GetStatus()) {
			continue
		}
		placing.Add(1)
		placed := sync.OnceFunc(placing.Done)
		time.AfterFunc(previewsWait, placed)
		choose := func(now ledger.Now, count int) ([]ledger.Node, error) {
			nodes, err := mv.placer.Choose(i, except...)(now, count)
			if err == nil {
				placed()
			}
			return nodes, err
		}
		group := &g
		if fact.InRun(i) && reason != setAside.reason || len(mv.sharers(i)) > 0 {
			group = &inRuns
		}
		group.Go(func() error {
			defer placed()
			switch process := copies[fact.DataName(i.GetSpec())]; {
			case fact.WritesAlone(i.GetSpec()):
				defer process.Done()
			case fact.RunsBeside(i.GetSpec()) && process != nil:
				process.Wait()
			}
			ctx, span := tracing.Start(ctx, "move instance", tracing.InstanceID.String(i.GetInstanceId()),
				tracing.InstanceName.String(i.GetSpec().GetName()))
			moved, err := mv.move(ctx, i, reason, choose, mv.evictor)
			rpc.EndSpan(span, err)
			mu.Lock()
			defer mu.Unlock()
			if err != nil { // continue with the others
				e := rpc.FromError(err)
				resp.Unmoved = append(resp.Unmoved,
					&pb.StartFailure{InstanceId: i.GetInstanceId(), ErrorCode: string(e.Code), Message: e.Message})
				return nil
			}
			if moved != nil {
				resp.Moved = append(resp.Moved, moved)
			}
			return nil
		})
	}
	_, _ = g.Wait(), inRuns.Wait() // each failure is in the response
	return resp
}

// move starts an instance on another node with the next generation, then stops it on its present
// one. It returns nil if there is nothing left to move. If the leader dies in between, the next
// leader finds the instance twice and stops the lower generation. evictor may be nil.
func (mv *Mover) move(
	ctx context.Context, i *pb.Instance, reason string, choose ledger.Choose, evictor *Evictor,
) (*pb.Instance, error) {
	if err := mv.term.WaitStarted(ctx, i.GetInstanceId()); err != nil {
		return nil, err
	}
	if i.GetSpec().GetRestartPolicy().GetPolicyType() == pb.PolicyType_POLICY_TYPE_NEVER {
		return nil, rpc.Errorf(rpc.InvalidRequest, "its restart policy is never, so it is not moved to another node")
	}
	from := i.GetNodeId()
	if !mv.recovery.HasAnswered(from) && reason != noContact.reason && reason != setAside.reason {
		// the leader's records may be outdated: some instances may have been stopped since
		return nil, rpc.Errorf(rpc.CommunicationFailure,
			"node %s has not reported its instances to the new leader yet; drain it again when it is back. "+
				"If it is declared lost, its instances start elsewhere automatically", i.GetNodeName())
	}
	if err := mv.leases.waitEnded(ctx, i.GetSpec()); err != nil { // an earlier leader may have moved it already
		return nil, err
	}
	if reason != setAside.reason { // a run on a sick host may hang
		if err := mv.awaitRun(ctx, i); err != nil {
			return nil, err
		}
	}
	if reason != setAside.reason && reason != noContact.reason { // without contact, that work is suspended
		if err := mv.awaitWorkBeside(ctx, i); err != nil {
			return nil, err
		}
	}
	var call *ledger.Call
	err := evictor.insist(ctx, i.GetSpec().GetName(), func() (err error) {
		call, err = mv.plans.Move(i.GetInstanceId(), from, choose)
		return err
	})
	switch {
	case errors.Is(err, ledger.ErrOver):
		return nil, mv.nodes.NotLeading()
	case errors.Is(err, ledger.ErrUnsure):
		return nil, rpc.Errorf(rpc.CommunicationFailure, "%w; drain the node again", err)
	case err != nil:
		return nil, mv.placer.Unplaced(err)
	case call == nil:
		return nil, nil
	}
	i, reserved := call.From, call.Reserved()
	mv.leaving.Store(copyIDOf(i), nil)
	defer mv.leaving.Delete(copyIDOf(i))
	if fact.StopsOnPartition(i.GetSpec()) { // start there, then stop here would run it twice
		if fact.TakesOver(i.GetSpec()) {
			mv.compileOn(ctx, reserved.GetNodeId(), i)
		}
		if err := mv.leases.interrupt(ctx, i); err != nil {
			mv.plans.Refused(call, &pb.StartFailure{InstanceId: i.GetInstanceId(), ErrorCode: string(rpc.CodeOf(err)),
				Message: "it could not be stopped on its present node first: " + rpc.FromError(err).Message})
			return nil, err
		}
	}
	now, _ := mv.usage.Now(ctx, i)
	order := &pb.StartOrder{InstanceId: i.GetInstanceId(), Generation: reserved.GetGeneration(), Proof: reserved.GetProof(),
		MovedFrom: now}
	out := mv.orders.orderStart(ctx, reserved.GetNodeId(), i.GetSpec(), []*pb.StartOrder{order},
		mv.modules.Sources(i.GetSpec(), []string{from}))
	mv.orders.settle(call, out)
	if call.Failure != nil {
		mv.metrics.RelocationsFailed.Inc()
		return nil, rpc.Errorf(rpc.Code(call.Failure.GetErrorCode()), "%s", call.Failure.GetMessage())
	}
	if m, ok := mv.nodes.Member(from); ok && mv.ledger.Holds(call.Instance) {
		// otherwise it has ended, or its new node is lost: see duplicates.go
		if fact.ServesHTTP(i.GetSpec()) {
			mv.router.Announce(ctx)
		}
		if _, err := mv.orders.orderStop(ctx, m, []*pb.Instance{i}, stopOrder{moved: true,
			finishWithin: RequestsWithin}); err != nil {
			mv.log.WarnContext(ctx, "could not stop a moved instance on its previous node yet; retrying",
				"instance_id", i.GetInstanceId(), "peer", m.Name, "err", err)
		} else {
			mv.ledger.DuplicateStopped(i)
		}
	}
	mv.metrics.Relocations.Inc()
	mv.local.RecordEvent(&pb.Event{
		Type: "instance.relocated", NodeId: reserved.GetNodeId(), InstanceId: i.GetInstanceId(), Name: i.GetSpec().GetName(),
		Details: tracing.Details(ctx, map[string]string{"from": i.GetNodeName(), "to": reserved.GetNodeName(),
			"reason": reason}),
	})
	return call.Instance, nil
}

// awaitRun waits until an instance is between two scheduled runs, for at most [fact.RunWithin].
func (mv *Mover) awaitRun(ctx context.Context, i *pb.Instance) error {
	if !fact.HasSchedule(i.GetSpec()) {
		return nil
	}
	for end := time.Now().Add(fact.RunWithin(i.GetSpec())); mv.delayRuns(ctx, i) && time.Now().Before(end); {
		if !retry.Pause(ctx, runLook) {
			return rpc.Errorf(rpc.Timeout, "a run of %s is still in progress; try again when it has ended: %w",
				i.GetSpec().GetName(), ctx.Err())
		}
	}
	return nil
}

// delayRuns tells the agent of a schedule to start no run for a while, and reports whether a run is
// worth waiting for. If the agent doesn't answer, its last report counts.
func (mv *Mover) delayRuns(ctx context.Context, i *pb.Instance) (inRun bool) {
	now := mv.ledger.Get(i.GetInstanceId())
	m, _ := mv.nodes.Member(i.GetNodeId())
	node, _ := mv.fsm.Node(i.GetNodeId()) // one that leaves has waited for its runs by itself
	if now.GetNodeId() != i.GetNodeId() || !view.Live(now) || !view.Reachable(m) || view.Gone(node) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, view.CallTimeout)
	defer cancel()
	resp, err := mv.nodes.Agent(m).QueryInstance(ctx, &pb.NodeAgentServiceQueryInstanceRequest{
		InstanceId: i.GetInstanceId(), Fence: mv.term.FenceFor(m.NodeID), DelayRuns: durationpb.New(runsDelayed),
	})
	if err != nil {
		return fact.InRun(now)
	}
	return resp.GetInRun() || fact.InRun(resp.GetInstance())
}

// compileOn has a node compile the module of an instance while that still serves. If that fails,
// the start there says why.
func (mv *Mover) compileOn(ctx context.Context, nodeID string, i *pb.Instance) {
	m, _ := mv.nodes.Member(nodeID)
	conn := mv.peers.Conn(m.NodeID, m.RPCAddr)
	_, err := pb.NewModuleServiceClient(conn).EnsureModule(ctx, &pb.EnsureModuleRequest{
		Fence: mv.term.Fence, ModuleHash: i.GetSpec().GetModuleHash(), Compile: true,
		Sources: mv.modules.Sources(i.GetSpec(), []string{i.GetNodeId()}),
	})
	if err != nil {
		mv.log.WarnContext(ctx, "a node did not compile a module before a move", "peer", m.Name, "err", err)
	}
}
