package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// Answer is a guest's response to one request. It is sent when the guest ends. If the guest pauses
// before, another goroutine sends what there is, and whatever follows. Most guests end soon, so
// they need none.
type Answer struct {
	to     http.ResponseWriter
	detach func(send func() error)

	set    atomic.Bool // the guest has set the fields below
	status int
	body   *Pipe // nil for none
	failed error // why there is no response, or nil

	upgraded bool // the guest has accepted a WebSocket instead

	done chan struct{} // closed when err is set; nil without another goroutine
	err  error
}

func newAnswer(cfg Config) *Answer {
	if cfg.Request == nil {
		return nil
	}
	return &Answer{to: cfg.Response, detach: cfg.Detach}
}

// Answer returns the response to the current request.
func (g *Guest) Answer() *Answer { return g.answer }

// Detach lets another goroutine send the response, if there is one. It doesn't wait.
func (a *Answer) Detach() {
	if a.done != nil || !a.set.Load() {
		return
	}
	a.done = make(chan struct{})
	a.detach(func() error {
		defer close(a.done)
		a.err = a.send()
		return a.err
	})
}

// Complete reports whether the guest has finished its response. Any goroutine may call it.
func (a *Answer) Complete() bool { return a.set.Load() && (a.body == nil || a.body.finished()) }

// Finish waits until the response has been sent. It returns an error if there is none, or if it is
// incomplete. How the guest has ended doesn't matter.
func (a *Answer) Finish(_, _ bool) error {
	if a.upgraded {
		return nil
	}
	if !a.set.Load() {
		return errors.New("it did not set a response")
	}
	if a.body != nil {
		a.body.Close(a.ending()) // unless the guest has finished it
	}
	if a.done != nil {
		<-a.done
		return a.err
	}
	if a.body != nil {
		if _, err := a.body.End(); err != nil { // the client can still get an error
			return fmt.Errorf("its response is incomplete: %w", err)
		}
	}
	return a.send()
}

// ending returns how a body ends that the guest has not finished. If the guest has only set a
// status for an error, that is the whole response: engines for JavaScript do so when a handler
// throws.
func (a *Answer) ending() error {
	if a.status >= http.StatusInternalServerError && a.body.untouched() {
		return io.EOF
	}
	return io.ErrUnexpectedEOF
}

// Respond sets the response, with the body that the guest has opened, if any. It releases r.
func (g *Guest) Respond(ctx context.Context, r *Response) {
	g.respond(r)
	if r.body != nil {
		g.bodies--
	}
	r.header.Drop(ctx)
}

// RespondWith sets the response, with a body that the caller writes.
func (g *Guest) RespondWith(r *Response, body *Pipe) {
	r.body = body
	g.respond(r)
}

// Refuse sets an error instead of a response.
func (g *Guest) Refuse(err error) {
	g.answer.failed = err
	g.answer.set.Store(!g.answer.upgraded)
}

// AcceptWebSocket answers the request with status 101, and returns the connection. Responses that
// the guest sets later are ignored: engines for JavaScript insist on one.
func (g *Guest) AcceptWebSocket(ctx context.Context, header http.Header) (socket *sockets.Socket, err error) {
	a := g.answer
	if a == nil || a.upgraded || a.set.Load() {
		return nil, errors.New("there is no request without a response, so none can become a WebSocket")
	}
	maps.Copy(a.to.Header(), header)
	g.Block(ctx, func() { socket, err = g.Upgrade(g.Notify) })
	a.upgraded = err == nil
	return socket, err
}

func (g *Guest) respond(r *Response) {
	a := g.answer
	if a.upgraded {
		if r.body != nil {
			r.body.abort(ErrClosed)
		}
		return
	}
	a.status, a.body = int(r.status), r.body
	for _, f := range r.header.list {
		a.to.Header().Add(f.Name, f.Value)
	}
	if header := a.to.Header(); header["Content-Type"] == nil {
		header["Content-Type"] = nil // the server must not guess
	}
	a.set.Store(true)
}

// send sends the response until its body ends.
func (a *Answer) send() error {
	if a.failed != nil {
		return a.failed
	}
	if a.status < http.StatusOK {
		if a.body != nil {
			a.body.abort(ErrClosed)
		}
		return fmt.Errorf("its response has the status %d, which is not a final one", a.status)
	}
	a.to.WriteHeader(a.status)
	if a.body == nil {
		return nil
	}
	if _, err := io.Copy(a.to, a.body); err != nil {
		a.body.abort(ErrClosed)
		return fmt.Errorf("its response is incomplete: %w", err)
	}
	trailers, _ := a.body.End() // it is complete
	for _, f := range trailers {
		a.to.Header().Add(http.TrailerPrefix+f.Name, f.Value)
	}
	return nil
}

// IncomingRequest returns the request that the guest answers, in a form that it may pass on.
func (g *Guest) IncomingRequest() Request {
	scheme, authority := Origin(g.Request)
	return Request{
		method: g.Request.Method, scheme: scheme, hasScheme: true, authority: authority, hasAuthority: authority != "",
		path: g.Request.URL.RequestURI(), header: g.newFields(FieldsFrom(g.Request.Header)),
	}
}

// receiveBytes is how much of a request's body the host reads at once.
const receiveBytes = 16 << 10

// ReceiveBody returns the body of the request that the guest answers. A goroutine reads it.
func (g *Guest) ReceiveBody() *Exchange {
	r := g.Request
	x := &Exchange{guest: g, users: 1, done: make(chan struct{}), Body: g.NewPipe()}
	close(x.done)
	x.cancel = func() { x.Body.abort(ErrClosed) }
	g.exchanges[x] = struct{}{}
	if r.ContentLength == 0 {
		x.Body.Finish(FieldsFrom(r.Trailer))
		return x
	}
	size := int64(receiveBytes)
	if r.ContentLength > 0 {
		size = min(r.ContentLength, size)
	}
	g.running.Go(func() {
		if _, err := io.CopyBuffer(x.Body, r.Body, make([]byte, size)); err != nil {
			x.Body.Close(err)
			return
		}
		x.Body.Finish(FieldsFrom(r.Trailer))
	})
	return x
}

// FieldsFrom returns fields in a stable order. Their names are in lower case, as in other runtimes.
func FieldsFrom(h http.Header) []capability.HTTPField {
	list := make([]capability.HTTPField, 0, len(h))
	for name, values := range h {
		name = strings.ToLower(name)
		for _, value := range values {
			list = append(list, capability.HTTPField{Name: name, Value: value})
		}
	}
	slices.SortStableFunc(list, func(a, b capability.HTTPField) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// Origin returns the scheme and the host that the client has used. The host may have a port.
func Origin(r *http.Request) (scheme, authority string) {
	return cmp.Or(r.URL.Scheme, "http"), cmp.Or(r.URL.Host, r.Host)
}
