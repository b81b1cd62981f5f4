package preview2

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// HTTPCapability is the capability that outgoing requests use, as WASI has no name for it.
const HTTPCapability = "http"

// maxURL limits each part of a URL, and names of methods and schemes.
const maxURL = 16 << 10

// methods are the cases of wasi:http's method. The last one has a text.
var methods = []string{"GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH", ""}

// schemes are the cases of its scheme.
var schemes = []string{"http", "https", ""}

// outgoingRequest is a request that a guest prepares.
type outgoingRequest struct {
	method, scheme, authority, path string
	hasScheme, hasAuthority         bool
	header                          *fields
	body                            *pipe // nil until the guest asks for it
}

// set changes one of the request's texts. Their memory is counted with that of the header.
func (r *outgoingRequest) set(to *string, text string) {
	r.header.charge(len(text) - len(*to))
	*to = text
}

// Drop releases a request that has not been sent.
func (r *outgoingRequest) Drop(ctx context.Context) {
	r.header.Drop(ctx)
	if r.body != nil {
		r.header.guest.bodies--
		r.body.abort(errClosed)
	}
}

func (r *outgoingRequest) url() string {
	scheme := r.scheme
	if !r.hasScheme {
		scheme = "https"
	}
	path := r.path
	if !strings.HasPrefix(path, "/") {
		path = "/" + path
	}
	return scheme + "://" + r.authority + path
}

// newBody returns the body of a request or response with this header. It returns false if the
// header Content-Length is invalid.
func (f *fields) newBody(notify func()) (*pipe, bool) {
	p := newPipe(notify)
	for _, text := range f.values("content-length") {
		size, err := strconv.ParseUint(text, 10, 63)
		if err != nil || p.size.given && p.size.value != size {
			return nil, false
		}
		p.size = option[uint64]{size, true}
	}
	return p, true
}

// requestOptions are the time limits of a request.
type requestOptions struct {
	limits [3]option[uint64]
	fixed  bool // they belong to a request
}

type option[T any] struct {
	value T
	given bool
}

func readCase(v abi.Value, names []string) string {
	which, value := v.Case()
	if names[which] != "" {
		return names[which]
	}
	return value.Text(maxURL)
}

func setCase(to abi.Slot, name string, names []string) {
	if which := slices.Index(names, name); which >= 0 && name != "" {
		to.SetCase(which)
		return
	}
	to.SetCase(len(names) - 1).SetText(name)
}

func optionalText(v abi.Value) (text string, given bool) {
	which, value := v.Case()
	if which == none {
		return "", false
	}
	return value.Text(maxURL), true
}

const outgoing = httpTypes + "[method]outgoing-request."

func (r *outgoingRequest) parts() *outgoingRequest { return r }

// request returns the request whose method is called, in any version of WASI.
func (c call) request() *outgoingRequest {
	return c.Arg(0).Object().(interface{ parts() *outgoingRequest }).parts()
}

// partFunctions returns the functions with which a guest reads and writes the parts of a request.
// get is a prefix of their names.
func partFunctions(resource, get string) map[string]func(call) {
	return map[string]func(call){
		resource + get + "method": func(c call) { setCase(c.Result(), c.request().method, methods) },
		resource + "set-method": func(c call) {
			r, method := c.request(), readCase(c.Arg(1), methods)
			if c.isValid(isMethod(method)) {
				r.set(&r.method, method)
				c.Result().SetCase(ok)
			}
		},
		resource + get + "path-with-query": func(c call) {
			r := c.request()
			setOptional(c.Result(), r.path, r.path != "")
		},
		resource + "set-path-with-query": func(c call) {
			r := c.request()
			path, given := optionalText(c.Arg(1))
			if given && path == "" {
				path = "/"
			}
			if c.isValid(isPath(path)) {
				r.set(&r.path, path)
				c.Result().SetCase(ok)
			}
		},
		resource + get + "scheme": func(c call) {
			r := c.request()
			if !r.hasScheme {
				c.Result().SetCase(none)
				return
			}
			setCase(c.Result().SetCase(some), r.scheme, schemes)
		},
		resource + "set-scheme": func(c call) {
			r := c.request()
			which, value := c.Arg(1).Case()
			scheme := ""
			if which == some {
				scheme = readCase(value, schemes)
			}
			if c.isValid(which == none || isScheme(scheme)) {
				r.set(&r.scheme, scheme)
				r.hasScheme = which == some
				c.Result().SetCase(ok)
			}
		},
		resource + get + "authority": func(c call) {
			r := c.request()
			setOptional(c.Result(), r.authority, r.hasAuthority)
		},
		resource + "set-authority": func(c call) {
			r := c.request()
			authority, given := optionalText(c.Arg(1))
			if c.isValid(!given || isAuthority(authority)) {
				r.set(&r.authority, authority)
				r.hasAuthority = given
				c.Result().SetCase(ok)
			}
		},
		resource + get + "headers": func(c call) {
			r := c.request()
			c.Result().SetObject(c.newFields(slices.Clone(r.header.list)))
		},
	}
}

// optionFunctions returns the functions for time limits. In WASI 0.3, the name of the first ones
// begins with get.
func optionFunctions() map[string]func(call) {
	all := map[string]func(call){}
	for i, name := range []string{"connect-timeout", "first-byte-timeout", "between-bytes-timeout"} {
		get := func(c call) {
			limit := c.Arg(0).Object().(*requestOptions).limits[i]
			if !limit.given {
				c.Result().SetCase(none)
				return
			}
			c.Result().SetCase(some).SetUint(limit.value)
		}
		all[httpTypes+"[method]request-options."+name], all[httpTypes+"[method]request-options.get-"+name] = get, get
		all[httpTypes+"[method]request-options.set-"+name] = func(c call) {
			o := c.Arg(0).Object().(*requestOptions)
			which, value := c.Arg(1).Case()
			if o.fixed {
				const immutable = 1
				c.Result().SetCase(failed).SetCase(immutable)
				return
			}
			if o.limits[i] = (option[uint64]{}); which == some {
				o.limits[i] = option[uint64]{value.Uint(), true}
			}
			c.Result().SetCase(ok)
		}
	}
	return all
}

const (
	// maxExchanges limits how many requests a guest makes at the same time, as for other guests. The
	// next one begins when a response has been received.
	maxExchanges = 16
	// maxWaiting limits those and the ones that wait. Each takes about waitingCost bytes of the host.
	maxWaiting  = 500
	waitingCost = 8 << 10
	// waitingBody is how much of its body a guest may write while the request waits.
	waitingBody = 4 << 10
)

// open starts a request, or returns which error-code prevents that.
func (c call) open(r *outgoingRequest, limits capability.HTTPLimits) (x *exchange, refused int) {
	switch {
	case c.Session == nil:
		r.Drop(c.ctx)
		return nil, errDenied
	case c.busy():
		r.Drop(c.ctx)
		c.Session.Refuse(HTTPCapability, &capability.HTTPRequest{Method: r.method, URL: r.url()}, capability.Errorf(
			capability.Exhausted, "the limit is %d requests that wait, and %d MiB of responses that the guest has not released",
			maxWaiting, maxHeld>>20,
		))
		return nil, errTooMany
	}
	r.header.Drop(c.ctx)
	request := &capability.HTTPRequest{Method: r.method, URL: r.url(), Header: r.header.list, Limits: limits}
	if body := r.body; body != nil {
		c.bodies--
		if len(c.exchanges) >= maxExchanges {
			body.setMost(waitingBody)
		}
		request.Body, request.Length = body, -1
		if body.size.given {
			request.Length = int64(body.size.value)
		}
		request.Trailers = func() []capability.HTTPField {
			trailers, _ := body.end() // it is complete
			return trailers
		}
	}
	return c.start(request, r.body), 0
}

// busy reports whether the guest has too many requests that wait, or too many responses that it has
// not released. Guests with a garbage collector may release them late or never.
func (g *Guest) busy() bool {
	waiting := 0
	for x := range g.exchanges {
		if x.received() {
			x.kept = x.size()
			g.received += x.kept
			delete(g.exchanges, x)
			continue
		}
		waiting += waitingCost
		if x.sent != nil {
			waiting += x.sent.len()
		}
	}
	return len(g.exchanges) >= maxWaiting || waiting+g.received+g.held > maxHeld
}

// read returns the limits in the form that providers know.
func (o *requestOptions) read() capability.HTTPLimits {
	limit := func(l option[uint64]) time.Duration { return time.Duration(min(l.value, math.MaxInt64)) }
	return capability.HTTPLimits{Connect: limit(o.limits[0]), FirstByte: limit(o.limits[1]), BetweenBytes: limit(o.limits[2])}
}

var optionConstructor = map[string]func(call){
	httpTypes + "[constructor]request-options": func(c call) { c.Result().SetObject(&requestOptions{}) },
}
