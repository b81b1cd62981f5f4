package preview2

import (
	"github.com/tetratelabs/wazero/sys"
)

var cliFunctions = map[string]func(call){
	"wasi:cli/environment#get-environment": func(c call) {
		setPairs(c.Result(), c.Env)
	},
	"wasi:cli/environment#get-arguments": func(c call) {
		all := c.Result().SetLen(len(c.Args))
		for i, arg := range c.Args {
			all.At(i).SetText(arg)
		}
	},
	"wasi:cli/environment#initial-cwd":     func(c call) { c.Result().SetCase(none) },
	"wasi:cli/environment#get-initial-cwd": func(c call) { c.Result().SetCase(none) },

	"wasi:cli/exit#exit": func(c call) {
		code, _ := c.Arg(0).Case()
		panic(sys.NewExitError(uint32(code)))
	},
	"wasi:cli/exit#exit-with-code": func(c call) { panic(sys.NewExitError(uint32(c.Arg(0).Uint()))) },

	"wasi:cli/terminal-stdin#get-terminal-stdin":   func(c call) { c.Result().SetCase(none) },
	"wasi:cli/terminal-stdout#get-terminal-stdout": func(c call) { c.Result().SetCase(none) },
	"wasi:cli/terminal-stderr#get-terminal-stderr": func(c call) { c.Result().SetCase(none) },
}
