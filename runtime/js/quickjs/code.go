package quickjs

import "slices"

// Flags of JS_Eval, JS_WriteObject and JS_ReadObject.
const (
	evalModule, evalCompileOnly = 1, 1 << 5
	withBytecode, stripSource   = 1, 1 << 4
)

// Compile compiles a script or a module. name appears in stack traces.
func (e *Engine) Compile(name string, source []byte, module bool) Value {
	flags := uint64(evalCompileOnly)
	if module {
		flags |= evalModule
	}
	return e.compileIn(e.context, name, source, flags)
}

func (e *Engine) compileIn(context uint64, name string, source []byte, flags uint64) Value {
	return withText(e, slices.Concat([]byte(name), []byte{0}, source), func(at uint64) Value {
		return Value(e.call(jsEval, context, at+uint64(len(name))+1, uint64(len(source)), at, flags))
	})
}

// Evaluate takes compiled code and runs it. The result of a module is a promise.
func (e *Engine) Evaluate(code Value) Value {
	if code.Threw() {
		return code
	}
	return e.do(jsEvalFunction, uint64(code))
}

// Exports returns the namespace of a module that was evaluated.
func (e *Engine) Exports(module Value) Value {
	return e.do(jsGetModuleNamespace, uint64(module.pointer()))
}

// Bytecode returns compiled code without its source text, or nil if it throws.
func (e *Engine) Bytecode(code Value) []byte {
	at := uint32(e.do(jsWriteObject, uint64(e.scratch()), uint64(code), withBytecode|stripSource))
	if at == 0 {
		return nil
	}
	bytecode := slices.Clone(e.view(at, e.numberAt(e.scratch())))
	e.do(jsFree, uint64(at))
	return bytecode
}

// ReadBytecode is the opposite of Bytecode. The engine trusts these bytes.
func (e *Engine) ReadBytecode(bytecode []byte) Value {
	return withText(e, bytecode, func(at uint64) Value { return e.do(jsReadObject, at, uint64(len(bytecode)), withBytecode) })
}
