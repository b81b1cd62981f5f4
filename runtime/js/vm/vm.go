package vm

import (
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/quickjs"
)

// Functions are those that realm.ts declares.
var Functions = native.Functions{
	"vmCreate":  func(*native.Call) (any, error) { return quickjs.Work((*quickjs.Engine).NewRealm), nil },
	"vmCollect": func(*native.Call) (any, error) { return quickjs.Work((*quickjs.Engine).Collect), nil },
	"vmCheck":   check, "vmRun": run,
}

// copies is how often the host holds a source on its way to the engine.
const copies = 3

func check(c *native.Call) (any, error) {
	file, source := c.Text(0), c.Text(1)
	return quickjs.Work(func(e *quickjs.Engine) quickjs.Value {
		code := e.Compile(file, []byte(source), false)
		if code.Threw() {
			return code
		}
		e.Free(code)
		return quickjs.Undefined
	}), c.HoldInCall(copies * len(source))
}

func run(c *native.Call) (any, error) {
	if c.Process == nil {
		return nil, native.TypeError("this script is no process")
	}
	file, source, realm := c.Text(0), c.Text(1), uint32(c.Int(2))
	work := func(e *quickjs.Engine) quickjs.Value { return e.RunIn(realm, file, source) }
	return quickjs.Work(work), c.HoldInCall(copies * len(source))
}
