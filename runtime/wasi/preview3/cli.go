package preview3

import (
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// cliFunctions are the functions for standard streams and clocks.
var cliFunctions = world.Functions{
	"wasi:cli/stdin#read-via-stream":   func(c world.Call) { provide(c, c.StandardInput(), setIOError) },
	"wasi:cli/stdout#write-via-stream": func(c world.Call) { accept(c, 0, c.StandardOutput(), setIOError) },
	"wasi:cli/stderr#write-via-stream": func(c world.Call) { accept(c, 0, world.OutputTo(&c.Stderr), setIOError) },

	"wasi:clocks/monotonic-clock#get-resolution": func(c world.Call) { c.Result().SetUint(1) },
	"wasi:clocks/monotonic-clock#wait-until":     func(c world.Call) { c.Wait(world.Instant(c.Arg(0).Uint()).Remaining) },
	"wasi:clocks/monotonic-clock#wait-for":       func(c world.Call) { c.Wait(world.After(c.Arg(0).Uint()).Remaining) },
	"wasi:clocks/system-clock#now":               func(c world.Call) { world.SetTime(c.Result(), time.Now().UnixNano()) },
	"wasi:clocks/system-clock#get-resolution":    func(c world.Call) { c.Result().SetUint(1) },
}

// setIOError writes wasi:cli's error-code for output that failed.
func setIOError(to abi.Slot, _ error) { to.SetCase(0) }
