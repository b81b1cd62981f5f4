package preview2

import (
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// cliFunctions3 are the functions for standard streams and clocks.
var cliFunctions3 = Functions{
	"wasi:cli/stdin#read-via-stream":   func(c Call) { provide(c, c.StandardInput(), setIOError) },
	"wasi:cli/stdout#write-via-stream": func(c Call) { accept(c, 0, OutputTo(&c.Stdout), setIOError) },
	"wasi:cli/stderr#write-via-stream": func(c Call) { accept(c, 0, OutputTo(&c.Stderr), setIOError) },

	"wasi:clocks/monotonic-clock#get-resolution": func(c Call) { c.Result().SetUint(1) },
	"wasi:clocks/monotonic-clock#wait-until":     func(c Call) { c.Wait(Instant(c.Arg(0).Uint()).Remaining) },
	"wasi:clocks/monotonic-clock#wait-for":       func(c Call) { c.Wait(After(c.Arg(0).Uint()).Remaining) },
	"wasi:clocks/system-clock#now":               func(c Call) { SetTime(c.Result(), time.Now().UnixNano()) },
	"wasi:clocks/system-clock#get-resolution":    func(c Call) { c.Result().SetUint(1) },
}

// setIOError writes wasi:cli's error-code for output that failed.
func setIOError(to abi.Slot, _ error) { to.SetCase(0) }
