package world

import (
	"context"
	"io"
	"net/http"
	"slices"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// Response is a response that a guest prepares. Only guests that serve requests can send
// it, but others may create it.
type Response struct {
	status uint64
	header *fields
	body   *Pipe
}

// NewResponse returns a response that owns a resource of the type fields.
func NewResponse(header abi.Value) Response {
	return Response{status: http.StatusOK, header: header.Object().(*fields)}
}

// OpenBody is like [Request.OpenBody].
func (r *Response) OpenBody() (*Pipe, bool) {
	g := r.header.guest
	body, valid := r.header.newBody()
	if !valid || r.body != nil || g.bodies >= maxExchanges {
		return nil, false
	}
	if g.Request != nil && g.Request.Method == http.MethodHead || r.status == http.StatusNotModified {
		body.size = option[uint64]{} // the header describes another response
	}
	g.bodies++
	r.body = body
	if g.Response == nil {
		body.abort(io.ErrClosedPipe) // nobody receives it
	}
	return body, true
}

// Drop releases a response that has not been sent.
func (r *Response) Drop(ctx context.Context) {
	r.header.Drop(ctx)
	if r.body != nil {
		r.header.guest.bodies--
		r.body.abort(ErrClosed)
	}
}

func (r *Response) parts() *Response { return r }

// response returns the response whose method is called, in any version of WASI.
func (c Call) response() *Response {
	return c.Arg(0).Object().(interface{ parts() *Response }).parts()
}

// responseParts is like partFunctions, but for responses.
func responseParts(resource, get string) Functions {
	return Functions{
		resource + get + "status-code": func(c Call) { c.Result().SetUint(c.response().status) },
		resource + "set-status-code": func(c Call) {
			r, status := c.response(), c.Arg(1).Uint()
			if c.isValid(100 <= status && status <= 599) {
				r.status = status
				c.Result().SetCase(abi.OK)
			}
		},
		resource + get + "headers": func(c Call) { c.SetFields(c.Result(), slices.Clone(c.response().header.list)) },
	}
}
