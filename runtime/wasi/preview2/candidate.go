package preview2

import (
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

const candidateTypes = "wasi:http/types" + world.Candidate + "#"

// candidateFunctions are the functions of [world.Candidate] that have another name or type in WASI
// 0.2.
var candidateFunctions = world.Functions{
	"wasi:io/poll#poll-list":                        pollFunctions["wasi:io/poll#poll"],
	"wasi:io/poll#poll-one":                         pollFunctions["wasi:io/poll#[method]pollable.block"],
	"wasi:io/streams#[method]error.to-debug-string": streamFunctions["wasi:io/error#[method]error.to-debug-string"],

	candidateTypes + "[method]outgoing-request.write":  requestFunctions[httpTypes+"[method]outgoing-request.body"],
	candidateTypes + "[method]outgoing-response.write": serverFunctions[httpTypes+"[method]outgoing-response.body"],
	candidateTypes + "[static]outgoing-body.finish": func(c world.Call) {
		c.Arg(0).Object().(*outgoingBody).data.Finish(world.TakeTrailers(c.Context, c.Arg(1)))
	},
	candidateTypes + "[static]response-outparam.set": respond(func(refusal abi.Value) error {
		_, text := refusal.Case()
		return fmt.Errorf("it answered the request with an error instead of a response: %s", text.Text(world.MaxText))
	}),

	"wasi:http/outgoing-handler" + world.Candidate + "#handle": func(c world.Call) {
		x, err := c.SendCandidate()
		c.Return(err, world.SetCandidateError, func(to abi.Slot) { to.SetObject(&futureResponse{Exchange: x}) })
	},
	candidateTypes + "[method]future-incoming-response.get": takeResponse(world.SetCandidateError),
	candidateTypes + "[method]future-trailers.get": func(c world.Call) {
		t, result := c.Arg(0).Object().(*futureTrailers), c.Result().SetCase(abi.Some)
		if t.err != nil {
			world.SetCandidateError(result.SetCase(abi.Failed), t.err)
			return
		}
		c.SetFields(result.SetCase(abi.OK), slices.Clone(t.list))
	},
}
