package agent

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/budget"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

// handlers answers the HTTP requests of all instances. Their guests share the node's memory.
type handlers struct {
	self   identity
	engine *wasm.Engine
	guests *guests
	life   context.Context // ends with the agent
	record func(*pb.Event)
	// overtime ends when the node can't wait any longer for processes with a long stop timeout.
	overtime    context.Context
	endOvertime context.CancelFunc

	memory  *budget.Budget
	lanes   lanes
	objects *objects.Host
}

func newHandlers(a *Agent) *handlers {
	a.guests.handlers = &handlers{
		self: a.self, engine: a.engine, guests: a.guests, life: a.life, record: a.RecordEvent,
		memory: budget.New(a.engine.Memory(), a.memoryForRequests, a.engine.LimitIdle),
	}
	hs := a.guests.handlers
	hs.overtime, hs.endOvertime = context.WithCancel(a.life) //nolint:gosec // it ends with the agent
	crowded := func() bool { return hs.memory.Used() > hs.memory.Total()/2 }
	hs.objects = objects.NewHost(a.cfg.NodeID, a.cfg.Cluster, a.cfg.Clock, crowded)
	context.AfterFunc(a.life, a.engine.Memory().OnShortage(hs.memory.Shrink))
	context.AfterFunc(a.life, a.engine.Memory().OnShortage(hs.objects.Shrink))
	return hs
}

// answerRequests makes an instance available for HTTP requests until it is stopped. No guest runs
// while there are none.
func (s *supervisor) answerRequests() end {
	s.pooled = s.module != nil && s.module.IsServer()
	r, err := s.agent.handlers.openRequests(s.instance, s.module, s.env())
	if err != nil {
		return s.notBegun(err)
	}
	if s.isStarting() {
		if err := s.agent.handlers.checkNew(s.ctx, s.instance, r, nil); err != nil {
			s.agent.handlers.finishRequests(r, 0) // a guest may go on after its response
			return end{err: err, why: clip(err.Error())}
		}
	}
	r, notWarm := s.agent.handlers.warm(s.instance, r)
	s.agent.handlers.publish(s.instance, r)
	rec := running(s.rec.Load(), s.restarts)
	if r.pool != nil {
		rec.NotRestored, rec.NotWarm = clip(r.pool.WhyNew()), notWarm
	}
	s.announce(rec)
	s.agent.handlers.renewUntilStopped(s.instance)
	s.agent.guests.calls.forget(s.id)
	s.out.flush()
	return end{began: true}
}

// checkNew returns an error unless an instance that is starting may get requests. pause may be nil.
func (hs *handlers) checkNew(ctx context.Context, i *instance, r *requests, pause checkPause) error {
	if !i.relocated {
		if err := hs.tryServer(i, r); err != nil {
			return err
		}
	}
	tryFirst := i.rec.Load().GetSpec().GetTryFirst() && !i.relocated
	return hs.check(ctx, i, r, tryFirst, time.Now(), i.startTimeout(checkWithin), pause)
}

// openRequests prepares an instance for requests. The caller must finish them.
func (hs *handlers) openRequests(i *instance, module *wasm.Module, env map[string]string) (r *requests, err error) {
	r = newRequests(i, module, env)
	switch spec := i.rec.Load().GetSpec(); fact.KindOf(spec) {
	case fact.Static:
		r.site, err = i.openSite()
	case fact.Redirect:
		r.site = redirect(spec.GetRedirect())
	case fact.Handler, fact.Command, fact.Scheduled, fact.Worker, fact.Process:
		r.goesOn, r.env = module.MayGoOn(), i.withBlobToken(env)
		if r.pool, err = hs.guests.tryOut(i, module, r.env); err == nil && module.Script() != nil {
			r.program = hs.newProgram(i, r)
			i.untried.Store(r)
		}
	}
	return r, err
}

func newRequests(i *instance, module *wasm.Module, env map[string]string) *requests {
	spec := i.rec.Load().GetSpec()
	return &requests{
		module: module, env: env, out: i.out, assets: i.assets, spin: fact.SpinRoutesOf(spec), memory: budget.Account{App: i.owner()},
		limit: spec.GetRunTimeout().AsDuration(), after: afterResponse, open: true, active: map[*exchange]struct{}{},
		pooled: i.pooled,
	}
}

// finishRequests refuses further requests, and waits for the others. It interrupts those that take
// too long.
func (hs *handlers) finishRequests(r *requests, within time.Duration) {
	r.close()
	r.closeWebSockets(within)
	late := time.AfterFunc(within, func() { r.interruptAll(errClosed) })
	defer late.Stop()
	defer context.AfterFunc(hs.life, func() { late.Reset(lastRequests) })() // the node is shutting down
	r.ended.Wait()
	if r.program != nil {
		hs.objects.Withdraw(r.program)
	}
	if r.pool != nil {
		r.pool.Close()
	}
}

// finishWithin returns how long the requests of a stopped instance may take to finish.
func finishWithin(i *instance) time.Duration {
	if order, ok := errors.AsType[*stopRequest](context.Cause(i.ctx)); ok && order.finishWithin > 0 {
		return order.finishWithin
	}
	return lastRequests
}

// tryOut returns the source of the instance's guests, or an error if its module can't answer
// requests.
func (g *guests) tryOut(i *instance, module *wasm.Module, env map[string]string) (pool *wasm.Pool, err error) {
	request, err := http.NewRequestWithContext(i.ctx, http.MethodGet, "/", http.NoBody)
	if err != nil {
		return nil, err
	}
	reuse := module.IsServer() && len(i.rec.Load().GetSpec().GetWarm()) == 0
	pool, err = g.newPool(i.ctx, i, module, wasm.Spec{Request: request, Env: env, Reuse: reuse})
	if errors.Is(err, wasm.ErrOutOfFuel) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s before a guest can answer a request", i.fuelUsedUp())
	}
	return pool, err
}

// Serve lets an instance of this node answer an HTTP request. The request's Pattern is the path of
// its route, and its context must end when the client is gone.
//
// If the code of the error is INSTANCE_NOT_FOUND, RESOURCE_EXHAUSTED or INVALID_REQUEST, no guest
// has seen the request. Otherwise w may have a part of the response.
func (a *Agent) Serve(instanceID string, w http.ResponseWriter, request *http.Request) error {
	if to, ok := w.(objects.Response); ok && request.Header[fact.CallHeader] != nil {
		return a.serveCall(instanceID, to, request)
	}
	i := a.find(instanceID)
	if i == nil {
		return a.self.notFound(instanceID)
	}
	r := i.requests.Load()
	if r == nil {
		return a.handlers.noRequests(i)
	}
	if !i.admits(w, request) {
		return nil
	}
	if links.IsSigned(request) {
		return a.handlers.serveSigned(i, w, request)
	}
	return a.handlers.serve(i, r, w, request)
}

func (hs *handlers) serve(i *instance, r *requests, w http.ResponseWriter, request *http.Request) error {
	if r.site != nil {
		return hs.serveSite(i, r, r.site, w, request)
	}
	if r.assets != nil && r.assets.Takes(request) {
		return hs.serveSite(i, r, r.assets, w, request)
	}
	if r.spin != nil && !addSpinHeaders(request, r.spin) {
		http.NotFound(w, request)
		return nil
	}
	if request.ContentLength < 0 && r.process == nil && r.module.SpeaksCGI() {
		return rpc.Errorf(rpc.InvalidRequest, "a request with a long body needs the header Content-Length")
	}
	x := r.begin(w, request)
	if now := i.requests.Load(); x == nil && now != nil && now != r { // its secrets have just changed
		return hs.serve(i, now, w, request)
	}
	if x == nil {
		return hs.noRequests(i)
	}
	err := hs.serveGuest(i, r, x)
	if x.recordTiming(err); err != nil || x.blobStatus == 0 {
		return err
	}
	return hs.sendBlob(i, x)
}

// serveGuest returns when the guest of an exchange has finished its response, and ends the
// exchange.
func (hs *handlers) serveGuest(i *instance, r *requests, x *exchange) error {
	if r.process != nil {
		return hs.serveProcess(i, r, x)
	}
	claim, err := hs.memory.Admit(x.ctx, &r.memory, i.rec.Load().GetSpec().GetMemoryLimitBytes(), x)
	if err != nil {
		r.end(x)
		return err //nolint:wrapcheck // it has its code and the whole reason
	}
	x.claim = claim
	r.start(x)
	end := func() {
		if x.lane != nil {
			hs.lanes.put(x.lane)
		}
		claim.Release()
		r.end(x)
	}
	answer := func() { x.err = hs.answer(i, r, x, claim) }
	if r.goesOn {
		x.lane = hs.lanes.take()
		x.lane.run = answer
		x.lane.resume()
	} else {
		answer()
	}
	if x.send == nil { // the guest has ended
		defer end()
		err = x.err
	} else {
		r.ended.Add(1)
		defer r.ended.Done()
		go func() {
			defer end()
			x.lane.resume()
		}()
		err = r.respond(x)
	}
	if err != nil && (x.request.Context().Err() == nil || rpc.CodeOf(err) == rpc.Timeout) { // that ends an upload's context
		x.remark(err.Error())
	}
	return err
}

func (hs *handlers) noRequests(i *instance) error {
	return rpc.Errorf(rpc.InstanceNotFound, "instance %s on node %s takes no requests now", i.id, hs.self.name)
}

// answer runs a guest for a request. It returns an error if the client can't have got the whole
// response.
func (hs *handlers) answer(i *instance, r *requests, x *exchange, memory wasm.Budget) error {
	session := hs.guests.openSession(i)
	defer hs.guests.closeSession(i, session)
	x.timing.watch(session)
	session.CallApp = i.components.appCaller(fact.CauseOf(x.request))
	defer x.stdout.close()
	defer x.stderr.close()
	guest, err := hs.guests.fromPool(x.ctx, i, r.pool, i.guestSpec(wasm.Spec{
		Session: session, Request: x.request, Response: x, Detach: x.detach, Stdout: &x.stdout, Stderr: &x.stderr, Env: r.env,
		Budget: memory, Owner: i.owner(),
	}))
	if err != nil {
		return hs.unanswered(x, i.notBegun(err))
	}
	if r.pooled { // net/http never stops a handler
		x.OutlastClient()
	}
	x.guest.Store(guest)
	hs.guests.begin(i, guest)
	x.timing.begin(guest)
	e := hs.guests.run(x.ctx, i, guest)
	x.timing.end()
	if guest.Answered() {
		return hs.answered(x, e)
	}
	return hs.unanswered(x, e)
}

// answered handles the end of a guest that has finished its response. The client doesn't notice
// what happened afterwards, so the log says it. It returns an error if the client is still there,
// but has not got the response.
func (hs *handlers) answered(x *exchange, e end) error {
	failed, unsent := e.failed() && !e.interrupted(), e.noAnswer != "" && x.request.Context().Err() == nil
	if failed || unsent {
		hs.guests.counts.crashes.Add(1)
	}
	if failed {
		x.remark("the guest failed after its response: " + e.why)
	} else if e.interrupted() {
		x.remark("the guest was stopped after its response: " + e.why)
	}
	if unsent {
		return rpc.Errorf(rpc.Internal, "the guest failed: %s", clip(e.noAnswer))
	}
	return nil
}

// unanswered returns why a request whose guest has ended has no complete response, or nil if it has
// one.
func (hs *handlers) unanswered(x *exchange, e end) error {
	switch over := x.over(); {
	case e.trapped(): // that says more than the client's leaving
	case over != nil:
		code := failureCode(over)
		if e.began && code == rpc.Timeout {
			hs.guests.counts.crashes.Add(1)
		}
		if own, ok := errors.AsType[*rpc.Error](over); ok {
			return own // with its details
		}
		return rpc.Errorf(code, "%w", over)
	case e.noAnswer != "":
		e.why = clip(e.noAnswer)
	case !e.failed():
		return nil
	}
	hs.guests.counts.crashes.Add(1)
	return rpc.Errorf(failureCode(e.err), "the guest failed: %s", e.why)
}

// failureCode returns the code for a request that failed because of err.
func failureCode(err error) rpc.Code {
	if e, ok := errors.AsType[*rpc.Error](err); ok {
		return e.Code
	}
	return rpc.Internal
}

// memoryForRequests returns how much memory the guests that serve requests may use together, in
// bytes. It returns 0 if there is no limit.
func (a *Agent) memoryForRequests() uint64 {
	most := a.limits().Memory
	if most == 0 {
		return 0
	}
	return max(most-min(a.facts.load().memory, most), 1)
}
