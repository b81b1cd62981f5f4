package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/agent/budget"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
	"github.com/wasmatrix/wasmatrix/store/overlay"
)

const (
	// retriesFor is how long a start may do little but repeat calls that are refused. A program that
	// waits for its database server would never give up.
	retriesFor = 5 * time.Second
	// lastTrialLines is how much of the output of a failed start the user gets.
	lastTrialLines = 20
)

var (
	errPassed       = errors.New("it has passed its trial")
	errKeepsCalling = errors.New("it keeps repeating calls that are refused")
)

// trialStart is how one version of a component has done in a trial.
type trialStart struct {
	took    time.Duration
	failure error // nil if it has passed
	doubt   error // why failure says nothing about the version, or nil
	// onlyRoute is set if it has started, but can't answer a request for its route.
	onlyRoute bool
	refused   []string
	output    [][]byte
}

// start starts a version on an overlay, and ends it again. If it replaces another one, it fails as
// soon as it stalls, and must answer its route unless it has a check.
func (t *releaseTrial) start(ctx context.Context, data *overlay.Overlay, v *pb.TrialVersion, replaces bool) (s trialStart) {
	a := t.agent
	i, err := t.newInstance(ctx, data, v, replaces)
	if err != nil {
		return trialStart{doubt: err}
	}
	defer i.stop(nil)
	if err := a.cfg.Crashes.Check(guestOf(i.rec.Load()), time.Now()); err != nil {
		return trialStart{failure: fmt.Errorf("node %s refuses it: %w", a.cfg.NodeName, err)}
	}
	data.ForgetDoubt()
	t.current.Store(i)
	defer a.modules.keeper.use(i.order.hash)()
	defer func() { a.modules.images.release(i.images) }()
	module, err := a.load(i)
	if asInvalidModule(err) != nil || rpc.CodeOf(err) == rpc.InvalidRequest {
		return trialStart{failure: err}
	} else if err != nil {
		return trialStart{doubt: err}
	}
	defer module.Release()
	i.prepared.Store(true)

	var watching sync.WaitGroup
	watching.Go(func() { a.watchTrial(i) })
	s = t.guestsFor(i).startOnTrial(i, module, replaces && v.GetSpec().GetHttpCheck() == "")
	i.stop(errPassed)
	watching.Wait()
	i.out.close()
	for _, what := range data.TakeRefused() {
		s.refused = append(s.refused, i.shown(what))
	}
	lines, _, _, _ := i.out.read(i.out.beforeLast(lastTrialLines, ""), math.MaxInt)
	for _, l := range lines {
		s.output = append(s.output, l.line)
	}
	switch cause := context.Cause(i.ctx); {
	case s.failure == nil:
	case errors.Is(cause, errPassed), errors.Is(cause, errKeepsCalling):
		s.doubt = data.Doubt()
	default:
		s.doubt = cause
	}
	return s
}

// newInstance returns an instance that only the trial knows. It may run beside the real one, so it
// needs no lease.
func (t *releaseTrial) newInstance(
	ctx context.Context, data *overlay.Overlay, v *pb.TrialVersion, replaces bool,
) (*instance, error) {
	a, spec := t.agent, proto.CloneOf(v.GetSpec())
	hash, err := moduleOf(spec)
	if err != nil {
		return nil, fmt.Errorf("module %q: %w", spec.GetModuleHash(), err)
	}
	spec.OnPartition, spec.EarlyCommits, spec.TryFirst = pb.OnPartition_ON_PARTITION_KEEP, false, false
	if replaces {
		spec.Replaces = []string{"the running version"}
	}
	rec := &pb.Instance{
		InstanceId: uuid.NewString(), Spec: spec, Grants: spec.GetGrants(), CreatedAt: timestamppb.Now(), PlacedAt: timestamppb.Now(),
	}
	o := &order{hash: hash, sources: v.GetModuleSources(), cause: context.Background()}
	i := newInstance(ctx, rec, o, newOutput(&a.logLimits))
	key := []byte(rand.Text()) // so no node accepts the URLs that it signs
	i.links = links.New(a.cfg.Clock, func(context.Context) ([]byte, error) { return key, nil })
	i.trial, i.components = data, components{of: i, agent: a}
	if i.secrets == nil {
		return i, nil
	}
	env, err := i.environmentWith(v.GetSecrets())
	if err != nil {
		i.stop(nil)
		return nil, err
	}
	i.secrets.now.Store(env)
	return i, nil
}

// guestsFor returns a runner of guests whose calls reach only the overlay of an instance. They
// leave no events, and count in no statistics of the node.
func (t *releaseTrial) guestsFor(i *instance) *guests {
	a, ignore := t.agent, func(*pb.Event) {}
	g := &guests{
		engine: a.engine, providers: i.trial, metrics: a.metrics, contact: a.contact, clock: a.cfg.Clock, calls: newCalls(a),
		starting: a.guests.starting, loading: a.guests.loading,
		specsOf: func(context.Context, string) ([]*pb.InstanceSpec, error) { return t.order.GetSpecs(), nil },
	}
	g.calls.record, g.calls.tracer, g.calls.find = ignore, nil, func(string) *instance { return i }
	g.handlers = &handlers{
		self: a.self, engine: a.engine, guests: g, life: a.life, record: ignore, objects: a.handlers.objects,
		overtime: a.handlers.overtime,
		memory:   budget.New(a.engine.Memory(), a.memoryForRequests, func(uint64) {}), // the node's own would end streams for it
	}
	return g
}

// watchTrial ends an instance on trial if the node runs short of memory, if its overlay fails, or
// if it waits for something that it can't reach. It returns when the instance must end.
func (a *Agent) watchTrial(i *instance) {
	retries, pressed := refusedRetries{count: i.trial.Refusals()}, 0
	for retry.Pause(i.ctx, pressureEvery) {
		if pressed++; !a.engine.Memory().Pressed() {
			pressed = 0
		}
		switch doubt := i.trial.Doubt(); {
		case pressed == pressedLooks:
			i.stop(errNoRoomForTrial)
		case doubt != nil:
			i.stop(doubt)
		case retries.areEndless(i):
			i.stop(errKeepsCalling)
		}
	}
}

// refusedRetries tells a guest that waits for a service from a slow one that only reports to it.
type refusedRetries struct {
	count int64         // of the refused calls
	since time.Time     // an earlier one of them; zero before the first
	cpu   time.Duration // that the guest had used then
}

// areEndless reports whether a call was just refused again, after retriesFor without much work.
func (r *refusedRetries) areEndless(i *instance) bool {
	before := r.count
	if r.count = i.trial.Refusals(); r.count == before || time.Since(r.since) < retriesFor {
		return false
	}
	cpu := i.usage().GetCpuTime().AsDuration()
	endless := !r.since.IsZero() && cpu-r.cpu < time.Since(r.since)/busyShare
	r.since, r.cpu = time.Now(), cpu
	return endless
}

// startOnTrial runs an instance until a release would count it as proven, and ends its guests.
func (g *guests) startOnTrial(i *instance, module *wasm.Module, tryRoute bool) (s trialStart) {
	defer g.handlers.lanes.close()
	spec, began := i.rec.Load().GetSpec(), time.Now()
	started := func(r *requests) {
		if s.took = time.Since(began); tryRoute && r != nil {
			s.failure = g.handlers.check(i.ctx, i, r, true, began, 0, nil)
			s.onlyRoute = s.failure != nil
		}
	}
	if fact.KindOf(spec) == fact.Handler {
		i.pooled = module.IsServer()
		r, err := g.handlers.openRequests(i, module, i.env())
		if err != nil {
			return trialStart{failure: errors.New(i.notBegun(err).why)}
		}
		defer g.handlers.finishRequests(r, 0)
		if s.failure = g.handlers.checkOnTrial(i, r); s.failure == nil {
			started(r)
		}
		return s
	}
	e := g.runCommand(i, module, spec.GetFuel(), func() {
		if !spec.GetReleaseStep() {
			proven := time.Now().Add(provenAfter)
			started(i.requests.Load())
			time.AfterFunc(time.Until(proven), func() { i.stop(errPassed) })
		}
	})
	switch {
	case errors.Is(e.err, errPassed):
	case !e.began:
		return trialStart{failure: cmp.Or(e.err, errors.New(e.why))}
	case e.failed():
		return trialStart{failure: errors.New(e.why)}
	case spec.GetReleaseStep():
		s.took = time.Since(began)
	}
	return s
}

// checkOnTrial checks a handler. As with a process, a new version that keeps failing its check
// doesn't get the rest of its time.
func (hs *handlers) checkOnTrial(i *instance, r *requests) error {
	spec := i.rec.Load().GetSpec()
	if len(spec.GetReplaces()) == 0 || fact.HasStartTimeout(spec) {
		return hs.checkNew(i.ctx, i, r, nil)
	}
	ctx, giveUp := context.WithCancelCause(i.ctx)
	defer giveUp(nil)
	var failing time.Duration
	return hs.checkNew(ctx, i, r, func(status int, failure error) {
		failing += checkEvery
		switch answered := status != 0 || rpc.CodeOf(failure) == rpc.Internal; {
		case !answered || asksForPatience(status):
			failing = 0
		case failing > failWithin:
			giveUp(fmt.Errorf("GET %s (--http-check) has failed for %s: %w; if the start needs longer, set --start-timeout",
				spec.GetHttpCheck(), failWithin, failure))
		}
		retry.Pause(ctx, checkEvery)
	})
}
