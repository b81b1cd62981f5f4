package ingress

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/propagation"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Call lets an instance of an app answer a guest's request. The instance must have a route. Of the
// route's rules, only its password applies.
//
// The request takes the way of those that nodes pass on, also to an instance on this node. Call
// owns the request's header. The caller must close the response's body.
func (s *Server) Call(c fact.Call, r *http.Request) (*http.Response, error) {
	t := s.routes(r.Context())
	if t == nil {
		return nil, errors.New("this node does not know the routes yet")
	}
	var patience time.Duration
	for began := time.Now(); ; t = s.table.Load() {
		name := fact.ComponentName(c.App, c.Component)
		to := t.names[name]
		if to == nil && (c.Component == "" || c.App != fact.AppOf(c.Caller)) {
			to, name = t.findInApp(c.App, r.URL.Path), c.App
		}
		resp, err := s.callInstances(to, name, c, r)
		if to == nil {
			to = &route{} // the next table may have it
		}
		if err == nil && patience > 0 {
			to.held.release()
		}
		again := errors.Is(err, errUnsent) || isAbsent(err) && (isRepeatable(r) || to.process && len(to.targets) == 0)
		patience = max(patience, to.patience(err))
		if !again || !to.held.wait(r.Context(), t, began.Add(patience)) {
			return resp, err
		}
	}
}

// CallNode is like Call, for a receiver that a node's [Guests] know. unsent reports whether the
// request has surely not reached it.
func (s *Server) CallNode(nodeID, addr, receiver string, c fact.Call, r *http.Request) (_ *http.Response, unsent bool, _ error) {
	resp, err := s.callInstance(&target{instanceID: receiver, nodeID: nodeID, addr: addr, busy: new(atomic.Int64)}, "/", c, r)
	return resp, unseen(err), err
}

func isRepeatable(r *http.Request) bool { return r.Body == nil || r.GetBody != nil }

// callInstances is like tryInstances.
func (s *Server) callInstances(to *route, name string, c fact.Call, r *http.Request) (resp *http.Response, err error) {
	err = rpc.Errorf(rpc.InstanceNotFound, "no instance of %s runs and has a route: see `wasmatrix routes`", name)
	if to == nil {
		return nil, err
	}
	if to.maintenance {
		return nil, fmt.Errorf("%s is in maintenance", name)
	}
	var tried []*target
	var silent []string
	for range mostAttempts {
		next := s.choose(to, tried, silent)
		if next = cmp.Or(next, s.busyTarget(tried, err)); next == nil {
			break
		}
		tried = append(tried, next)
		resp, err = s.callInstance(next, to.prefix, c, r)
		if errors.Is(err, errUnsent) || errors.Is(err, errLost) {
			silent = append(silent, next.nodeID)
		}
		if err == nil || !mayCallAgain(err, r) {
			break
		}
	}
	return resp, err
}

// mayCallAgain reports whether another instance may get a request that has failed.
func mayCallAgain(err error, r *http.Request) bool {
	safe := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
	again := errors.Is(err, errUnsent) || isRepeatable(r) && (unseen(err) || safe && errors.Is(err, errLost))
	return again && r.Context().Err() == nil
}

func (s *Server) callInstance(to *target, prefix string, c fact.Call, r *http.Request) (*http.Response, error) {
	ctx, node := r.Context(), s.peerOf(to)
	if err := node.confirm(ctx, c.Envelope == "" && isHarmless(r)); err != nil {
		return nil, err
	}
	if err := retry.Pass(ctx); err != nil {
		return nil, err
	}
	var link net.Conn
	if c.Upgrade {
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { link = got.Conn }})
	}
	out := r.Clone(ctx)
	out.URL.Scheme, out.URL.Host, out.Host = "http", to.addr, ""
	removeHop(out.Header)
	for _, name := range []string{longBody, upgradeHeader, redirectsHeader, shownHeader, "X-Forwarded-Port"} {
		delete(out.Header, name)
	}
	out.Header[aboutRequest] = []string{to.instanceID, prefix, cmp.Or(r.RemoteAddr, "0.0.0.0:0"), "HTTP/1.1", r.URL.Host}
	// The other node checks a call within an app by its routes alone: see [Server.checkNode].
	if c.Envelope != "" || c.Component == "" || c.App != fact.AppOf(c.Caller) || to.preview {
		out.Header[aboutRequest] = append(out.Header[aboutRequest], c.CallerID, c.Caller, c.Envelope)
	}
	if c.Envelope != "" && !isRepeatable(r) { // its stream begins when the call has arrived
		out.Header.Set(longBody, "1")
	}
	if c.Upgrade {
		out.Header.Set(upgradeHeader, "websocket")
	}
	keepFromRepeating(out.Header)
	out.Header.Set("X-Forwarded-Proto", r.URL.Scheme)
	out.Header.Set("X-Forwarded-Host", r.URL.Host)
	out.Header.Set("User-Agent", r.UserAgent()) // or else the transport sets its own
	propagation.TraceContext{}.Inject(r.Context(), propagation.HeaderCarrier(out.Header))
	over, conns := node.short, &s.shares.requests
	if r.Body != nil {
		over, out.Body = node.long, io.NopCloser(r.Body)
	}
	if c.Envelope != "" {
		over, conns = node.calls, &s.shares.calls
	}
	leave, err := takeConn(conns, to, fact.AppOf(c.Caller))
	if err != nil {
		return nil, err
	}
	if r.GetBody != nil {
		out.Body, _ = r.GetBody() // it is in memory
	}
	to.busy.Add(1)
	defer to.busy.Add(-1)
	resp, err := over.RoundTrip(out)
	leaveAfter(ctx, resp, leave)
	if err == nil {
		node.noteAnswer()
	}
	switch {
	case unseen(err) || err != nil && r.Context().Err() != nil:
		return nil, err //nolint:wrapcheck // the caller says what was called
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errLost, err)
	case resp.StatusCode == http.StatusSwitchingProtocols && link != nil:
		rpc.Uncount(link)
		return resp, nil
	case resp.StatusCode != notAnswered || resp.Header[errorHeader] == nil:
		return resp, nil
	}
	_ = resp.Body.Close() // it is empty
	return nil, readError(resp.Header.Get(errorHeader))
}
