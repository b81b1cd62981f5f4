package world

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

// httpCapability is the capability that outgoing requests use, as WASI has no name for it.
const httpCapability = "http"

// maxURL limits each part of a URL, and names of methods and schemes.
const maxURL = 16 << 10

// methods are the cases of wasi:http's method. The last one has a text.
var methods = []string{"GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH", ""}

// schemes are the cases of its scheme.
var schemes = []string{"http", "https", ""}

// Request is a request that a guest prepares, or passes on.
type Request struct {
	method, scheme, authority, path string
	hasScheme, hasAuthority         bool
	header                          *fields
	body                            *Pipe // nil until the guest asks for it
}

// NewRequest returns a request that owns a resource of the type fields.
func NewRequest(header abi.Value) Request {
	return Request{method: "GET", header: header.Object().(*fields)}
}

// OpenBody gives the request a body with the size that its header announces. It returns false if
// the request already has one, or can't have one.
func (r *Request) OpenBody() (*Pipe, bool) {
	body, valid := r.header.newBody()
	if !valid || r.body != nil || r.header.guest.bodies >= maxExchanges {
		return nil, false
	}
	r.SetBody(body)
	return body, true
}

// SetBody gives the request a body.
func (r *Request) SetBody(body *Pipe) {
	r.header.guest.bodies++
	r.body = body
}

// set changes one of the request's texts. Their memory is counted with that of the header.
func (r *Request) set(to *string, text string) {
	r.header.charge(len(text) - len(*to))
	*to = text
}

// Drop releases a request that has not been sent.
func (r *Request) Drop(ctx context.Context) {
	r.header.Drop(ctx)
	if r.body != nil {
		r.header.guest.bodies--
		r.body.abort(ErrClosed)
	}
}

func (r *Request) url() string {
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
func (f *fields) newBody() (*Pipe, bool) {
	p := f.guest.NewPipe()
	for _, text := range f.values("content-length") {
		size, err := strconv.ParseUint(text, 10, 63)
		if err != nil || p.size.given && p.size.value != size {
			return nil, false
		}
		p.size = option[uint64]{size, true}
	}
	return p, true
}

// RequestOptions are the time limits of a request.
type RequestOptions struct {
	limits [3]option[uint64]
	fixed  bool // they belong to a request
}

// Fix prevents further changes, when the options become part of a request.
func (o *RequestOptions) Fix() { o.fixed = true }

// Clone returns a copy that the guest may change.
func (o *RequestOptions) Clone() *RequestOptions { return &RequestOptions{limits: o.limits} }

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

// SetMethod writes the method of a request.
func SetMethod(to abi.Slot, method string) { setCase(to, method, methods) }

// SetScheme writes the scheme of a URL.
func SetScheme(to abi.Slot, scheme string) { setCase(to, scheme, schemes) }

func optionalText(v abi.Value) (text string, given bool) {
	which, value := v.Case()
	if which == abi.None {
		return "", false
	}
	return value.Text(maxURL), true
}

func (r *Request) parts() *Request { return r }

// request returns the request whose method is called, in any version of WASI.
func (c Call) request() *Request {
	return c.Arg(0).Object().(interface{ parts() *Request }).parts()
}

// partFunctions returns the functions with which a guest reads and writes the parts of a request.
// get is a prefix of their names.
func partFunctions(resource, get string) Functions {
	return Functions{
		resource + get + "method": func(c Call) { SetMethod(c.Result(), c.request().method) },
		resource + "set-method": func(c Call) {
			r, method := c.request(), readCase(c.Arg(1), methods)
			if c.isValid(isMethod(method)) {
				r.set(&r.method, method)
				c.Result().SetCase(abi.OK)
			}
		},
		resource + get + "path-with-query": func(c Call) {
			r := c.request()
			SetOptional(c.Result(), r.path, r.path != "")
		},
		resource + "set-path-with-query": func(c Call) {
			r := c.request()
			path, given := optionalText(c.Arg(1))
			if given && path == "" {
				path = "/"
			}
			if c.isValid(isPath(path)) {
				r.set(&r.path, path)
				c.Result().SetCase(abi.OK)
			}
		},
		resource + get + "scheme": func(c Call) {
			r := c.request()
			if !r.hasScheme {
				c.Result().SetCase(abi.None)
				return
			}
			SetScheme(c.Result().SetCase(abi.Some), r.scheme)
		},
		resource + "set-scheme": func(c Call) {
			r := c.request()
			which, value := c.Arg(1).Case()
			scheme := ""
			if which == abi.Some {
				scheme = readCase(value, schemes)
			}
			if c.isValid(which == abi.None || isScheme(scheme)) {
				r.set(&r.scheme, scheme)
				r.hasScheme = which == abi.Some
				c.Result().SetCase(abi.OK)
			}
		},
		resource + get + "authority": func(c Call) {
			r := c.request()
			SetOptional(c.Result(), r.authority, r.hasAuthority)
		},
		resource + "set-authority": func(c Call) {
			r := c.request()
			authority, given := optionalText(c.Arg(1))
			if c.isValid(!given || isAuthority(authority)) {
				r.set(&r.authority, authority)
				r.hasAuthority = given
				c.Result().SetCase(abi.OK)
			}
		},
		resource + get + "headers": func(c Call) {
			r := c.request()
			c.Result().SetObject(c.newFields(slices.Clone(r.header.list)))
		},
	}
}

// optionFunctions returns the functions for time limits. In WASI 0.3, the name of the first ones
// begins with get.
func optionFunctions() Functions {
	all := Functions{
		httpTypes + "[constructor]request-options": func(c Call) { c.Result().SetObject(&RequestOptions{}) },
	}
	for i, name := range []string{"connect-timeout", "first-byte-timeout", "between-bytes-timeout"} {
		get := func(c Call) {
			limit := c.Arg(0).Object().(*RequestOptions).limits[i]
			if !limit.given {
				c.Result().SetCase(abi.None)
				return
			}
			c.Result().SetCase(abi.Some).SetUint(limit.value)
		}
		all[httpTypes+"[method]request-options."+name], all[httpTypes+"[method]request-options.get-"+name] = get, get
		all[httpTypes+"[method]request-options.set-"+name] = func(c Call) {
			o := c.Arg(0).Object().(*RequestOptions)
			which, value := c.Arg(1).Case()
			if o.fixed {
				const immutable = 1
				c.Result().SetCase(abi.Failed).SetCase(immutable)
				return
			}
			if o.limits[i] = (option[uint64]{}); which == abi.Some {
				o.limits[i] = option[uint64]{value.Uint(), true}
			}
			c.Result().SetCase(abi.OK)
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

// Send starts a request and releases it. options may be nil. If x is nil, refused is the case of
// error-code that says why.
func (c Call) Send(r *Request, options *RequestOptions) (x *Exchange, refused int) {
	switch {
	case c.Session == nil:
		r.Drop(c.Context)
		return nil, errDenied
	case c.busy():
		r.Drop(c.Context)
		c.Session.Refuse(httpCapability, &capability.HTTPRequest{Method: r.method, URL: r.url()}, capability.Errorf(
			capability.Exhausted, "the limit is %d requests that wait, and %d MiB of responses that the guest has not released",
			maxWaiting, maxHeld>>20,
		))
		return nil, errTooMany
	}
	r.header.Drop(c.Context)
	request := &capability.HTTPRequest{Method: r.method, URL: r.url(), Header: r.header.list}
	if options != nil {
		request.Limits = options.read()
	}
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
			trailers, _ := body.End() // it is complete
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
		if x.complete() {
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
func (o *RequestOptions) read() capability.HTTPLimits {
	limit := func(l option[uint64]) time.Duration { return time.Duration(min(l.value, math.MaxInt64)) }
	return capability.HTTPLimits{Connect: limit(o.limits[0]), FirstByte: limit(o.limits[1]), BetweenBytes: limit(o.limits[2])}
}
