package preview2

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
)

var requestFunctions = map[string]func(call){
	httpTypes + "[constructor]outgoing-request": func(c call) {
		c.Result().SetObject(&outgoingRequest{method: "GET", header: c.Arg(0).Object().(*fields)})
	},
	outgoing + "body": func(c call) {
		r := c.Arg(0).Object().(*outgoingRequest)
		body, valid := r.header.newBody(c.notify)
		if !valid || r.body != nil || c.bodies >= maxExchanges {
			c.Result().SetCase(failed)
			return
		}
		c.bodies++
		r.body = body
		c.Result().SetCase(ok).SetObject(&outgoingBody{data: r.body, wrongSize: capability.RequestBodySize})
	},
	httpTypes + "[method]outgoing-body.write": func(c call) {
		b := c.Arg(0).Object().(*outgoingBody)
		if b.written {
			c.Result().SetCase(failed)
			return
		}
		b.written = true
		c.Result().SetCase(ok).SetObject(&output{body: b.data})
	},
	httpTypes + "[static]outgoing-body.finish": func(c call) {
		b := c.Arg(0).Object().(*outgoingBody)
		var list []capability.HTTPField
		if which, trailers := c.Arg(1).Case(); which == some {
			f := trailers.Object().(*fields)
			list = f.list
			f.Drop(c.ctx)
		}
		b.data.finish(list)
		_, err := b.data.end()
		wrong, _ := errors.AsType[*sizeError](err)
		if wrong == nil {
			c.Result().SetCase(ok)
			return
		}
		code := slices.Index(httpErrors, b.wrongSize)
		c.Result().SetCase(failed).SetCase(code).SetCase(some).SetUint(wrong.written)
	},

	"wasi:http/outgoing-handler#handle": send,
}

// outgoingBody is the body of a request or response that a guest writes.
type outgoingBody struct {
	data      *pipe
	written   bool              // the guest has taken the stream
	wrongSize capability.Reason // the error if its size differs from the announced one
}

// Drop ends the body without finishing it, so the receiver learns that it is incomplete.
func (b *outgoingBody) Drop(context.Context) { b.data.close(io.ErrUnexpectedEOF) }

// send starts a request. The guest gets a resource that represents the response.
func send(c call) {
	r := c.Arg(0).Object().(*outgoingRequest)
	var limits capability.HTTPLimits
	if which, options := c.Arg(1).Case(); which == some {
		limits = options.Object().(*requestOptions).read()
	}
	x, refused := c.open(r, limits)
	if x == nil {
		c.Result().SetCase(failed).SetCase(refused)
		return
	}
	c.Result().SetCase(ok).SetObject(x)
}
