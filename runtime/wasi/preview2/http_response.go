package preview2

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/capability"
)

// incomingResponse, incomingBody and bodyStream are resources of the guest that keep an exchange.
type (
	incomingResponse struct {
		*exchange
		consumed bool
	}
	incomingBody struct {
		*exchange
		streamed bool
	}
	futureTrailers struct {
		list  []capability.HTTPField
		err   error
		taken bool
	}
)

var responseFunctions = map[string]func(call){
	httpTypes + "[method]future-incoming-response.subscribe": func(c call) {
		c.Result().SetObject(&pollable{ready: c.Arg(0).Object().(*exchange).ready})
	},
	httpTypes + "[method]future-incoming-response.get": func(c call) {
		x := c.Arg(0).Object().(*exchange)
		if !x.ready() {
			c.Result().SetCase(none)
			return
		}
		result := c.Result().SetCase(some)
		if x.taken {
			result.SetCase(failed)
			return
		}
		x.taken = true
		if result = result.SetCase(ok); x.err != nil {
			setError(result.SetCase(failed), x.err)
			return
		}
		x.users++
		result.SetCase(ok).SetObject(&incomingResponse{exchange: x})
	},
	httpTypes + "[method]incoming-response.status": func(c call) {
		c.Result().SetUint(uint64(c.Arg(0).Object().(*incomingResponse).response.Status))
	},
	httpTypes + "[method]incoming-response.headers": func(c call) {
		c.Result().SetObject(c.newFields(c.Arg(0).Object().(*incomingResponse).response.Header))
	},
	httpTypes + "[method]incoming-response.consume": func(c call) {
		r := c.Arg(0).Object().(*incomingResponse)
		if r.consumed {
			c.Result().SetCase(failed)
			return
		}
		r.consumed = true
		r.users++
		c.Result().SetCase(ok).SetObject(&incomingBody{exchange: r.exchange})
	},
	httpTypes + "[method]incoming-body.stream": func(c call) {
		b := c.Arg(0).Object().(*incomingBody)
		if b.streamed {
			c.Result().SetCase(failed)
			return
		}
		b.streamed = true
		c.Result().SetCase(ok).SetObject(&input{body: b.body})
	},
	httpTypes + "[static]incoming-body.finish": func(c call) {
		b := c.Arg(0).Object().(*incomingBody)
		list, err := b.body.end()
		b.Drop(c.ctx)
		c.Result().SetObject(&futureTrailers{list: list, err: err})
	},
	httpTypes + "[method]future-trailers.subscribe": func(c call) {
		c.Arg(0).Object()
		c.Result().SetObject(&pollable{})
	},
	httpTypes + "[method]future-trailers.get": func(c call) {
		t := c.Arg(0).Object().(*futureTrailers)
		result := c.Result().SetCase(some)
		if t.taken {
			result.SetCase(failed)
			return
		}
		t.taken = true
		if result = result.SetCase(ok); t.err != nil {
			setError(result.SetCase(failed), t.err)
			return
		}
		c.setTrailers(result.SetCase(ok), t.list)
	},
	httpTypes + "http-error-code": func(c call) {
		err := c.Arg(0).Object().(*streamError).err
		if _, isHTTP := errors.AsType[*capability.Error](err); !isHTTP {
			c.Result().SetCase(none)
			return
		}
		setError(c.Result().SetCase(some), err)
	},
}
