package quickjs

import "bytes"

// Work is the result of a function of the host whose value only the engine can compute.
type Work func(*Engine) Value

// NewRealm creates another global object with its own built-in classes. It returns an array of the
// realm's address, that object and the heap's size. A realm lasts as long as one of its functions.
func (e *Engine) NewRealm() Value {
	realm := uint64(uint32(e.call(jsNewContext, e.runtime)))
	if realm == 0 {
		return e.do(jsThrowOutOfMemory)
	}
	all := []Value{Number(float64(realm)), Value(e.call(jsGetGlobalObject, realm)), Number(float64(e.allocated()))}
	e.call(jsFreeContext, realm)
	return e.withValues(all, func(at uint64) Value { return e.do(jsNewArrayFrom, uint64(len(all)), at) })
}

// RunIn runs a script in the realm at an address. Zero stands for the first realm.
func (e *Engine) RunIn(realm uint32, name, source string) Value {
	context := e.context
	if realm != 0 {
		if context = uint64(realm); !e.isRealm(realm) {
			return e.Throw(e.From("there is no such realm"))
		}
	}
	code := e.compileIn(context, name, []byte(source), evalCompileOnly)
	if code.Threw() {
		return code
	}
	return Value(e.call(jsEvalFunction, context, uint64(code)))
}

// isRealm reports whether an address has JSContext.rt at the same offset as the first realm.
func (e *Engine) isRealm(at uint32) bool {
	pointer := le.AppendUint32(nil, uint32(e.runtime))
	offset := bytes.Index(e.view(uint32(e.context), structBytes), pointer)
	other, ok := e.memory.Read(at+uint32(offset), uint32(len(pointer)))
	return ok && bytes.Equal(other, pointer)
}

// Collect frees the objects and realms that nothing refers to. It returns the heap's size.
func (e *Engine) Collect() Value {
	e.collect()
	return Number(float64(e.allocated()))
}
