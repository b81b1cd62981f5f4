package preview2

import (
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// cliFunctions3 are the functions for programs, clocks and random numbers that differ from those of
// WASI 0.2.
var cliFunctions3 = map[string]func(call){
	"wasi:cli/stdin#read-via-stream":   func(c call) { c.provide(c.stdin(), setIOError) },
	"wasi:cli/stdout#write-via-stream": func(c call) { c.accept(0, &output{to: &c.Stdout}, setIOError) },
	"wasi:cli/stderr#write-via-stream": func(c call) { c.accept(0, &output{to: &c.Stderr}, setIOError) },

	"wasi:clocks/monotonic-clock#get-resolution": func(c call) { c.Result().SetUint(1) },
	"wasi:clocks/monotonic-clock#wait-until": func(c call) {
		p := pollable{at: c.Arg(0).Uint()}
		c.Wait(p.remaining)
	},
	"wasi:clocks/monotonic-clock#wait-for": func(c call) {
		p := pollable{at: after(c.Arg(0).Uint())}
		c.Wait(p.remaining)
	},
	"wasi:clocks/system-clock#now":            func(c call) { setTime(c.Result(), time.Now().UnixNano()) },
	"wasi:clocks/system-clock#get-resolution": func(c call) { c.Result().SetUint(1) },
}

// setIOError writes wasi:cli's error-code for output that failed.
func setIOError(to abi.Slot, _ error) { to.SetCase(0) }
