package agent

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/wasmatrix/wasmatrix/agent/budget"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// An instance with routes lends its script, its grants and its secrets to Durable Objects, and to
// the calls of its entrypoints. Their guests come from the pool of its requests.

// longestTask is how long an object may compute for one event, unless its run timeout is shorter.
const longestTask = 30 * time.Second

// RunObjects runs Durable Objects whenever this node leads the databases, until ctx ends.
func (a *Agent) RunObjects(ctx context.Context) error { return a.handlers.objects.Run(ctx) }

// newProgram returns what runs the objects and entrypoints of some requests' instance.
func (hs *handlers) newProgram(i *instance, r *requests) *objects.Program {
	spec, account := i.rec.Load().GetSpec(), &budget.Account{App: i.owner()}
	p := &objects.Program{
		Classes: map[string]fact.Class{}, Remark: i.out.remark, Memory: hs.engine.Memory(), App: i.owner(),
		Run: func(ctx context.Context, g *objects.Guest) error { return hs.runObject(ctx, i, r, account, g) },
	}
	rarely := &rate.Sometimes{Interval: time.Minute} // thousands of objects may fail alike
	p.AlarmFailed = func(object string) {
		rarely.Do(func() { hs.record(hs.self.event(eventAlarm, i.rec.Load(), map[string]string{"object": object})) })
	}
	for _, c := range fact.OwnClasses(spec) {
		if r.module.Exports(c.Name) {
			p.Classes[c.Prefix()] = c
		}
	}
	if len(p.Classes) > 0 {
		secrets := map[string]string{}
		for name := range spec.GetSecrets() {
			secrets[name] = r.env[name]
		}
		p.Version = fmt.Sprint(spec.GetModuleHash(), spec.GetUpdateId(), sha256.Sum256(fmt.Append(nil, secrets)))
	}
	return p
}

// publish lets some requests' guests take over, now that they have passed their checks.
func (hs *handlers) publish(i *instance, r *requests) {
	if r.program != nil {
		hs.objects.Offer(r.program)
	}
	i.untried.Store(nil)
	i.requests.Store(r)
}

// AppOf returns the app that gets the calls for what [Agent.Serve] takes, or "".
func (a *Agent) AppOf(instanceID string) string {
	if app, ok := strings.CutPrefix(instanceID, objects.Receiver); ok {
		return app
	}
	if i := a.find(instanceID); i != nil {
		return fact.AppOf(i.rec.Load().GetSpec().GetName())
	}
	return ""
}

// serveCall answers another node's call of an object or an entrypoint.
func (a *Agent) serveCall(instanceID string, w objects.Response, request *http.Request) error {
	host := a.handlers.objects
	if app, ok := strings.CutPrefix(instanceID, objects.Receiver); ok {
		return objects.Serve(w, request, func(ctx context.Context, c *objects.Call) (objects.Message, error) {
			if fact.AppOf(c.Database) != app {
				return objects.Message{}, fmt.Errorf("the object doesn't belong to the app %q", app)
			}
			return host.Deliver(ctx, c)
		})
	}
	i := a.find(instanceID)
	if i == nil {
		return a.self.notFound(instanceID)
	}
	var x *exchange
	r := i.requests.Load()
	if r != nil {
		x = r.begin(w, request)
	}
	if x == nil {
		return a.handlers.noRequests(i)
	}
	defer r.end(x)
	spec := i.rec.Load().GetSpec()
	if r.program == nil || len(spec.GetObjects()) == 0 && !slices.Contains(r.module.Script().Modules, script.Objects) {
		return rpc.Errorf(rpc.InvalidRequest, "%s takes only plain requests; for methods, entrypoints and WebSockets, "+
			"it must be a Worker with a class that extends WorkerEntrypoint, and be deployed with this version", spec.GetName())
	}
	return objects.Serve(w, request.WithContext(x.ctx), func(ctx context.Context, c *objects.Call) (objects.Message, error) {
		if !i.admitsCall(c) {
			return c.Respond(http.StatusUnauthorized, loginAdvice+"\n",
				"content-type", "text/plain; charset=utf-8", "www-authenticate", loginChallenge)
		}
		return host.Enter(ctx, r.program, c)
	})
}

// runObject implements [objects.Program.Run].
func (hs *handlers) runObject(ctx context.Context, i *instance, r *requests, account *budget.Account, g *objects.Guest) error {
	claim, err := hs.memory.Admit(ctx, account, i.rec.Load().GetSpec().GetMemoryLimitBytes(), evictable{g, time.Now()})
	if err != nil {
		return objects.Errorf(objects.Overloaded, "%s", rpc.FromError(err).Message)
	}
	defer claim.Release()
	session := hs.guests.openSession(i)
	defer hs.guests.closeSession(i, session)
	session.Watch = func(call capability.Step) { i.out.recordIfSlow("", call) }
	guest, err := hs.guests.fromPool(ctx, i, r.pool, i.guestSpec(wasm.Spec{
		Session: session, Object: g, Env: r.env, Budget: claim, Owner: i.owner(),
		Stdout: objectOutput{g, writer{i.out, streamStdout, ""}}, Stderr: objectOutput{g, writer{i.out, streamStderr, ""}},
	}))
	if err != nil {
		return errors.New(i.notBegun(err).why)
	}
	hs.guests.begin(i, guest)
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { interruptSpinning(ctx, g, guest, min(cmp.Or(r.limit, longestTask), longestTask)) })
	e := hs.guests.run(ctx, i, guest)
	if !e.failed() || e.interrupted() {
		return nil
	}
	hs.guests.counts.crashes.Add(1)
	return fmt.Errorf("the guest failed: %s", e.why)
}

// interruptSpinning resets an object that computes for too long, until ctx ends.
func interruptSpinning(ctx context.Context, g *objects.Guest, guest *wasm.Instance, limit time.Duration) {
	for left := limit; retry.Pause(ctx, max(left, spinCheck)); {
		if left = limit - guest.Busy(); left <= 0 {
			g.Fail(fmt.Errorf("it has computed for %s without waiting, which is the limit", limit))
		}
	}
}

// evictable is an object as a [budget.Guest]. It counts like a response without an end.
type evictable struct {
	guest *objects.Guest
	began time.Time
}

func (e evictable) Responding() (since time.Time, ok bool) { return e.began, true }
func (e evictable) End(cause error)                        { e.guest.Evict(cause) }

// objectOutput marks each line with the request for which an object works at that moment.
type objectOutput struct {
	guest *objects.Guest
	to    writer
}

// Write implements [io.Writer].
func (o objectOutput) Write(p []byte) (int, error) {
	o.to.request = o.guest.Cause.RequestID
	return o.to.Write(p)
}
