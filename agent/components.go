package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// components lets the guests of an instance call other components, apps and objects. It implements
// [native.Components].
type components struct {
	of    *instance
	agent *Agent

	uncaused atomic.Int64 // calls without a cause that wait for their responses
}

// mostUncaused ends the circles of processes, whose depth only they themselves know.
const mostUncaused = 256

var (
	errCircle = capability.Errorf(capability.Exhausted,
		"%d components wait for each other, which is the limit: look for a circle", fact.MaxDepth)
	errManyCalls = capability.Errorf(capability.Exhausted,
		"%d calls of this instance wait for other apps, which is the limit: look for a circle", mostUncaused)
	errNoCluster = errors.New("this node passes on no calls")
	errLateApp   = capability.Errorf(capability.Timeout, "the app did not answer within the time limit of the request")
)

// Fetch lets a service answer a request.
func (c *components) Fetch(
	ctx context.Context, service string, cause fact.Cause, r *capability.HTTPRequest,
) (*capability.HTTPResponse, error) {
	if service == native.AssetsComponent {
		if c.of.assets == nil {
			return nil, errors.New("this instance has no assets: deploy the app with wrangler's file")
		}
		return fetchWith(ctx, c.of.assets.Fetch, cause, r)
	}
	call, err := c.callOf(service)
	if err != nil {
		return nil, err
	}
	resp, err := fetchWith(ctx, c.sender(call), cause, r)
	if err != nil && !errors.Is(err, errCircle) {
		err = fmt.Errorf("component %s: %w", service, err)
	}
	return resp, err
}

// appCaller returns the [capability.Session.CallApp] of a guest.
func (c *components) appCaller(cause fact.Cause) capability.AppCaller {
	return func(ctx context.Context, app string, r *capability.HTTPRequest) (*capability.HTTPResponse, error) {
		return c.callApp(ctx, app, cmp.Or(fact.CauseIn(ctx), cause), r)
	}
}

func (c *components) callApp(
	ctx context.Context, app string, cause fact.Cause, r *capability.HTTPRequest,
) (*capability.HTTPResponse, error) {
	if cause == (fact.Cause{}) {
		defer c.uncaused.Add(-1)
		if c.uncaused.Add(1) > mostUncaused {
			return nil, errManyCalls
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	limit := func(d time.Duration) *time.Timer {
		return time.AfterFunc(cmp.Or(d, math.MaxInt64), func() { cancel(errLateApp) })
	}
	defer limit(r.Limits.FirstByte).Stop()
	total, send := limit(r.Limits.Total), c.sender(c.callTo(app, ""))
	end := func() { total.Stop(); cancel(nil) }
	if r.Follow {
		send = (&http.Client{Transport: send, CheckRedirect: withinApp}).Do
	}
	resp, err := fetchWith(ctx, send, cause, r)
	if err == nil {
		resp.Body = endingBody{resp.Body, end}
		return resp, nil
	}
	defer end()
	if ctx.Err() == nil && !errors.Is(err, errCircle) {
		err = capability.Errorf(capability.Unavailable, "app %s: %v", app, err)
	}
	return nil, cmp.Or(context.Cause(ctx), err)
}

// withinApp leaves redirects to other hosts to the guest.
func withinApp(next *http.Request, earlier []*http.Request) error {
	const mostRedirects = 10
	if len(earlier) > mostRedirects || !strings.EqualFold(next.URL.Host, earlier[0].URL.Host) {
		return http.ErrUseLastResponse
	}
	return nil
}

// endingBody is a body that ends its request.
type endingBody struct {
	io.ReadCloser

	end func()
}

// Close implements [io.Closer].
func (b endingBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}

type sender func(*http.Request) (*http.Response, error)

// RoundTrip implements [http.RoundTripper].
func (s sender) RoundTrip(r *http.Request) (*http.Response, error) { return s(r) }

func (c *components) sender(call fact.Call) sender {
	return func(r *http.Request) (*http.Response, error) {
		switch {
		case c.of.trial != nil:
			return nil, c.of.trial.Refuse("a request to " + strings.TrimSuffix(fact.ComponentName(call.App, call.Component), "."))
		case c.agent.cfg.Cluster == nil:
			return nil, errNoCluster
		}
		return c.agent.cfg.Cluster.Call(call, r)
	}
}

func fetchWith(ctx context.Context, send sender, cause fact.Cause, r *capability.HTTPRequest) (*capability.HTTPResponse, error) {
	out, err := http.NewRequestWithContext(ctx, r.Method, r.URL, r.Body)
	if err != nil {
		return nil, errors.New("the URL is invalid")
	}
	for _, f := range r.Header {
		out.Header.Add(f.Name, f.Value)
	}
	said := fact.CauseOf(out)
	cause.RequestID, cause.Depth = cmp.Or(said.RequestID, cause.RequestID), max(said.Depth, cause.Depth)+1
	if cause.AddTo(out); cause.Depth > fact.MaxDepth {
		return nil, errCircle
	}
	if out.ContentLength = r.Length; r.Length == 0 || r.Body == nil {
		out.Body, out.GetBody, out.ContentLength = nil, nil, 0
	}
	resp, err := send(out) //nolint:bodyclose // the caller closes it
	if err != nil {
		return nil, err
	}
	return &capability.HTTPResponse{
		Status: resp.StatusCode, Header: world.FieldsFrom(resp.Header), Body: resp.Body,
		Trailers: func() []capability.HTTPField { return world.FieldsFrom(resp.Trailer) },
	}, nil
}

// callOf returns the call of a service: COMPONENT, or APP/COMPONENT.
func (c *components) callOf(service string) (fact.Call, error) {
	if app, component, foreign := strings.Cut(service, "/"); foreign {
		return c.callTo(app, component), nil
	}
	app := c.of.rec.Load().GetSpec().GetApp()
	if app == "" {
		return fact.Call{}, errors.New("this instance is not a component of an app: start it with `wasmatrix deploy`")
	}
	return c.callTo(app, service), nil
}

func (c *components) callTo(app, component string) fact.Call {
	return fact.Call{CallerID: c.of.id, Caller: c.of.rec.Load().GetSpec().GetName(), App: app, Component: component}
}

// Send calls an object, or an entrypoint of a service.
func (c *components) Send(ctx context.Context, service string, call *objects.Call) (m objects.Message, err error) {
	to := c.callTo(fact.AppOf(call.Database), "")
	switch call.Depth++; {
	case c.of.trial != nil:
		err = c.of.trial.Refuse("a call of " + cmp.Or(service, "a Durable Object"))
	case c.agent.cfg.Cluster == nil:
		err = errNoCluster
	case call.Depth > fact.MaxDepth:
		err = errCircle
	case call.Database == "":
		to, err = c.callOf(service)
	}
	if err != nil {
		call.Discard()
		return m, err
	}
	if r := c.of.untried.Load(); r != nil { // its check must reach objects of its own version
		c.agent.handlers.objects.Offer(r.program)
	}
	to.Upgrade = call.Upgrade
	call.Call = to
	return c.agent.handlers.objects.Send(ctx, call)
}
