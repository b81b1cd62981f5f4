package preview2

var stdioFunctions = map[string]func(call){
	"wasi:cli/stdin#get-stdin":   func(c call) { c.Result().SetObject(c.stdin()) },
	"wasi:cli/stdout#get-stdout": func(c call) { c.Result().SetObject(&output{to: &c.Stdout}) },
	"wasi:cli/stderr#get-stderr": func(c call) { c.Result().SetObject(&output{to: &c.Stderr}) },
}
