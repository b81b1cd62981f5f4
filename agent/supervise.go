package agent

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/wasmatrix/wasmatrix/agent/modulestore"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/tracing"
)

var (
	// errStopped ends the context of an instance that was stopped.
	errStopped = errors.New("stopped by request")
	// errSlowStart ends the preparation of an instance that takes too long.
	errSlowStart = rpc.Errorf(rpc.Timeout, "fetching and compiling the module took too long")
)

// order holds what all instances of one start order have in common.
type order struct {
	hash    modulestore.Hash
	sources []*pb.ModuleSource
	// cause has the IDs of the request that carried the order.
	cause context.Context //nolint:containedctx // the instances outlive the call that carried the order
	// refused is set once the module has turned out not to run with this spec. The order's other
	// instances then fail at once.
	refused atomic.Pointer[rpc.Error]
	// compiling is set once the module has been fetched.
	compiling atomic.Bool
}

// stopRequest is the cause with which a stop request ends an instance's context.
type stopRequest struct {
	cause context.Context //nolint:containedctx // has the IDs of that request
	// How long HTTP requests may take to finish; 0 for the default.
	finishWithin time.Duration
}

func (s *stopRequest) Error() string { return errStopped.Error() }

// Unwrap returns errStopped.
func (s *stopRequest) Unwrap() error { return errStopped }

func stoppedBy(request context.Context) error {
	return &stopRequest{cause: tracing.Follow(context.Background(), request)}
}

// instance is a live instance, from the acceptance of its start order until its end. Only its
// supervisor, a goroutine of its own, advances it. Others may stop it, wait for it and read its
// record.
type instance struct {
	id         string
	generation uint64
	order      *order
	out        *output
	resumes    bool // it already ran before the agent restarted
	relocated  bool // it ran on another node before

	prepared atomic.Bool // the module is compiled
	checking atomic.Bool // it waits for its check path to answer
	images   []*image    // its files; only the supervisor uses them

	ctx  context.Context // ends when the instance must end
	stop context.CancelCauseFunc

	left    chan struct{} // closed once the instance is no longer starting
	failure *rpc.Error    // why it could not be started; set before left is closed
	done    chan struct{} // closed once the instance has ended and its record says so

	// Only the supervisor uses these two.
	before   *instance       // the generation that this one replaces, until that has ended
	starting context.Context //nolint:containedctx // the start request's IDs and span, until the instance has started

	access access // has its own lock
	spent  spent  // has its own lock
	lease  lease  // guarded by contact

	secrets *secrets // nil if it has none

	requests atomic.Pointer[requests] // nil unless it serves HTTP requests, and before it runs

	rec latest // read at any time, replaced only under mu

	mu      sync.Mutex // held from reading rec to publishing its successor, so that no change is lost
	noted   uint64     // the fuel that it had used when the journal last recorded that
	moved   bool       // its record is removed when it ends, because it runs elsewhere
	givenUp bool       // it ends because the journal can't store it
	vouched bool       // a leader relies on it, so it can't be given up
}

func newInstance(life context.Context, rec *pb.Instance, o *order, out *output) *instance {
	i := &instance{
		id:         rec.GetInstanceId(),
		generation: rec.GetGeneration(),
		order:      o,
		starting:   context.Background(),
		out:        out,
		secrets:    newSecrets(rec.GetSpec()),
		left:       make(chan struct{}),
		done:       make(chan struct{}),
	}
	i.rec.Store(rec)
	i.spent.ended = rec.GetUsage()
	i.ctx, i.stop = context.WithCancelCause(life)
	return i
}

// supervise runs an instance until it ends for good.
func (a *Agent) supervise(i *instance) {
	defer a.work.Done()
	defer i.stop(nil) // releases the context
	defer a.keeper.use(i.order.hash)()
	defer func() { a.images.release(i.images) }()
	if i.before != nil {
		<-i.before.done
		i.before = nil
	}
	rules := policyOf(i.rec.Load().GetSpec().GetRestartPolicy())
	retries, restarts := uint32(0), i.rec.Load().GetRestarts()
	if i.resumes {
		var goesOn bool
		if retries, goesOn = a.awaitResume(i, rules); !goesOn {
			return
		}
		restarts++
	}
	module, err := a.prepare(i)
	for i.resumes && err != nil { // it was acknowledged earlier, so a failure is retried
		var goesOn bool
		if retries, goesOn = a.fail(i, rules, retries, end{why: clip(err.Error())}); !goesOn {
			return
		}
		module, err = a.prepare(i)
	}
	if err != nil {
		a.abandon(i, err)
		return
	}
	if module != nil {
		defer module.Release()
	}
	i.prepared.Store(true)
	if i.relocated { // once it runs, voters forget its earlier record, so it must not be given up then
		if err := a.durable(i.ctx); err != nil {
			a.abandon(i, err)
			return
		}
	}

	for {
		var e end
		e, restarts = a.runThroughHolds(i, module, restarts)
		if i.ctx.Err() != nil {
			a.finishStopped(i, e)
			return
		}
		if i.isStarting() && !e.began && !e.spent {
			a.abandon(i, e.err)
			return
		}
		v := verdict{}
		if !e.spent {
			v = rules.next(e.failed(), e.ran, retries, rand.Float64()) //nolint:gosec // jitter is no secret
		}
		rec := ended(i.rec.Load(), restarts, e, v)
		if e.failed() {
			a.counts.crashes.Add(1)
		}
		if !v.restart {
			a.finish(i, rec, a.event(endEvent(e), rec, e.details(rec, v)))
			return
		}
		a.publish(i, rec, a.crashEvent(e, rec, v))
		if !i.backOff(v.after) {
			a.finishStopped(i, end{})
			return
		}
		retries, restarts = v.retries, restarts+1
	}
}

// attempt lets the instance do what its spec says, until that ends.
func (a *Agent) attempt(i *instance, module *wasm.Module, restarts uint32) end {
	var do func(*instance, *wasm.Module, uint32) end
	switch fact.KindOf(i.rec.Load().GetSpec()) {
	case fact.Command:
		do = a.runOnce
	case fact.Handler, fact.Static:
		do = a.answerRequests
	case fact.Scheduled:
		do = a.followSchedule
	}
	return do(i, module, restarts)
}

// announce publishes the record of an instance that now runs.
func (a *Agent) announce(i *instance, rec *pb.Instance) {
	if !i.isStarting() {
		a.metrics.restarts.Inc()
		restarts := strconv.FormatUint(uint64(rec.GetRestarts()), 10)
		a.publish(i, rec, a.event(eventRestarted, rec, map[string]string{"restarts": restarts}))
		return
	}
	a.metrics.total.Observe(time.Since(rec.GetPlacedAt().AsTime()).Seconds())
	a.publish(i, rec, a.event(eventStarted, rec, tracing.Details(i.order.cause, nil)))
	i.leaveStarting()
}

// publish makes rec the instance's newest record, here and in the reports to the voters.
func (a *Agent) publish(i *instance, rec *pb.Instance, event *pb.Event) {
	i.mu.Lock()
	i.followLocked(rec)
	a.put(rec, event)
	i.mu.Unlock()
	a.logStatus(i, rec)
}

// followLocked makes rec the instance's newest record. It fills in the current usage and takes the
// grants from the previous record, since they may have changed after rec was derived from it.
func (i *instance) followLocked(rec *pb.Instance) {
	before := i.rec.Load()
	rec.Grants, rec.Usage, rec.Revision = before.GetGrants(), i.usage(), before.GetRevision()+1
	if i.secrets != nil {
		rec.SecretState = i.secrets.state.Load()
	}
	i.rec.Store(rec)
}

// logStatus logs status changes at debug level. Users see events instead.
func (a *Agent) logStatus(i *instance, rec *pb.Instance) {
	ctx := i.starting
	if asked, ok := errors.AsType[*stopRequest](context.Cause(i.ctx)); ok {
		ctx = asked.cause
	}
	if a.log.Enabled(ctx, slog.LevelDebug) {
		a.log.DebugContext(ctx, "instance status changed",
			"instance_id", rec.GetInstanceId(), "name", rec.GetSpec().GetName(), "status", fact.StatusName(rec.GetStatus()),
			"generation", rec.GetGeneration(), "restarts", rec.GetRestarts(), "err", rec.GetLastError())
	}
}

// abandon ends an instance that could not be started. Its record stays and has the reason, unless
// the leader or the client will retry with the same ID.
func (a *Agent) abandon(i *instance, err error) {
	if i.ctx.Err() != nil && !errors.Is(context.Cause(i.ctx), errLeaving) {
		a.finishStopped(i, end{})
		return
	}
	i.failure = a.startError(err, time.Since(i.rec.Load().GetPlacedAt().AsTime()))
	leaving := i.ctx.Err() != nil
	elsewhere := i.failure.Code == rpc.ModuleNotFound || i.failure.Code == rpc.ResourceExhausted
	if triedAgain := leaving || i.relocated || elsewhere || rpc.Retryable(i.failure); !triedAgain {
		rec := notStarted(i.rec.Load(), i.failure)
		a.finish(i, rec, a.event(eventCrashed, rec, map[string]string{"error": rec.GetLastError()}))
		return
	}
	a.mu.Lock()
	if a.live[i.id] == i {
		delete(a.live, i.id)
		delete(a.outputs, i.id)
	}
	a.forget(i.id, i.generation, false, nil)
	a.mu.Unlock()
	i.closeAll()
}

// finishStopped ends an instance whose context has ended. e describes the end of its last run.
func (a *Agent) finishStopped(i *instance, e end) {
	rec, reason := stopped(i.rec.Load()), "request"
	if errors.Is(context.Cause(i.ctx), errLeaving) {
		rec, reason = leftBehind(rec), errLeaving.Error()
	}
	if e.exited { // just before the stop
		rec.ExitCode = e.exitCode()
	}
	details := map[string]string{"reason": reason}
	if asked, ok := errors.AsType[*stopRequest](context.Cause(i.ctx)); ok {
		details = tracing.Details(asked.cause, details)
	}
	a.finish(i, rec, a.event(eventStopped, rec, details))
}

// finish ends an instance and publishes its last record.
func (a *Agent) finish(i *instance, rec *pb.Instance, event *pb.Event) {
	i.out.close()
	a.mu.Lock()
	i.mu.Lock()
	i.followLocked(rec)
	if a.live[i.id] == i { // otherwise a higher generation has replaced it
		delete(a.live, i.id)
	}
	if i.moved {
		a.forget(i.id, i.generation, true, event)
		a.retainMovedLocked(endedInstance{id: i.id, generation: i.generation, at: time.Now(), out: i.out})
	} else if a.put(rec, event) && fact.Ended(rec.GetStatus()) {
		a.retainLocked(endedInstance{id: i.id, generation: i.generation, at: time.Now(), out: i.out})
	}
	i.mu.Unlock()
	a.mu.Unlock()
	a.logStatus(i, rec)
	i.closeAll()
}

// isStarting reports whether the instance has not started yet. Only the supervisor may call it.
func (i *instance) isStarting() bool {
	select {
	case <-i.left:
		return false
	default:
		return true
	}
}

// closeAll wakes up everyone who waits for the instance.
func (i *instance) closeAll() {
	if i.isStarting() {
		i.leaveStarting()
	}
	i.out.close()
	close(i.done)
}

// leaveStarting wakes up those who wait for the instance to start.
func (i *instance) leaveStarting() {
	if i.failure != nil {
		tracing.Fail(i.starting, string(i.failure.Code), i.failure.Message)
	}
	trace.SpanFromContext(i.starting).End()
	i.starting = context.Background()
	close(i.left)
}

// endEvent returns the event type for an instance that ended by itself.
func endEvent(e end) string {
	if e.failed() {
		return eventCrashed
	}
	return eventStopped
}

// crashEvent returns the event for a failure that is followed by a restart. It returns nil if the
// run did not fail, since the restart has its own event.
func (a *Agent) crashEvent(e end, rec *pb.Instance, v verdict) *pb.Event {
	if !e.failed() {
		return nil
	}
	return a.event(eventCrashed, rec, e.details(rec, v))
}

// causeOr returns the cause with which ctx ended, or err if ctx has not ended.
func causeOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// pause waits for d. It reports false if ctx ended first.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
