package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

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
}

var errCircle = capability.Errorf(capability.Exhausted,
	"%d components wait for each other, which is the limit: look for a circle", fact.MaxDepth)

// Fetch lets a service answer a request.
func (c *components) Fetch(
	ctx context.Context, s *capability.Session, service string, cause fact.Cause, r *capability.HTTPRequest,
) (*capability.HTTPResponse, error) {
	if service == native.AssetsComponent {
		if c.of.assets == nil {
			return nil, errors.New("this instance has no assets: deploy the app with wrangler's file")
		}
		return fetchWith(ctx, c.of.assets.Fetch, cause, r)
	}
	call, err := c.callOf(s, service)
	if err != nil {
		return nil, err
	}
	resp, err := fetchWith(ctx, c.sender(call), cause, r)
	if err != nil && !errors.Is(err, errCircle) {
		err = fmt.Errorf("component %s: %w", service, err)
	}
	return resp, err
}

// appCaller returns the [capability.Session.CallApp] of a guest. That of a process has no cause,
// so its requests must have the headers that say it.
func (c *components) appCaller(cause fact.Cause) capability.AppCaller {
	return func(ctx context.Context, app string, r *capability.HTTPRequest) (*capability.HTTPResponse, error) {
		resp, err := fetchWith(ctx, c.sender(c.callTo(app, "")), cmp.Or(fact.CauseIn(ctx), cause), r)
		if err != nil && ctx.Err() == nil && !errors.Is(err, errCircle) {
			err = capability.Errorf(capability.Unavailable, "app %s: %v", app, err)
		}
		return resp, err
	}
}

func (c *components) sender(call fact.Call) func(*http.Request) (*http.Response, error) {
	return func(r *http.Request) (*http.Response, error) {
		if c.agent.cfg.Cluster == nil {
			return nil, errNoCluster
		}
		return c.agent.cfg.Cluster.Call(call, r)
	}
}

var errNoCluster = errors.New("this node passes on no calls")

func fetchWith(
	ctx context.Context, send func(*http.Request) (*http.Response, error), cause fact.Cause, r *capability.HTTPRequest,
) (*capability.HTTPResponse, error) {
	out, err := http.NewRequestWithContext(ctx, r.Method, r.URL, r.Body)
	if err != nil {
		return nil, errors.New("the URL is invalid")
	}
	for _, f := range r.Header {
		out.Header.Add(f.Name, f.Value)
	}
	said := fact.CauseOf(out)
	if cause.RequestID, cause.Depth = cmp.Or(said.RequestID, cause.RequestID), max(said.Depth, cause.Depth)+1; cause.Depth > fact.MaxDepth {
		return nil, errCircle
	}
	cause.AddTo(out)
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

// callOf returns the call of a service, COMPONENT or APP/COMPONENT, if the grants allow it.
func (c *components) callOf(s *capability.Session, service string) (fact.Call, error) {
	if app, component, foreign := strings.Cut(service, "/"); foreign {
		return c.callTo(app, component), s.MayCall(capability.TypeHTTP, capability.HTTPApp, app)
	}
	app, err := c.of.rec.Load().GetSpec().GetApp(), s.MayCall(capability.TypeHTTP, capability.HTTPComponent, service)
	if err == nil && app == "" {
		err = errors.New("this instance is not a component of an app: start it with `wasmatrix deploy`")
	}
	return c.callTo(app, service), err
}

func (c *components) callTo(app, component string) fact.Call {
	return fact.Call{CallerID: c.of.id, Caller: c.of.rec.Load().GetSpec().GetName(), App: app, Component: component}
}

// Send calls an object, or an entrypoint of a service.
func (c *components) Send(ctx context.Context, s *capability.Session, service string, call *objects.Call) (m objects.Message, err error) {
	to := c.callTo(fact.AppOf(call.Database), "")
	switch call.Depth++; {
	case c.agent.cfg.Cluster == nil:
		err = errNoCluster
	case call.Depth > fact.MaxDepth:
		err = errCircle
	case call.Database == "":
		to, err = c.callOf(s, service)
	case to.App != fact.AppOf(to.Caller):
		err = s.MayCall(capability.TypeHTTP, capability.HTTPApp, to.App)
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
