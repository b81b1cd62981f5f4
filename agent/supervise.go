package agent

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/tracing"
)

// supervisor takes one instance through its life. It has a goroutine of its own.
type supervisor struct {
	*instance

	agent *Agent
}

// supervise is the goroutine of an instance's supervisor.
func (a *Agent) supervise(i *instance) { (&supervisor{instance: i, agent: a}).supervise() }

// supervise runs an instance until it ends for good.
func (s *supervisor) supervise() {
	defer s.agent.work.Done()
	defer s.stop(nil) // releases the context
	defer s.agent.modules.keeper.use(s.order.hash)()
	defer func() { s.agent.modules.images.release(s.images) }()
	if s.before != nil {
		<-s.before.done
		s.before = nil
	}
	rules := policyOf(s.rec.Load().GetSpec().GetRestartPolicy())
	retries, restarts := uint32(0), s.rec.Load().GetRestarts()
	if s.resumes {
		var goesOn bool
		if retries, goesOn = s.awaitResume(rules); !goesOn {
			return
		}
		restarts++
	}
	module, err := s.prepare()
	for s.resumes && err != nil { // it was acknowledged earlier, so a failure is retried
		var goesOn bool
		if retries, goesOn = s.fail(rules, retries, end{why: clip(err.Error())}); !goesOn {
			return
		}
		module, err = s.prepare()
	}
	if err != nil {
		s.abandon(err)
		return
	}
	if module != nil {
		defer module.Release()
	}
	s.prepared.Store(true)
	if s.relocated { // once it runs, voters forget its earlier record, so it must not be given up then
		if err := s.agent.recorder.durable(s.ctx); err != nil {
			s.abandon(err)
			return
		}
	}

	for {
		var e end
		e, restarts = s.runThroughHolds(module, restarts)
		if s.ctx.Err() != nil {
			s.finishStopped(e)
			return
		}
		if s.isStarting() && !e.began && !e.spent {
			s.abandon(e.err)
			return
		}
		v := verdict{}
		if !e.spent {
			v = rules.next(e.failed(), e.ran, retries, rand.Float64()) //nolint:gosec // jitter is no secret
		}
		rec := ended(s.rec.Load(), restarts, e, v)
		if e.failed() {
			s.agent.guests.counts.crashes.Add(1)
		}
		if !v.restart {
			s.finish(rec, s.agent.self.event(endEvent(e), rec, e.details(rec, v)))
			return
		}
		s.publish(rec, s.crashEvent(e, rec, v))
		if !s.backOff(v.after) {
			s.finishStopped(end{})
			return
		}
		retries, restarts = v.retries, restarts+1
	}
}

// attempt lets the instance do what its spec says, until that ends.
func (s *supervisor) attempt(module *wasm.Module, restarts uint32) end {
	var do func(*wasm.Module, uint32) end
	switch fact.KindOf(s.rec.Load().GetSpec()) {
	case fact.Command:
		do = s.runOnce
	case fact.Handler, fact.Static:
		do = s.answerRequests
	case fact.Scheduled:
		do = s.followSchedule
	}
	return do(module, restarts)
}

// announce publishes the record of an instance that now runs.
func (s *supervisor) announce(rec *pb.Instance) {
	if !s.isStarting() {
		s.agent.metrics.restarts.Inc()
		restarts := strconv.FormatUint(uint64(rec.GetRestarts()), 10)
		s.publish(rec, s.agent.self.event(eventRestarted, rec, map[string]string{"restarts": restarts}))
		return
	}
	s.agent.metrics.total.Observe(time.Since(rec.GetPlacedAt().AsTime()).Seconds())
	s.publish(rec, s.agent.self.event(eventStarted, rec, tracing.Details(s.order.cause, nil)))
	s.leaveStarting()
}

// publish makes rec the instance's newest record, here and in the reports to the voters.
func (s *supervisor) publish(rec *pb.Instance, event *pb.Event) {
	s.mu.Lock()
	s.followLocked(rec)
	s.agent.recorder.put(rec, event)
	s.mu.Unlock()
	s.logStatus(rec)
}

// logStatus logs status changes at debug level. Users see events instead.
func (s *supervisor) logStatus(rec *pb.Instance) {
	ctx := s.starting
	if asked, ok := errors.AsType[*stopRequest](context.Cause(s.ctx)); ok {
		ctx = asked.cause
	}
	if s.agent.log.Enabled(ctx, slog.LevelDebug) {
		s.agent.log.DebugContext(ctx, "instance status changed",
			"instance_id", rec.GetInstanceId(), "name", rec.GetSpec().GetName(), "status", fact.StatusName(rec.GetStatus()),
			"generation", rec.GetGeneration(), "restarts", rec.GetRestarts(), "err", rec.GetLastError())
	}
}

// abandon ends an instance that could not be started. Its record stays and has the reason, unless
// the leader or the client will retry with the same ID.
func (s *supervisor) abandon(err error) {
	if s.ctx.Err() != nil && !errors.Is(context.Cause(s.ctx), errLeaving) {
		s.finishStopped(end{})
		return
	}
	s.failure = s.agent.startError(err, time.Since(s.rec.Load().GetPlacedAt().AsTime()))
	leaving := s.ctx.Err() != nil
	elsewhere := s.failure.Code == rpc.ModuleNotFound || s.failure.Code == rpc.ResourceExhausted
	if triedAgain := leaving || s.relocated || elsewhere || rpc.Retryable(s.failure); !triedAgain {
		rec := notStarted(s.rec.Load(), s.failure)
		s.finish(rec, s.agent.self.event(eventCrashed, rec, map[string]string{"error": rec.GetLastError()}))
		return
	}
	s.agent.withdraw(s.instance)
	s.closeAll()
}

// finishStopped ends an instance whose context has ended. e describes the end of its last run.
func (s *supervisor) finishStopped(e end) {
	rec, reason := stopped(s.rec.Load()), "request"
	if errors.Is(context.Cause(s.ctx), errLeaving) {
		rec, reason = leftBehind(rec), errLeaving.Error()
	}
	if e.exited { // just before the stop
		rec.ExitCode = e.exitCode()
	}
	details := map[string]string{"reason": reason}
	if asked, ok := errors.AsType[*stopRequest](context.Cause(s.ctx)); ok {
		details = tracing.Details(asked.cause, details)
	}
	s.finish(rec, s.agent.self.event(eventStopped, rec, details))
}

// finish ends an instance and publishes its last record.
func (s *supervisor) finish(rec *pb.Instance, event *pb.Event) {
	s.out.close()
	s.agent.retire(s.instance, rec, event)
	s.logStatus(rec)
	s.closeAll()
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
func (s *supervisor) crashEvent(e end, rec *pb.Instance, v verdict) *pb.Event {
	if !e.failed() {
		return nil
	}
	return s.agent.self.event(eventCrashed, rec, e.details(rec, v))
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
