package preview2

import (
	"io"
	"net/http"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// incomingRequest is the request that a guest answers.
type incomingRequest struct {
	*http.Request

	consumed bool
}

// responseOut is the place for a guest's response.
type responseOut struct{ guest *Guest }

// PassRequest writes the arguments of wasi:http/incoming-handler's function handle.
func (g *Guest) PassRequest(args abi.Slot) {
	args.Field(0).SetObject(&incomingRequest{Request: g.Request})
	args.Field(1).SetObject(&responseOut{g})
}

const incoming = httpTypes + "[method]incoming-request."

var incomingFunctions = map[string]func(call){
	incoming + "method": func(c call) { setCase(c.Result(), c.Arg(0).Object().(*incomingRequest).Method, methods) },
	incoming + "path-with-query": func(c call) {
		setOptional(c.Result(), c.Arg(0).Object().(*incomingRequest).URL.RequestURI(), true)
	},
	incoming + "scheme": func(c call) {
		scheme, _ := Origin(c.Arg(0).Object().(*incomingRequest).Request)
		setCase(c.Result().SetCase(some), scheme, schemes)
	},
	incoming + "authority": func(c call) {
		_, authority := Origin(c.Arg(0).Object().(*incomingRequest).Request)
		setOptional(c.Result(), authority, authority != "")
	},
	incoming + "headers": func(c call) {
		c.Result().SetObject(c.newFields(fieldsFrom(c.Arg(0).Object().(*incomingRequest).Header)))
	},
	incoming + "consume": func(c call) {
		r := c.Arg(0).Object().(*incomingRequest)
		if r.consumed || r.Request != c.Request { // a reused guest may still have an earlier one
			c.Result().SetCase(failed)
			return
		}
		r.consumed = true
		c.Result().SetCase(ok).SetObject(c.receive(r.Request))
	},
	httpTypes + "[static]response-outparam.set": func(c call) {
		c.Arg(0).Object()
		which, value := c.Arg(1).Case()
		if which != ok {
			c.answer.failed = refusal(value)
			c.answer.set.Store(true)
			return
		}
		r := value.Object().(*outgoingResponse)
		c.respond(r)
		if r.body != nil {
			c.bodies--
		}
		r.header.Drop(c.ctx)
	},
}

// serverFunctions returns the functions for preparing responses.
func serverFunctions() map[string]func(call) {
	const response = httpTypes + "[method]outgoing-response."
	return map[string]func(call){
		httpTypes + "[constructor]outgoing-response": func(c call) {
			c.Result().SetObject(&outgoingResponse{status: 200, header: c.Arg(0).Object().(*fields)})
		},
		response + "status-code": func(c call) { c.Result().SetUint(c.Arg(0).Object().(*outgoingResponse).status) },
		response + "set-status-code": func(c call) {
			c.setStatus(c.Arg(0).Object().(*outgoingResponse))
		},
		response + "headers": func(c call) {
			c.Result().SetObject(c.newFields(slices.Clone(c.Arg(0).Object().(*outgoingResponse).header.list)))
		},
		response + "body": func(c call) {
			r := c.Arg(0).Object().(*outgoingResponse)
			body, valid := r.header.newBody(c.notify)
			if !valid || r.body != nil || c.bodies >= maxExchanges {
				c.Result().SetCase(failed)
				return
			}
			if c.Request != nil && c.Request.Method == http.MethodHead || r.status == http.StatusNotModified {
				body.size = option[uint64]{} // the header describes another response
			}
			c.bodies++
			r.body = body
			if c.Response == nil {
				r.body.abort(io.ErrClosedPipe) // nobody receives it
			}
			c.Result().SetCase(ok).SetObject(&outgoingBody{data: r.body, wrongSize: capability.ResponseBodySize})
		},
	}
}
