package preview2

var stdioFunctions = Functions{
	"wasi:cli/stdin#get-stdin":   func(c Call) { c.Result().SetObject(c.StandardInput()) },
	"wasi:cli/stdout#get-stdout": func(c Call) { c.Result().SetObject(OutputTo(&c.Stdout)) },
	"wasi:cli/stderr#get-stderr": func(c Call) { c.Result().SetObject(OutputTo(&c.Stderr)) },
}
