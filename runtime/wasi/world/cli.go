package world

import (
	"github.com/tetratelabs/wazero/sys"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

var cliFunctions = Functions{
	"wasi:cli/environment#get-environment": func(c Call) {
		SetPairs(c.Result(), c.Env)
	},
	"wasi:cli/environment#get-arguments": func(c Call) {
		all := c.Result().SetLen(len(c.Args))
		for i, arg := range c.Args {
			all.At(i).SetText(arg)
		}
	},
	"wasi:cli/environment#initial-cwd":     func(c Call) { c.Result().SetCase(abi.None) },
	"wasi:cli/environment#get-initial-cwd": func(c Call) { c.Result().SetCase(abi.None) },

	"wasi:cli/exit#exit": func(c Call) {
		code, _ := c.Arg(0).Case()
		panic(sys.NewExitError(uint32(code)))
	},
	"wasi:cli/exit#exit-with-code": func(c Call) { panic(sys.NewExitError(uint32(c.Arg(0).Uint()))) },

	"wasi:cli/terminal-stdin#get-terminal-stdin":   func(c Call) { c.Result().SetCase(abi.None) },
	"wasi:cli/terminal-stdout#get-terminal-stdout": func(c Call) { c.Result().SetCase(abi.None) },
	"wasi:cli/terminal-stderr#get-terminal-stderr": func(c Call) { c.Result().SetCase(abi.None) },
}
