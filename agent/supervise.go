package agent

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// supervisor takes one instance through its life. Only its own goroutine uses it.
type supervisor struct {
	*instance

	agent  *Agent
	rules  policy
	module *wasm.Module // nil until it is prepared, and if no guest runs

	restarts uint32 // before the current run
	retries  uint32 // failures in a row

	errorBeforePause string // the last error of a process, which a pause replaces while it lasts
}

func newSupervisor(a *Agent, i *instance) *supervisor {
	rec := i.rec.Load()
	return &supervisor{instance: i, agent: a, rules: policyOf(rec.GetSpec().GetRestartPolicy()), restarts: rec.GetRestarts()}
}

// supervise runs the instance until it ends for good.
func (s *supervisor) supervise() {
	defer s.agent.work.Done()
	defer s.stop(nil) // releases the context
	defer s.agent.modules.keeper.use(s.order.hash)()
	defer func() { s.agent.modules.images.release(s.images) }()
	if s.before != nil {
		<-s.before.done
		s.before = nil
	}
	if s.resumes {
		if !s.awaitResume() {
			return
		}
		s.restarts++
	}
	if s.refuseAfterCrashes() {
		return
	}
	err := s.prepare()
	for s.resumes && err != nil { // it was acknowledged earlier, so a failure is retried
		if !s.fail(end{why: clip(err.Error())}) {
			return
		}
		err = s.prepare()
	}
	if err != nil {
		s.abandon(err)
		return
	}
	if s.module != nil {
		defer s.module.Release()
	}
	s.prepared.Store(true)
	// Once a moved instance runs, voters forget its earlier record, so it must not be given up then.
	// A step that has begun must be known after a crash, or it could begin again.
	if s.relocated || s.rec.Load().GetSpec().GetReleaseStep() {
		if err := s.agent.recorder.durable(s.ctx); err != nil {
			s.abandon(err)
			return
		}
	}
	s.awaitVoters()

	for {
		e := s.runThroughHolds()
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
			v = s.rules.next(e.failed(), e.ran, s.retries, rand.Float64()) //nolint:gosec // jitter is no secret
		}
		rec := ended(s.rec.Load(), s.restarts, e, v)
		if e.failed() {
			s.agent.guests.counts.crashes.Add(1)
		}
		if !v.restart {
			s.finish(rec, s.event(endEvent(e), rec, e.details(rec, v)))
			return
		}
		s.publish(rec, s.crashEvent(e, rec, v))
		if !s.backOff(v.after) {
			s.finishStopped(end{})
			return
		}
		s.retries, s.restarts = v.retries, s.restarts+1
	}
}

// attempt lets the instance do what its spec says, until that ends.
func (s *supervisor) attempt() end {
	var do func() end
	switch fact.KindOf(s.rec.Load().GetSpec()) {
	case fact.Command, fact.Process:
		if do = s.runOnce; s.out.attached != nil {
			do = s.runAttached
		}
	case fact.Handler, fact.Static, fact.Redirect:
		do = s.answerRequests
	case fact.Scheduled:
		do = s.followSchedule
	case fact.Worker:
		do = s.work
	}
	return do()
}

// announce publishes the record of an instance that now runs.
func (s *supervisor) announce(rec *pb.Instance) {
	paused := isPause(rec.GetLastError(), rec.GetSpec())
	if paused {
		rec.LastError = s.errorBeforePause
	}
	if !s.isStarting() {
		if !paused {
			s.agent.metrics.restarts.Inc()
		}
		restarts := strconv.FormatUint(uint64(rec.GetRestarts()), 10)
		s.publish(rec, s.event(eventRestarted, rec, map[string]string{"restarts": restarts}))
		return
	}
	s.agent.metrics.total.Observe(time.Since(rec.GetPlacedAt().AsTime()).Seconds())
	s.publish(rec, s.event(eventStarted, rec, tracing.Details(s.order.cause, nil)))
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
		s.finish(rec, s.event(eventCrashed, rec, map[string]string{"error": rec.GetLastError()}))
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
	s.finish(rec, s.event(eventStopped, rec, details))
}

// finish ends an instance and publishes its last record.
func (s *supervisor) finish(rec *pb.Instance, event *pb.Event) {
	s.out.close()
	s.agent.retire(s.instance, rec, event)
	s.logStatus(rec)
	s.closeAll()
}

// event returns an event about the instance.
func (s *supervisor) event(kind string, rec *pb.Instance, details map[string]string) *pb.Event {
	return s.agent.self.event(kind, rec, details)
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
	return s.event(eventCrashed, rec, e.details(rec, v))
}

// causeOr returns the cause with which ctx ended, or err if ctx has not ended.
func causeOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
