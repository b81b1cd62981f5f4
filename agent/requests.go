package agent

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/agent/static"
	"github.com/wasmatrix/wasmatrix/fact"

	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// lastRequests is how long the requests of a stopped instance may take to finish, unless the order
// to stop it says otherwise.
const lastRequests = 5 * time.Second

// afterResponse is how long a guest may go on after its response.
const afterResponse = 30 * time.Second

var (
	// errClosed ends the requests that a stopped instance has not finished in time.
	errClosed = errors.New("its instance was stopped")
	// errAfter ends guests that go on for too long after their response.
	errAfter = fmt.Errorf("it may go on for %s", afterResponse)
)

// requests are the HTTP requests that an instance is answering. Each has a guest of its own.
type requests struct {
	module *wasm.Module
	pool   *wasm.Pool
	env    map[string]string // of all guests of the pool
	site   *static.Site      // answers instead of module and pool; nil if there are guests
	out    *output
	goesOn bool          // guests may go on after their response
	limit  time.Duration // until the response must begin; 0 for no limit
	after  time.Duration // how long a guest may go on after its response

	mu     sync.Mutex // guards the fields below
	open   bool
	active map[*exchange]struct{}
	timed  bool // a timer for interruptLate runs
	ended  sync.WaitGroup
}

// begin returns the exchange for a request, or nil if the instance takes no more requests. The
// caller must end the exchange.
func (r *requests) begin(w http.ResponseWriter, request *http.Request) *exchange {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.open {
		return nil
	}
	x := newExchange(w, request, r.out, r.goesOn)
	r.active[x] = struct{}{}
	r.ended.Add(1)
	return x
}

// start starts the time limit of an exchange.
func (r *requests) start(x *exchange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	x.started = time.Now()
	if r.limit > 0 && !r.timed {
		r.timed = true
		time.AfterFunc(r.limit, r.interruptLate)
	}
}

// end is called when the guest of an exchange has ended, or could not start.
func (r *requests) end(x *exchange) {
	r.mu.Lock()
	delete(r.active, x)
	if x.last != nil {
		x.last.Stop()
	}
	r.mu.Unlock()
	if x.unwatch != nil {
		x.unwatch()
	}
	x.cancel(nil)
	if x.ended != nil {
		close(x.ended)
	}
	r.ended.Done()
}

// respond sends the response of a guest that goes on. It returns when the response has ended, and
// leaves the guest some more time.
func (r *requests) respond(x *exchange) error {
	err := x.send()
	complete := err == nil || x.guest.Load().Answered() // or the client has left after the guest has done its part
	if complete {
		x.unwatch()
	}
	r.mu.Lock()
	if _, active := r.active[x]; active {
		x.last = time.AfterFunc(r.after, func() { x.cancel(errAfter) })
	}
	x.left = complete
	r.mu.Unlock()
	if complete {
		return err
	}
	<-x.ended // the guest's end says more than err
	return x.err
}

// interruptLate interrupts the guests whose response should have begun. It repeats itself while
// there are others. A timer for each request would cost more.
func (r *requests) interruptLate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := time.Duration(math.MaxInt64)
	for x := range r.active {
		if x.started.IsZero() || x.answered.Load() || x.left {
			continue
		}
		left := r.limit - time.Since(x.started)
		if left <= 0 {
			x.interruptLocked(rpc.Errorf(rpc.Timeout, "the response did not begin within %s (--run-timeout)", r.limit))
			continue
		}
		next = min(next, left)
	}
	if r.timed = next < math.MaxInt64; r.timed {
		time.AfterFunc(next, r.interruptLate)
	}
}

// close refuses further requests.
func (r *requests) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open = false
}

// interruptAll interrupts all guests.
func (r *requests) interruptAll(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for x := range r.active {
		x.interruptLocked(cause)
	}
}

// answerRequests makes an instance available for HTTP requests until it is stopped. No guest runs
// while there are none.
func (a *Agent) answerRequests(i *instance, module *wasm.Module, restarts uint32) end {
	r, err := a.openRequests(i, module, i.env())
	if err != nil {
		return i.notBegun(err)
	}
	if i.isStarting() {
		if err := a.check(i, r, i.rec.Load().GetSpec().GetTryFirst() && !i.relocated, checkWithin); err != nil {
			a.finishRequests(r, 0) // a guest may go on after its response
			return end{err: err, why: clip(err.Error())}
		}
	}
	i.requests.Store(r)
	rec := running(i.rec.Load(), restarts)
	if r.pool != nil {
		rec.NotRestored = clip(r.pool.WhyNew())
	}
	a.announce(i, rec)
	a.renewUntilStopped(i)
	a.calls.forget(i.id)
	i.out.flush()
	return end{began: true}
}

// openRequests prepares an instance for requests. The caller must finish them.
func (a *Agent) openRequests(i *instance, module *wasm.Module, env map[string]string) (r *requests, err error) {
	spec := i.rec.Load().GetSpec()
	r = &requests{
		module: module, env: env, out: i.out, limit: spec.GetRunTimeout().AsDuration(),
		after: afterResponse, open: true, active: map[*exchange]struct{}{},
	}
	if fact.KindOf(spec) == fact.Static {
		r.site, err = i.openSite()
		return r, err
	}
	r.goesOn = module.MayGoOn()
	r.pool, err = a.tryOut(i, module, env)
	return r, err
}

// finishRequests refuses further requests, and waits for the others. It interrupts those that take
// too long.
func (a *Agent) finishRequests(r *requests, within time.Duration) {
	r.close()
	late := time.AfterFunc(within, func() { r.interruptAll(errClosed) })
	defer late.Stop()
	defer context.AfterFunc(a.life, func() { late.Reset(lastRequests) })() // the node is shutting down
	r.ended.Wait()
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
func (a *Agent) tryOut(i *instance, module *wasm.Module, env map[string]string) (pool *wasm.Pool, err error) {
	request, err := http.NewRequestWithContext(i.ctx, http.MethodGet, "/", http.NoBody)
	if err != nil {
		return nil, err
	}
	err = a.launch(i.ctx, i, func(ctx context.Context) error {
		pool, err = a.engine.NewPool(ctx, module, i.guestSpec(wasm.Spec{Request: request, Env: env}))
		return err
	})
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
	a.mu.Lock()
	i := a.live[instanceID]
	a.mu.Unlock()
	if i == nil {
		return a.notFound(instanceID)
	}
	r := i.requests.Load()
	if r == nil {
		return a.noRequests(i)
	}
	return a.serve(i, r, w, request)
}

func (a *Agent) serve(i *instance, r *requests, w http.ResponseWriter, request *http.Request) error {
	if r.site != nil {
		return a.serveFile(i, r, w, request)
	}
	if request.ContentLength < 0 && r.module.SpeaksCGI() {
		return rpc.Errorf(rpc.InvalidRequest, "a request with a long body needs the header Content-Length")
	}
	x := r.begin(w, request)
	if now := i.requests.Load(); x == nil && now != nil && now != r { // its secrets have just changed
		return a.serve(i, now, w, request)
	}
	if x == nil {
		return a.noRequests(i)
	}
	need, total := i.rec.Load().GetSpec().GetMemoryLimitBytes(), a.memoryForRequests()
	if err := a.seats.take(x.ctx, i.id, need, total); err != nil {
		r.end(x)
		return err
	}
	r.start(x)
	if total > 0 {
		a.engine.LimitIdle(a.seats.free(total) + need) // this request may use an idle guest
	}
	end := func() {
		if x.lane != nil {
			a.lanes.put(x.lane)
		}
		a.seats.leave(i.id, need, a.memoryForRequests())
		r.end(x)
	}
	answer := func() { x.err = a.answer(i, r, x) }
	if r.goesOn {
		x.lane = a.lanes.take()
		x.lane.run = answer
		x.lane.resume()
	} else {
		answer()
	}
	var err error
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
	if err != nil && request.Context().Err() == nil {
		i.out.remark("%s: %s", x, err)
	}
	return err
}

func (a *Agent) noRequests(i *instance) error {
	return rpc.Errorf(rpc.InstanceNotFound, "instance %s on node %s takes no requests now", i.id, a.cfg.NodeName)
}

// answer runs a guest for a request. It returns an error if the client can't have got the whole
// response.
func (a *Agent) answer(i *instance, r *requests, x *exchange) error {
	session := a.openSession(i)
	defer a.closeSession(i, session)
	defer x.stdout.close()
	defer x.stderr.close()
	ctx, pool := x.ctx, r.pool
	s := i.guestSpec(wasm.Spec{
		Session: session, Request: x.request, Response: x, Detach: x.detach, Stdout: &x.stdout, Stderr: &x.stderr, Env: r.env,
	})
	guest := pool.Reuse(ctx, s)
	if guest == nil {
		err := a.instantiate(ctx, i, func(ctx context.Context) (err error) {
			if guest = pool.Reuse(ctx, s); guest == nil { // another request may have ended meanwhile
				guest, err = pool.Instantiate(ctx, s)
			}
			return err
		})
		if err != nil {
			return a.unanswered(x, i.notBegun(err))
		}
	}
	x.guest.Store(guest)
	a.begin(i, guest)
	e := a.run(ctx, i, guest)
	if guest.Answered() {
		return a.answered(i, x, e)
	}
	return a.unanswered(x, e)
}

// answered handles the end of a guest that has finished its response. The client doesn't notice
// what happened afterwards, so the log says it. It returns an error if the client is still there,
// but has not got the response.
func (a *Agent) answered(i *instance, x *exchange, e end) error {
	failed, unsent := e.failed() && !e.interrupted(), e.noAnswer != "" && x.request.Context().Err() == nil
	if failed || unsent {
		a.counts.crashes.Add(1)
	}
	if failed {
		i.out.remark("%s: the guest failed after its response: %s", x, e.why)
	} else if e.interrupted() {
		i.out.remark("%s: the guest was stopped after its response: %s", x, e.why)
	}
	if unsent {
		return rpc.Errorf(rpc.Internal, "the guest failed: %s", clip(e.noAnswer))
	}
	return nil
}

// unanswered returns why a request whose guest has ended has no complete response, or nil if it has
// one.
func (a *Agent) unanswered(x *exchange, e end) error {
	switch over := x.over(); {
	case e.trapped(): // that says more than the client's leaving
	case over != nil:
		code := failureCode(over)
		if e.began && code == rpc.Timeout {
			a.counts.crashes.Add(1)
		}
		return rpc.Errorf(code, "%w", over)
	case e.noAnswer != "":
		e.why = clip(e.noAnswer)
	case !e.failed():
		return nil
	}
	a.counts.crashes.Add(1)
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
