package agent

import (
	"context"
	"errors"
	"maps"
	"strconv"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

const (
	// lookAgain is how often an instance that waits for its next run looks at the clock, which may
	// have been set.
	lookAgain = time.Minute
	// dueVariable is the environment variable that tells a guest when its run was due.
	dueVariable = "WASMATRIX_DUE_AT"
	// scheduleVariable has the text of the schedule.
	scheduleVariable = "WASMATRIX_SCHEDULE"
)

// schedule runs a guest at each time of an instance's schedule. Only the instance's supervisor uses
// it.
//
// The record says when the next run is due. A run starts once the journal has the record with the
// time after it. So no run is repeated after a crash, and all that were missed are made up for by
// one. Runs that must not happen twice also need a claim: see scheduleclaim.go.
type schedule struct {
	*supervisor

	times  fact.Schedule
	holder string // of its claims

	turn runTurn

	triggers chan trigger
	// Until then, the host that the instance has left may continue its last run.
	triggersFrom time.Time
}

// followSchedule runs the guests of an instance with a schedule until it is stopped.
func (s *supervisor) followSchedule() end {
	times, err := fact.ParseSchedule(s.rec.Load().GetSpec().GetSchedule())
	if err == nil {
		err = s.agent.guests.tryOutCommand(s.instance, s.module, s.trial("scheduled"))
	}
	if err != nil {
		return s.notBegun(err)
	}
	runs := &schedule{supervisor: s, times: times, holder: uuid.NewString(), triggers: make(chan trigger)}
	runs.turn.leaving = &s.agent.leaving
	s.schedule.Store(runs)
	runs.begin()
	for runs.awaitDue() {
		runs.run()
	}
	return end{began: true}
}

// tryOutCommand returns an error if the module can't run, long before its first run is due.
func (g *guests) tryOutCommand(i *instance, module *wasm.Module, s wasm.Spec) error {
	return g.launch(i.ctx, i, module, func(ctx context.Context) error {
		if module.Script() != nil && i.rec.Load().GetSpec().GetProcess() { // it can't load without running
			return nil
		}
		guest, err := g.engine.Instantiate(ctx, module, i.guestSpec(s))
		if err != nil {
			return err
		}
		return guest.Close(ctx)
	})
}

// begin publishes that the instance follows its schedule from now on. If an earlier agent could not
// finish a run, that run has failed.
func (s *schedule) begin() {
	rec := running(s.rec.Load(), s.restarts)
	runs := runsOf(rec)
	if runs.NextAt == nil {
		runs.NextAt = timestamp(s.times.Next(s.now()))
	}
	rec.ScheduledRuns = runs
	interrupted := runs.LastResult == pb.RunResult_RUN_RESULT_RUNNING
	s.announce(rec)
	if interrupted && s.relocated && fact.StopsOnPartition(rec.GetSpec()) {
		s.triggersFrom = time.Now().Add(suspendedFor)
	}
	if interrupted {
		s.finish(end{began: true, why: "its node went down or the instance moved during the run"})
	}
}

// now returns the time that the schedule follows.
func (s *schedule) now() time.Time { return s.agent.cfg.Clock.Now() }

// awaitDue waits until the next run is due, and meanwhile does the runs that users ask for. It
// reports false if the instance must end.
func (s *schedule) awaitDue() bool {
	for {
		wait := lookAgain
		if next := s.nextAt(); next != nil {
			wait = min(wait, next.AsTime().Sub(s.now()))
		}
		if wait <= 0 {
			return s.ctx.Err() == nil
		}
		select {
		case <-time.After(wait):
		case t := <-s.triggers:
			s.runTriggered(t)
		case <-s.ctx.Done():
			return false
		}
	}
}

// nextAt returns when the next run is due. If that was decided while a clock was wrong, perhaps on
// another host, it could be years away. So it is decided again.
func (s *schedule) nextAt() *timestamppb.Timestamp {
	runs := s.rec.Load().GetScheduledRuns()
	latest := s.times.Next(s.now().Add(fact.ClockCorrection))
	if runs.GetNextAt() == nil || latest.IsZero() || !runs.GetNextAt().AsTime().After(latest) {
		return runs.GetNextAt()
	}
	runs = proto.CloneOf(runs)
	runs.NextAt = timestamp(s.times.Next(s.now()))
	s.publish(runs, "", nil)
	return runs.GetNextAt()
}

// run runs a guest for the time that is due. Times that come meanwhile are skipped.
func (s *schedule) run() {
	at, decision, ok := s.claim()
	if !ok {
		return
	}
	defer s.turn.end()
	if at.Before(s.rec.Load().GetScheduledRuns().GetNextAt().AsTime()) { // the clock may have been set back
		return
	}
	if earlier := decision.GetEarlier(); earlier != nil {
		reason := "it may have started before a move, an update or a restart"
		if decision.GetHeld() {
			reason = "it is held since a restore, until `wasmatrix queue release " + s.rec.Load().GetSpec().GetApp() + "`"
		}
		s.skip(earlier.GetClaimedAt().AsTime(), reason)
		return
	}
	if err := s.start(at); err != nil {
		s.finish(end{err: err, why: clip(err.Error())})
		return
	}
	s.runGuest()
}

// runGuest runs the guest of a run that has started, and records its end.
func (s *schedule) runGuest() {
	ended := make(chan end, 1)
	go func() {
		ended <- s.agent.guests.runCommand(s.instance, s.module, s.rec.Load().GetSpec().GetFuel(), func() {})
	}()
	for {
		var due <-chan time.Time
		if next := s.rec.Load().GetScheduledRuns().GetNextAt(); next != nil {
			due = time.After(min(lookAgain, next.AsTime().Sub(s.now())))
		}
		select {
		case e := <-ended:
			s.finish(e)
			return
		case <-due:
			s.skip(s.now(), "the last run is still running")
		case t := <-s.triggers:
			t.answer <- s.refuse(t)
		}
	}
}

// start records that the run which is due is about to start. It stands for all times up to at.
func (s *schedule) start(at time.Time) error {
	runs := runsOf(s.rec.Load())
	due := runs.GetNextAt()
	runs.NextAt = timestamp(s.times.Next(at))
	return s.record(runs, due)
}

// record publishes the start of a run, and waits until the journal has it.
func (s *schedule) record(runs *pb.ScheduledRuns, due *timestamppb.Timestamp) error {
	s.out.beginRun(due.AsTime())
	runs.LastDueAt, runs.LastStartedAt, runs.LastFinishedAt = due, timestamppb.Now(), nil
	runs.LastResult, runs.LastError = pb.RunResult_RUN_RESULT_RUNNING, ""
	rec := revise(s.rec.Load())
	rec.ScheduledRuns, rec.StartedAt = runs, runs.GetLastStartedAt()
	s.supervisor.publish(rec, nil)
	return s.agent.recorder.durable(s.ctx)
}

// skip records that the runs which were due up to the given time don't take place here.
func (s *schedule) skip(upTo time.Time, reason string) {
	runs := runsOf(s.rec.Load())
	due := runs.GetNextAt().AsTime()
	if upTo.Before(due) {
		return
	}
	runs.Skipped++
	runs.NextAt = timestamp(s.times.Next(upTo))
	s.agent.metrics.skippedRuns.Inc()
	s.out.remark("skipped the run of %s: %s", due.Format(time.RFC3339), reason)
	s.publish(runs, eventSkipped, map[string]string{"due_at": due.Format(time.RFC3339), "reason": reason})
}

// finish records how a run ended.
func (s *schedule) finish(e end) {
	stopped := e.err != nil && s.ctx.Err() != nil
	if stopped && errors.Is(context.Cause(s.ctx), errLeaving) {
		return // the next agent reports it
	}
	runs := runsOf(s.rec.Load())
	runs.LastFinishedAt = timestamppb.Now()
	if !e.failed() {
		runs.Succeeded++
		runs.LastResult = pb.RunResult_RUN_RESULT_SUCCEEDED
		s.agent.metrics.succeededRuns.Inc()
		s.publish(runs, "", nil)
		return
	}
	runs.Failed++
	runs.LastResult, runs.LastError = pb.RunResult_RUN_RESULT_FAILED, e.why
	s.agent.metrics.failedRuns.Inc()
	order, _ := errors.AsType[*stopRequest](context.Cause(s.ctx))
	switch {
	case !stopped:
		s.agent.guests.counts.crashes.Add(1)
	case order != nil && order.finishWithin > 0:
		e.why = "a deploy, an update or a drain has interrupted it"
		runs.LastError = e.why
	default: // a user has stopped it, and knows that
		s.publish(runs, "", nil)
		return
	}
	s.out.remark("the run failed: %s", e.why)
	details := map[string]string{"due_at": runs.GetLastDueAt().AsTime().Format(time.RFC3339), "error": e.why}
	if e.exited {
		details["exit_code"] = strconv.Itoa(int(e.code))
	}
	s.publish(runs, eventRunFailed, details)
}

// publish publishes a record with these runs, and optionally an event.
func (s *schedule) publish(runs *pb.ScheduledRuns, event string, details map[string]string) {
	rec := revise(s.rec.Load())
	rec.ScheduledRuns = runs
	if event == "" {
		s.supervisor.publish(rec, nil)
		return
	}
	s.supervisor.publish(rec, s.event(event, rec, details))
}

// withDueTime adds to the environment of a scheduled run when it was due, and its schedule.
func withDueTime(env map[string]string, rec *pb.Instance) map[string]string {
	due := rec.GetScheduledRuns().GetLastDueAt()
	if due == nil {
		return env
	}
	all := map[string]string{dueVariable: due.AsTime().Format(time.RFC3339), scheduleVariable: rec.GetSpec().GetSchedule()}
	maps.Copy(all, env)
	return all
}

// earlierRuns returns the runs of an instance that has moved here. Some leaders only pass on when
// its last guest started.
func earlierRuns(spec *pb.InstanceSpec, from *pb.Instance) *pb.ScheduledRuns {
	if from.GetScheduledRuns() != nil || from.GetStartedAt() == nil || !fact.HasSchedule(spec) {
		return from.GetScheduledRuns()
	}
	times, err := fact.ParseSchedule(spec.GetSchedule())
	if err != nil { // followSchedule returns it
		return nil
	}
	return &pb.ScheduledRuns{NextAt: timestamp(times.Next(from.GetStartedAt().AsTime()))}
}

// timestamp returns nil for the zero time.
func timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// runsOf returns a copy of what a record says about the runs, since records are immutable.
func runsOf(rec *pb.Instance) *pb.ScheduledRuns {
	if rec.GetScheduledRuns() == nil {
		return &pb.ScheduledRuns{}
	}
	return proto.CloneOf(rec.GetScheduledRuns())
}
