package agent

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/live"
	"github.com/wasmatrix/wasmatrix/store/sql/memory"
)

// listenWithin is how long a process may take until it accepts connections, by default. It may
// migrate first.
const listenWithin = 5 * time.Minute

// process is one run of a guest with --process.
type process struct {
	*instance

	handlers *handlers
	guest    *live.Guest
	running  *wasm.Instance
	served   *requests     // nil without routes
	ended    chan struct{} // closed when the guest has ended
	// asked ends when the process must stop. It gets time for that, unless kill is called.
	asked     context.Context //nolint:containedctx // of the run
	ask, kill context.CancelCauseFunc

	mount       *mount
	memory      *capability.Session // of its databases in memory
	suspensions atomic.Uint64
	restarting  sync.Once
}

// runProcess runs a process until it ends. begun is called when it serves. It has time to stop
// after ctx has ended, but not after the node has lost contact with the leader.
func (g *guests) runProcess(
	ctx context.Context, clock *timeLimit, i *instance, module *wasm.Module, fuel uint64, begun func(),
) (e end) {
	if err := module.CheckProcess(i.rec.Load().GetSpec().GetWasiProcess()); err != nil {
		return i.notBegun(err)
	}
	begun = sync.OnceFunc(begun)
	return i.throughSelfRestarts(ctx, func(again *selfRestart, fuel uint64) end {
		return g.runProgram(ctx, clock, i, module, fuel, begun, again)
	}, fuel)
}

// runProgram runs a process until it ends or restarts itself. again is nil for its first run.
func (g *guests) runProgram(
	ctx context.Context, clock *timeLimit, i *instance, module *wasm.Module, fuel uint64, begun func(), again *selfRestart,
) (e end) {
	p := &process{instance: i, handlers: g.handlers, guest: live.New(), ended: make(chan struct{})}
	life, kill, gate := g.contact.lasts(i)
	defer kill(nil)
	p.asked, p.ask = context.WithCancelCause(ctx)
	defer p.ask(nil)
	p.kill, p.guest.Gate = kill, gate
	m := &mount{guests: g, of: i, life: life, lost: p.ask, kill: kill, whyAlone: module.WhyAlone()}
	if err := g.contact.take(p.asked, i, m.open, m.close); err != nil {
		return i.notBegun(causeOr(ctx, err))
	}
	defer func() {
		m.close()
		if m.unsaved && !e.failed() && fact.BorrowsVolume(i.rec.Load().GetSpec()) {
			e.exited, e.why = false, "its last changes of the volume may be lost"
		}
	}()
	m.putBehind(gate)
	p.mount = m
	calls := &recentCalls{}
	m.guest.Watch = func(call capability.Step) {
		p.guest.Progress.Add(1)
		calls.add(call, i.out)
	}
	s := i.guestSpec(wasm.Spec{Stdout: i.out.stdout(), Stderr: i.out.stderr(), Session: m.guest, Env: p.environment()})
	i.out.attached.connect(life, &s)
	p.memory = memory.NewSession(m.guest.Caller(), g.calls.of(i), g.engine.ScratchDir(), int64(s.MemoryLimit), g.engine.Memory())
	defer p.memory.Close()
	p.memory.Watch = func(capability.Step) { p.guest.Progress.Add(1) }
	s.Fuel, s.Process = fuel, &wasm.Process{Guest: p.guest, Disk: m.Disk, Memory: p.memory, Restart: p.restartItself}
	finishSetUp, err := m.planSetUp(life, s.Process, again != nil)
	if err != nil {
		return i.notBegun(err)
	}
	again.apply(&s)
	if err := g.launch(ctx, i, module, func(ctx context.Context) (err error) {
		p.running, err = g.engine.Instantiate(ctx, module, s)
		return err
	}); err != nil {
		return i.notBegun(err)
	}
	if fact.ServesHTTP(i.rec.Load().GetSpec()) {
		p.served = newRequests(i, module, s.Env)
		p.served.process, p.served.server, p.served.calls = p.guest, p.running, calls
		p.guest.Remark = i.out.remark
	} else if again == nil {
		clock.start()
	}
	return finishSetUp(p.run(life, g, begun))
}

// environment tells Go's garbage collector the limit. It would ask for twice the live memory.
func (p *process) environment() map[string]string {
	rec := p.rec.Load()
	env := map[string]string{"GOMEMLIMIT": strconv.FormatUint(rec.GetSpec().GetMemoryLimitBytes()/4*3, 10), "HOME": "/"}
	if fact.WritesAlone(rec.GetSpec()) {
		env[fact.CopyVariable] = strconv.FormatUint(uint64(rec.GetSpec().GetCopy()), 10)
	}
	maps.Copy(env, withDueTime(p.withBlobToken(p.env()), rec))
	return env
}

func (p *process) run(life context.Context, g *guests, begun func()) (e end) {
	var parts sync.WaitGroup
	var interrupted error
	began := time.Now()
	g.begin(p.instance, p.running)
	parts.Go(func() {
		e = g.run(retry.WithGate(life, p.guest.Gate.AwaitLease), p.instance, p.running)
		interrupted = p.passEnd(life)
		p.ask(errClosed)
		close(p.ended)
		p.guest.Close()
	})
	// The clients of a killed guest must not wait for its end, as its call may hang on a bad disk.
	defer context.AfterFunc(life, p.guest.Close)()
	// After a move or a crash, there is no old version to fall back on. So its policy restarts it.
	first := p.served != nil && p.isStarting() && !p.relocated
	if !first {
		begun()
	}
	refused := p.awaitServer(first)
	if refused != nil {
		p.ask(refused)
	} else {
		p.secrets.begin()
		p.requests.Store(p.served)
		parts.Go(p.watch)
		if first {
			begun()
		}
	}
	p.awaitStop(g.contact, &parts)
	p.terminate()
	parts.Wait()
	p.out.flush()
	if e.ran = time.Since(began); interrupted != nil {
		e.exited, e.err, e.why = false, interrupted, clip(interrupted.Error())
		e.held = yieldsVolume(interrupted)
	}
	if first && refused != nil {
		e.began, e.err = false, cmp.Or[error](interrupted,
			rpc.Errorf(rpc.InvalidRequest, "the server doesn't start: %s", cmp.Or(e.why, "main has returned")))
	}
	return e
}

// passEnd takes the end of the guest through the gate, because its exit code and the arguments of
// its Exec leave the process, too. It returns why the guest was interrupted, or nil.
func (p *process) passEnd(life context.Context) error {
	withheld := p.guest.Gate.Pass(life)
	lost := p.mount.awaitCommits()
	asked := context.Cause(p.asked)
	if lost != nil && errors.As(asked, new(*selfRestart)) {
		return lost
	}
	return cmp.Or(asked, lost, withheld)
}

// awaitServer waits until a process with routes accepts connections, and passes its check.
func (p *process) awaitServer(first bool) error {
	if p.served == nil {
		return nil
	}
	p.checking.Store(true)
	defer p.checking.Store(false)
	slow := time.AfterFunc(exitWithin,
		func() {
			p.out.remark("requests wait, because the program doesn't listen on a TCP port for visitors yet")
		})
	defer slow.Stop()
	spec, began, within := p.rec.Load().GetSpec(), time.Now(), p.startTimeout(listenWithin)
	var pause checkPause
	secrets := p.secrets.onTrial()
	if p.mayGiveUpEarly(first, secrets) {
		var stop func()
		pause, stop = p.watchStart()
		defer stop()
	}
	select {
	case <-p.guest.Listening():
		slow.Stop()
	case <-p.asked.Done():
		return context.Cause(p.asked)
	case <-time.After(within):
		return rpc.Errorf(rpc.InvalidRequest,
			"it has not listened on a TCP port within %s; if the start needs longer, raise --start-timeout", within)
	}
	if err := p.guest.Doubt(); err != nil {
		if first && !p.resumes && !spec.GetHasServed() { // a version that has served keeps its listener
			return rpc.Errorf(rpc.InvalidRequest, "%w", err)
		}
		p.out.remarkOnce("requests go to port %s, but %s", p.guest.Port(), err)
	}
	if !fact.HasStartTimeout(spec) && spec.GetHttpCheck() != "" {
		began, within = time.Now(), checkWithin
	}
	tryFirst := first && spec.GetTryFirst() || secrets != nil && secrets.answered
	for {
		err := p.handlers.check(p.asked, p.instance, p.served, tryFirst, began, within, pause)
		if !isLate(err) || time.Since(began) > within || !p.isMigrating() {
			return causeOr(p.asked, err)
		}
	}
}

// serveProcess passes the request of an exchange to a process, and ends the exchange.
func (hs *handlers) serveProcess(i *instance, r *requests, x *exchange) error {
	defer r.end(x)
	if !r.process.Gate.IsOpen() { // the ingress holds the request for this copy or the next one
		return hs.noRequests(i)
	}
	r.start(x)
	x.timing.begin(r.server)
	err := r.process.Serve(x.ctx, x, x.request)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, live.ErrUnseen), errors.Is(err, live.ErrBusy):
		return hs.noRequests(i)
	case errors.Is(err, live.ErrFull):
		i.out.remarkOnce("%s", err)
		return rpc.Errorf(rpc.ResourceExhausted, "%w", err)
	case errors.Is(x.over(), errStreamEnds):
		return nil
	case x.signaled.Load() && x.isRepeatable():
		return hs.noRequests(i)
	case x.over() != nil:
		err = rpc.Errorf(failureCode(x.over()), "%w", x.over())
	case !r.process.Gate.IsOpen() && x.isRepeatable():
		return hs.noRequests(i)
	case x.signaled.Load():
		err = errUnanswered
	default:
		err = rpc.Errorf(rpc.Internal, "the process failed: %s", i.shown(err.Error()))
	}
	if x.request.Context().Err() == nil {
		x.remark(err.Error())
	}
	return err
}

// IsBusy reports whether an instance is a process that takes no requests, or leaves them unread.
func (a *Agent) IsBusy(instanceID string) bool {
	i := a.find(instanceID)
	if i == nil {
		return true
	}
	r := i.requests.Load()
	return r == nil || r.process != nil && r.process.IsBusy()
}

// isRepeatable reports whether another copy may answer a request that an ended process has seen, as
// after the loss of a node.
func (x *exchange) isRepeatable() bool { return x.isSafe() && !x.answered.Load() }

// isSafe reports whether a request only reads, according to HTTP.
func (x *exchange) isSafe() bool {
	safe := x.request.Method == http.MethodGet || x.request.Method == http.MethodHead || x.request.Method == http.MethodOptions
	return safe && x.request.ContentLength == 0
}
