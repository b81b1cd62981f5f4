package preview2

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// The resources with which a guest receives a message. The first three keep an exchange.
type (
	futureResponse struct {
		*world.Exchange
		taken bool
	}
	incomingResponse struct {
		*world.Exchange
		consumed bool
	}
	incomingBody struct {
		*world.Exchange
		streamed bool
	}
	futureTrailers struct {
		list  []capability.HTTPField
		err   error
		taken bool
	}
)

var responseFunctions = world.Functions{
	httpTypes + "[method]future-incoming-response.subscribe": func(c world.Call) {
		c.Result().SetObject(&pollable{ready: c.Arg(0).Object().(*futureResponse).Ready})
	},
	httpTypes + "[method]future-incoming-response.get": takeResponse(world.SetHTTPError),
	httpTypes + "[method]incoming-response.status": func(c world.Call) {
		c.Result().SetUint(uint64(c.Arg(0).Object().(*incomingResponse).Response.Status))
	},
	httpTypes + "[method]incoming-response.headers": func(c world.Call) {
		c.SetFields(c.Result(), c.Arg(0).Object().(*incomingResponse).Response.Header)
	},
	httpTypes + "[method]incoming-response.consume": func(c world.Call) {
		r := c.Arg(0).Object().(*incomingResponse)
		if r.consumed {
			c.Result().SetCase(abi.Failed)
			return
		}
		r.consumed = true
		c.Result().SetCase(abi.OK).SetObject(&incomingBody{Exchange: r.Use()})
	},
	httpTypes + "[method]incoming-body.stream": func(c world.Call) {
		b := c.Arg(0).Object().(*incomingBody)
		if b.streamed {
			c.Result().SetCase(abi.Failed)
			return
		}
		b.streamed = true
		c.Result().SetCase(abi.OK).SetObject(b.Body.Input())
	},
	httpTypes + "[static]incoming-body.finish": func(c world.Call) {
		b := c.Arg(0).Object().(*incomingBody)
		list, err := b.Body.End()
		b.Drop(c.Context)
		c.Result().SetObject(&futureTrailers{list: list, err: err})
	},
	httpTypes + "[method]future-trailers.subscribe": func(c world.Call) {
		c.Arg(0).Object()
		c.Result().SetObject(&pollable{})
	},
	httpTypes + "[method]future-trailers.get": func(c world.Call) {
		t := c.Arg(0).Object().(*futureTrailers)
		result := c.Result().SetCase(abi.Some)
		if t.taken {
			result.SetCase(abi.Failed)
			return
		}
		t.taken = true
		if result = result.SetCase(abi.OK); t.err != nil {
			world.SetHTTPError(result.SetCase(abi.Failed), t.err)
			return
		}
		c.SetTrailers(result.SetCase(abi.OK), t.list)
	},
	httpTypes + "http-error-code": func(c world.Call) {
		err := c.Arg(0).Object().(*streamError).err
		if _, isHTTP := errors.AsType[*capability.Error](err); !isHTTP {
			c.Result().SetCase(abi.None)
			return
		}
		world.SetHTTPError(c.Result().SetCase(abi.Some), err)
	},
}

// takeResponse returns the function that gives a guest a response once it has arrived.
func takeResponse(setError func(abi.Slot, error)) func(world.Call) {
	return func(c world.Call) {
		x := c.Arg(0).Object().(*futureResponse)
		if !x.Ready() {
			c.Result().SetCase(abi.None)
			return
		}
		result := c.Result().SetCase(abi.Some)
		if x.taken {
			result.SetCase(abi.Failed)
			return
		}
		x.taken = true
		if result = result.SetCase(abi.OK); x.Err != nil {
			setError(result.SetCase(abi.Failed), x.Err)
			return
		}
		result.SetCase(abi.OK).SetObject(&incomingResponse{Exchange: x.Use()})
	}
}
