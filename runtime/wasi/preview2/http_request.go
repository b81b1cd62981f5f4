package preview2

import (
	"context"
	"io"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

const httpTypes = "wasi:http/types#"

var requestFunctions = world.Functions{
	httpTypes + "[constructor]outgoing-request": func(c world.Call) {
		c.Result().SetObject(new(world.NewRequest(c.Arg(0))))
	},
	httpTypes + "[method]outgoing-request.body": func(c world.Call) {
		body, opened := c.Arg(0).Object().(*world.Request).OpenBody()
		if !opened {
			c.Result().SetCase(abi.Failed)
			return
		}
		c.Result().SetCase(abi.OK).SetObject(&outgoingBody{data: body, wrongSize: capability.RequestBodySize})
	},
	httpTypes + "[method]outgoing-body.write": func(c world.Call) {
		b := c.Arg(0).Object().(*outgoingBody)
		if b.written {
			c.Result().SetCase(abi.Failed)
			return
		}
		b.written = true
		c.Result().SetCase(abi.OK).SetObject(b.data.Output())
	},
	httpTypes + "[static]outgoing-body.finish": func(c world.Call) {
		b := c.Arg(0).Object().(*outgoingBody)
		b.data.Finish(world.TakeTrailers(c.Context, c.Arg(1)))
		if written, wrong := b.data.WrongSize(); wrong {
			world.SetSizeError(c.Result().SetCase(abi.Failed), b.wrongSize, written)
			return
		}
		c.Result().SetCase(abi.OK)
	},

	"wasi:http/outgoing-handler#handle": send,
}

// outgoingBody is the body of a request or response that a guest writes.
type outgoingBody struct {
	data      *world.Pipe
	written   bool              // the guest has taken the stream
	wrongSize capability.Reason // the error if its size differs from the announced one
}

// Drop ends the body without finishing it, so the receiver learns that it is incomplete.
func (b *outgoingBody) Drop(context.Context) { b.data.Close(io.ErrUnexpectedEOF) }

// send starts a request. The guest gets a resource that represents the response.
func send(c world.Call) {
	r := c.Arg(0).Object().(*world.Request)
	var options *world.RequestOptions
	if which, given := c.Arg(1).Case(); which == abi.Some {
		options = given.Object().(*world.RequestOptions)
	}
	x, refused := c.Send(r, options)
	if x == nil {
		c.Result().SetCase(abi.Failed).SetCase(refused)
		return
	}
	c.Result().SetCase(abi.OK).SetObject(&futureResponse{Exchange: x})
}
