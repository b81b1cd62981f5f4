package agent

import (
	"context"
	"errors"
	goruntime "runtime"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// maxOrders is the maximum number of instances in one start order.
const maxOrders = 1000

// startInstances carries out a start order. It returns once each instance has started, ended or
// failed to start.
func (a *Agent) startInstances(
	ctx context.Context, req *pb.NodeAgentServiceStartInstanceRequest,
) (*pb.NodeAgentServiceStartInstanceResponse, error) {
	if err := validateStart(req); err != nil {
		return nil, err
	}
	hash, err := moduleOf(req.GetSpec())
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "module %q: %w", req.GetSpec().GetModuleHash(), err)
	}
	if err := a.awaitAccepted(ctx); err != nil {
		return nil, err
	}
	o := &order{
		hash: hash, sources: req.GetModuleSources(), voterIDs: req.GetFence().GetVoterIds(),
		cause: tracing.Follow(context.Background(), ctx),
	}
	admitted, err := a.admitAll(ctx, req, o)
	if err != nil {
		return nil, err
	}
	// Only acceptance must be durable: after a crash, the agent runs accepted instances again. So
	// the disk write overlaps with the preparation.
	accepted := a.recorder.published()

	resp := &pb.NodeAgentServiceStartInstanceResponse{}
	for n, ad := range admitted {
		rec, failure := ad.rec, ad.failure
		if ad.instance != nil {
			select {
			case <-ad.instance.left:
			case <-ctx.Done():
				return nil, rpc.Errorf(rpc.Timeout, "%d of %d instances are still starting; retry with the same IDs: %w",
					len(admitted)-n, len(admitted), context.Cause(ctx))
			}
			rec, failure = ad.instance.rec.Load(), ad.instance.failure
			if failure == nil && !fact.Live(rec.GetStatus()) && a.hasMoved(ad.instance) { // its stop would end the other copy, too
				ad = a.refuseUpTo(rec.GetInstanceId(), rec.GetGeneration())
				failure = ad.failure
			}
		}
		if failure != nil {
			a.metrics.startFailures.WithLabelValues(string(failure.Code)).Inc()
			resp.Failures = append(resp.Failures, &pb.StartFailure{
				InstanceId: req.GetOrders()[n].GetInstanceId(), ErrorCode: string(failure.Code), Message: failure.Message,
				RefusedGeneration: ad.refusedUpTo,
			})
			continue
		}
		resp.Instances = append(resp.Instances, rec)
	}
	resp.BootId, resp.Seq = a.bootID, a.facts.position()
	if len(resp.Instances) == 0 && req.GetOrders()[0].GetMovedFrom() != nil {
		return resp, nil // there is nothing to store, and the leader can choose another node
	}
	if err := spanned(ctx, "journal", func(ctx context.Context) error { return a.recorder.kept(ctx, accepted) }); err != nil {
		if ctx.Err() == nil { // otherwise the leader repeats the order or gives it up
			a.giveUp(admitted)
		}
		return nil, err
	}
	for _, ad := range admitted {
		if ad.instance != nil && !ad.instance.vouch() {
			return nil, rpc.Errorf(rpc.ResourceExhausted, "instance %s was just given up, because node %s could not write its journal",
				ad.instance.id, a.cfg.NodeName)
		}
	}
	if len(resp.Instances) > 0 {
		if err := a.witnessed(ctx, req.GetFence()); err != nil {
			return nil, err
		}
		resp.Term = a.voters.Term() // read after the wait: a later leader has asked this voter after it
	}
	if len(resp.Failures) > 0 {
		a.log.WarnContext(ctx, "instances did not start", "name", req.GetSpec().GetName(), "module", string(hash),
			"failed", len(resp.Failures), "total", len(admitted), "err", resp.Failures[0].GetMessage())
	}
	return resp, nil
}

// moduleOf returns the hash of a spec's module or static files, or "" if it has neither.
func moduleOf(spec *pb.InstanceSpec) (modulestore.Hash, error) {
	if fact.KindOf(spec) == fact.Redirect {
		return "", nil
	}
	return modulestore.ParseHash(spec.GetModuleHash())
}

// witnessed waits for the voters, in a trace span of its own.
func (a *Agent) witnessed(ctx context.Context, order *pb.Fence) error {
	return spanned(ctx, "witness", func(ctx context.Context) error { return a.reports.witnessed(ctx, order) })
}

// spanned runs a part of a request in its own trace span.
func spanned(ctx context.Context, name string, do func(context.Context) error) error {
	ctx, span := tracing.Start(ctx, name)
	err := do(ctx)
	rpc.EndSpan(span, err)
	return err
}

// giveUp ends the instances of an order that the journal can't store. Instances that a leader
// already relies on continue to run.
func (a *Agent) giveUp(admitted []admission) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, ad := range admitted {
		if i := ad.instance; i != nil && a.live[i.id] == i && i.giveUp() {
			a.stopLocked(i.id, true, errStopped)
		}
	}
}

func validateStart(req *pb.NodeAgentServiceStartInstanceRequest) error {
	if err := fact.ValidateSpec(req.GetSpec()); err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if n := len(req.GetOrders()); n == 0 || n > maxOrders {
		return rpc.Errorf(rpc.InvalidRequest, "the order has %d instances; must have 1 to %d", n, maxOrders)
	}
	for _, o := range req.GetOrders() {
		if !fact.ValidID(o.GetInstanceId()) {
			return rpc.Errorf(rpc.InvalidRequest, "instance id %q is not a UUID in lower case", o.GetInstanceId())
		}
	}
	return nil
}

// admission is the immediate answer to one start order: an existing record, an instance to wait
// for, or a failure.
type admission struct {
	rec      *pb.Instance
	instance *instance
	fresh    bool // this order created the instance
	failure  *rpc.Error
	// refusedUpTo is the highest generation of the instance that this agent must not start. Only
	// set with a failure.
	refusedUpTo uint64
}

// admitAll accepts or rejects each instance of an order. It holds the lock throughout, so all are
// checked against the same term and limits.
func (a *Agent) admitAll(
	ctx context.Context, req *pb.NodeAgentServiceStartInstanceRequest, o *order,
) (admitted []admission, err error) {
	err = a.obey(ctx, req.GetFence(), func() error {
		if a.closing {
			return rpc.Errorf(rpc.CommunicationFailure, "node %s is shutting down and accepts no new instances", a.cfg.NodeName)
		}
		if fact.StopsOnPartition(req.GetSpec()) && req.GetFence().GetNodeEpoch() < a.epoch {
			// The node was declared lost after the order was sent, so the instance may run elsewhere
			// by now.
			return rpc.Errorf(rpc.CommunicationFailure,
				"node %s was declared lost after this order was sent, and the instance must not run twice (on_partition stop); try again",
				a.cfg.NodeName)
		}
		admitted = make([]admission, 0, len(req.GetOrders()))
		for _, so := range req.GetOrders() {
			admitted = append(admitted, a.admitLocked(req.GetSpec(), so, o))
		}
		return nil
	})
	goruntime.Gosched() // lets the journal's writer go first, since the disk takes longest
	for _, ad := range admitted {
		if ad.fresh {
			go newSupervisor(a, ad.instance).supervise()
		}
	}
	return admitted, err
}

// admitLocked accepts or rejects one instance. If the admission is fresh, the caller must start its
// supervisor after releasing the lock.
func (a *Agent) admitLocked(spec *pb.InstanceSpec, so *pb.StartOrder, o *order) admission {
	id, generation := so.GetInstanceId(), so.GetGeneration()
	before := a.live[id]
	upTo, refused := a.facts.refused(id, generation)
	switch rec := a.facts.get(id); {
	case before != nil && before.generation >= generation:
		return admission{instance: before}
	case rec != nil && rec.GetGeneration() >= generation:
		return admitKnown(rec)
	case before == nil && rec.GetStatus() == pb.InstanceStatus_INSTANCE_STATUS_STOPPED && !so.GetStopped():
		return admitKnown(rec) // voters prefer a stop to all generations, so they would never see the new one
	case refused:
		return a.refuseUpTo(id, upTo)
	}
	if so.GetStopped() {
		if before != nil {
			before.stop(stoppedBy(o.cause))
		}
		return admission{rec: a.takeStoppedLocked(spec, so, o)}
	}
	if failure := a.checkLimitsLocked(spec, so.GetMovedFrom().GetUsage(), before); failure != nil {
		return admission{failure: failure}
	}
	accepted := a.acceptLocked(spec, so)
	i := newInstance(a.life, accepted, o, a.outputFor(accepted))
	i.links, i.components = a.newLinks(i.id), components{of: i, agent: a}
	if from := so.GetMovedFrom(); from != nil {
		i.relocated = true
		why := from.GetLastError() // its node was lost
		if from.GetNodeName() != "" {
			why = "it ran on node " + from.GetNodeName()
		}
		i.out.remark("moved to node %s without its earlier output: %s", a.cfg.NodeName, why)
	}
	i.starting, _ = tracing.Start(o.cause, "start instance", // ended by leaveStarting
		tracing.InstanceID.String(id), tracing.InstanceName.String(spec.GetName()), tracing.ModuleHash.String(string(o.hash)))
	a.contact.ordered(i)
	if before != nil {
		before.stop(stoppedBy(o.cause))
		i.before = before
	}
	a.live[id] = i
	a.outputs[id] = i.out
	a.recorder.put(i.rec.Load(), nil)
	a.work.Add(1)
	return admission{instance: i, fresh: true}
}

// admitKnown answers a repeated order with the instance's record, or with the reason why it did not
// start.
func admitKnown(rec *pb.Instance) admission {
	if rec.GetStartError() == "" {
		return admission{rec: rec}
	}
	return admission{failure: rpc.Errorf(rpc.Code(rec.GetStartError()), "%s", rec.GetLastError())}
}

// takeStoppedLocked takes over the record of an instance that was stopped while its old node was
// unreachable.
func (a *Agent) takeStoppedLocked(spec *pb.InstanceSpec, so *pb.StartOrder, o *order) *pb.Instance {
	rec := stopped(a.acceptLocked(spec, so))
	a.recorder.put(rec, a.self.event(eventStopped, rec, tracing.Details(o.cause, map[string]string{"reason": "request"})))
	a.retainLocked(endedInstance{id: rec.GetInstanceId(), generation: rec.GetGeneration(), at: time.Now()})
	return rec
}

// stopInstances carries out a stop order. It returns the records of all known instances in the
// order, once they have ended. If the order says moved, their records are then removed.
func (a *Agent) stopInstances(
	ctx context.Context, req *pb.NodeAgentServiceStopInstanceRequest,
) (*pb.NodeAgentServiceStopInstanceResponse, error) {
	if req.GetHold() {
		return a.holdInstances(ctx, req)
	}
	known, err := a.stopAll(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := &pb.NodeAgentServiceStopInstanceResponse{}
	for _, ad := range known {
		rec := ad.rec
		if ad.instance != nil {
			select {
			case <-ad.instance.done:
			case <-ctx.Done():
				return nil, rpc.Errorf(rpc.Timeout, "instance %s is stopping but has not ended yet: %w", ad.instance.id, context.Cause(ctx))
			}
			rec = ad.instance.rec.Load()
		}
		resp.Instances = append(resp.Instances, rec)
	}
	if err := spanned(ctx, "journal", a.recorder.durable); err != nil {
		return nil, err
	}
	if !req.GetMoved() { // otherwise nobody needs to know
		if err := a.witnessed(ctx, req.GetFence()); err != nil {
			return nil, err
		}
	}
	return resp, nil
}

func (a *Agent) stopAll(ctx context.Context, req *pb.NodeAgentServiceStopInstanceRequest) (known []admission, err error) {
	err = a.obey(ctx, req.GetFence(), func() error {
		cause := &stopRequest{
			cause: tracing.Follow(context.Background(), ctx), finishWithin: req.GetFinishWithin().AsDuration(),
		}
		for n, id := range req.GetInstanceIds() {
			if n < len(req.GetGenerations()) {
				generation := req.GetGenerations()[n]
				a.refuseLocked(id, generation)
				if req.GetMoved() && a.cameBackLocked(id, generation) {
					continue
				}
			}
			if ad := a.stopLocked(id, req.GetMoved(), cause); ad != (admission{}) {
				known = append(known, ad)
			}
		}
		return nil
	})
	return known, err
}

// refuseLocked rejects start orders that a stop order has overtaken on the network.
func (a *Agent) refuseLocked(id string, generation uint64) {
	if i := a.live[id]; i != nil && i.generation >= generation {
		return
	}
	if rec := a.facts.get(id); rec != nil && rec.GetGeneration() >= generation {
		return
	}
	a.facts.refuse(id, generation)
}

func (a *Agent) refuseUpTo(id string, generation uint64) admission {
	return admission{refusedUpTo: generation, failure: rpc.Errorf(rpc.InvalidRequest,
		"instance %s has moved away from node %s or was given up; generations up to %d can't start here again",
		id, a.cfg.NodeName, generation)}
}

// hasMoved reports whether an instance was stopped because it runs elsewhere.
func (a *Agent) hasMoved(i *instance) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return i.moved
}

// cameBackLocked reports whether a later generation of the instance has moved back to this node.
func (a *Agent) cameBackLocked(id string, generation uint64) bool {
	i := a.live[id]
	return i != nil && i.generation > generation || a.facts.get(id).GetGeneration() > generation
}

// stopLocked stops an instance. If moved is set, its record is removed once it has ended.
func (a *Agent) stopLocked(id string, moved bool, cause error) admission {
	if i := a.live[id]; i != nil {
		// An instance that a user stops keeps its record, whether it was started elsewhere before or
		// after that.
		i.mu.Lock()
		i.moved = moved && (i.moved || !errors.Is(context.Cause(i.ctx), errStopped))
		i.mu.Unlock()
		i.stop(cause)
		if w := i.worker.Load(); w != nil && !moved && !letsFinish(cause) { // also if a deploy waits for it already
			w.hurry()
		}
		return admission{instance: i}
	}
	rec := a.facts.get(id)
	if rec == nil {
		return admission{}
	}
	// The record of a stopped instance stays: a leader that has started another copy may not know
	// of the stop yet.
	if moved && rec.GetStatus() != pb.InstanceStatus_INSTANCE_STATUS_STOPPED {
		a.recorder.forget(id, rec.GetGeneration(), true, nil)
	}
	return admission{rec: rec}
}

// startError returns the error that is reported for an instance that failed to start.
func (a *Agent) startError(err error, took time.Duration) *rpc.Error {
	err = a.self.diskError(err)
	if invalid := asInvalidModule(err); invalid != nil {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	e := rpc.FromError(err)
	if e.Code == rpc.Timeout {
		return rpc.Errorf(rpc.Timeout, "not started after %s: %w", took.Round(time.Millisecond), err)
	}
	return e
}
