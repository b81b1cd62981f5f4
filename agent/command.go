package agent

import (
	"context"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// runOnce runs one guest until it ends. If the instance must not run twice, it first waits for
// contact with the leader.
func (s *supervisor) runOnce() end {
	await := s.agent.contact.await
	if spec := s.rec.Load().GetSpec(); fact.TakesOver(spec) || fact.BorrowsVolume(spec) { // another guest may have the data
		await = s.agent.contact.awaitFresh
	}
	if !await(s.instance) {
		return end{}
	}
	fuel, some := s.fuelLeft()
	if !some {
		return s.notBegun(wasm.ErrOutOfFuel)
	}
	return s.agent.guests.runCommand(s.instance, s.module, fuel, func() {
		if s.out.attached == nil { // a run of `exec` was announced before it had its arguments
			s.announce(running(s.rec.Load(), s.restarts))
		}
	})
}

// runCommand runs a guest until it ends. If the instance must not run twice, the guest also ends
// when contact with the leader is lost. begun is called when the guest is about to run.
func (g *guests) runCommand(i *instance, module *wasm.Module, fuel uint64, begun func()) (e end) {
	times := &timing{out: i.out, began: time.Now()}
	defer func() { times.recordRun("run", e) }()
	ctx, over := g.contact.during(i)
	defer over()
	ctx, tried := i.secrets.during(ctx)
	timed, clock := withTimeLimit(ctx, i.rec.Load().GetSpec())
	defer clock.stop()
	defer g.calls.forget(i.id)
	if i.rec.Load().GetSpec().GetProcess() {
		return tried(i.holds(ctx, g.runProcess(timed, clock, i, module, fuel, begun)))
	}
	if s := i.schedule.Load(); s != nil && fact.StopsOnPartition(i.rec.Load().GetSpec()) {
		defer s.outlastLapses(ctx)()
	}
	session := g.openSession(i)
	defer g.closeSession(i, session)
	times.watch(session)
	guest, err := g.launchCommand(timed, clock, i, module, session, fuel)
	if err != nil {
		return tried(i.holds(ctx, i.notBegun(err)))
	}
	g.begin(i, guest)
	begun()
	i.secrets.begin()
	began := time.Now()
	times.begin(guest)
	e = g.run(timed, i, guest)
	i.out.flush()
	e.ran = time.Since(began)
	return tried(i.holds(ctx, e))
}

// launchCommand instantiates the guest on another goroutine. Instantiating would double the stack
// of the instance's own goroutine to 16 KiB, which an idle instance would keep.
func (g *guests) launchCommand(
	ctx context.Context, clock *timeLimit, i *instance, module *wasm.Module, session *capability.Session, fuel uint64,
) (guest *wasm.Instance, err error) {
	var launching sync.WaitGroup
	launching.Go(func() {
		s := i.guestSpec(wasm.Spec{Stdout: i.out.stdout(), Stderr: i.out.stderr(), Session: session})
		i.out.attached.connect(ctx, &s)
		s.Fuel, s.Env = fuel, withDueTime(s.Env, i.rec.Load())
		err = g.launch(ctx, i, module, func(ctx context.Context) (err error) {
			clock.start()
			guest, err = g.engine.Instantiate(ctx, module, s)
			return err
		})
	})
	launching.Wait()
	return guest, err
}

// holds adds to the end of a command whether the instance continues although its run's context has
// ended: because of lost contact, a move or new secrets.
func (i *instance) holds(ctx context.Context, e end) end {
	if cause := context.Cause(ctx); e.err != nil && cause != nil && i.ctx.Err() == nil {
		e.held, e.why = true, cause.Error()
	}
	return e
}

// timeLimit ends a command that has run for too long. A nil timeLimit has no limit.
type timeLimit struct {
	limit time.Duration
	timer *time.Timer
	end   context.CancelCauseFunc
}

// withTimeLimit returns the context of a command that may have a time limit. The time begins when
// the clock starts.
func withTimeLimit(ctx context.Context, spec *pb.InstanceSpec) (context.Context, *timeLimit) {
	limit := spec.GetRunTimeout().AsDuration()
	if limit <= 0 {
		return ctx, nil
	}
	ctx, end := context.WithCancelCause(ctx)
	return ctx, &timeLimit{limit: limit, end: end}
}

func (c *timeLimit) start() {
	if c != nil {
		c.timer = time.AfterFunc(c.limit, func() {
			c.end(rpc.Errorf(rpc.Timeout, "it ran longer than %s (--run-timeout)", c.limit))
		})
	}
}

func (c *timeLimit) stop() {
	if c == nil {
		return
	}
	if c.timer != nil {
		c.timer.Stop()
	}
	c.end(nil)
}

// fuelLeft returns the rest of the instance's fuel budget, or 0 if it has no budget. It reports
// false if the budget is used up.
func (i *instance) fuelLeft() (left uint64, some bool) {
	budget, used := i.rec.Load().GetSpec().GetFuel(), i.usage().GetFuel()
	if budget == 0 {
		return 0, true
	}
	return budget - min(used, budget), used < budget
}
