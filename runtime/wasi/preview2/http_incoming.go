package preview2

import (
	"context"
	"net/http"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// incomingRequest is the request that a guest answers.
type incomingRequest struct {
	*http.Request

	consumed bool
}

// responseOut is the place for a guest's response.
type responseOut struct{ guest *world.Guest }

// Serve calls the function handle of wasi:http/incoming-handler with the guest's request.
func Serve(ctx context.Context, guest *abi.Guest, handle *abi.Lifted) error {
	g := guest.World.(*world.Guest)
	return guest.Call(ctx, handle, func(args abi.Slot) {
		args.Field(0).SetObject(&incomingRequest{Request: g.Request})
		args.Field(1).SetObject(&responseOut{g})
	}, nil)
}

const incoming = httpTypes + "[method]incoming-request."

var incomingFunctions = world.Functions{
	incoming + "method": func(c world.Call) { world.SetMethod(c.Result(), c.Arg(0).Object().(*incomingRequest).Method) },
	incoming + "path-with-query": func(c world.Call) {
		world.SetOptional(c.Result(), c.Arg(0).Object().(*incomingRequest).URL.RequestURI(), true)
	},
	incoming + "scheme": func(c world.Call) {
		scheme, _ := world.Origin(c.Arg(0).Object().(*incomingRequest).Request)
		world.SetScheme(c.Result().SetCase(abi.Some), scheme)
	},
	incoming + "authority": func(c world.Call) {
		_, authority := world.Origin(c.Arg(0).Object().(*incomingRequest).Request)
		world.SetOptional(c.Result(), authority, authority != "")
	},
	incoming + "headers": func(c world.Call) {
		c.SetFields(c.Result(), world.FieldsFrom(c.Arg(0).Object().(*incomingRequest).Header))
	},
	incoming + "consume": func(c world.Call) {
		r := c.Arg(0).Object().(*incomingRequest)
		if r.consumed || r.Request != c.Request { // a reused guest may still have an earlier one
			c.Result().SetCase(abi.Failed)
			return
		}
		r.consumed = true
		c.Result().SetCase(abi.OK).SetObject(&incomingBody{Exchange: c.ReceiveBody()})
	},
	httpTypes + "[static]response-outparam.set": respond(world.Refusal),
}

// serverFunctions are the functions for preparing responses.
var serverFunctions = world.Functions{
	httpTypes + "[constructor]outgoing-response": func(c world.Call) { c.Result().SetObject(new(world.NewResponse(c.Arg(0)))) },
	httpTypes + "[method]outgoing-response.body": func(c world.Call) {
		body, opened := c.Arg(0).Object().(*world.Response).OpenBody()
		if !opened {
			c.Result().SetCase(abi.Failed)
			return
		}
		c.Result().SetCase(abi.OK).SetObject(&outgoingBody{data: body, wrongSize: capability.ResponseBodySize})
	},
}

// respond returns the function with which a guest sends its response, or an error that refusal
// describes.
func respond(refusal func(abi.Value) error) func(world.Call) {
	return func(c world.Call) {
		c.Arg(0).Object()
		which, value := c.Arg(1).Case()
		if which != abi.OK {
			c.Refuse(refusal(value))
			return
		}
		c.Respond(c.Context, value.Object().(*world.Response))
	}
}
