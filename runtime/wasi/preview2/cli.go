package preview2

import "github.com/wasmatrix/wasmatrix/runtime/wasi/world"

var stdioFunctions = world.Functions{
	"wasi:cli/stdin#get-stdin":   func(c world.Call) { c.Result().SetObject(c.StandardInput()) },
	"wasi:cli/stdout#get-stdout": func(c world.Call) { c.Result().SetObject(c.StandardOutput()) },
	"wasi:cli/stderr#get-stderr": func(c world.Call) { c.Result().SetObject(world.OutputTo(&c.Stderr)) },
}
