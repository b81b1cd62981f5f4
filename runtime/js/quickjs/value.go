package quickjs

import "math"

// Value is a JSValue: a tag in the upper half and a number or an address in the lower one, or else
// a floating-point number.
type Value uint64

const valueBytes = 8

// The tags. Values with negative ones count their references.
const (
	tagFirst, tagString, tagRope, tagObject = -9, -7, -6, -1
	tagInt, tagBool, tagNull, tagUndefined  = 0, 1, 2, 3
	tagException, tagFloat                  = 6, 8

	floatOffset = (0x7ff80000 - tagFirst + 1) << 32
)

// Values without content.
const (
	Undefined Value = tagUndefined << 32
	null      Value = tagNull << 32
	exception Value = tagException << 32
)

func (v Value) tag() int32 {
	if tag := int32(v >> 32); tag >= tagFirst && tag < tagFloat {
		return tag
	}
	return tagFloat
}

func (v Value) pointer() uint32 { return uint32(v) }

// Threw reports whether the value stands for an exception. [Engine.Catch] returns what was thrown.
func (v Value) Threw() bool { return v == exception }

// Number returns a number.
func Number(n float64) Value {
	if i := int32(n); float64(i) == n && (i != 0 || !math.Signbit(n)) {
		return Value(uint32(i))
	}
	if math.IsNaN(n) {
		return Value(math.Float64bits(math.NaN())&^1 - floatOffset)
	}
	return Value(math.Float64bits(n) - floatOffset)
}

// Keep returns another reference to a value.
func (e *Engine) Keep(v Value) Value {
	if v.tag() < 0 {
		e.do(jsDupValue, uint64(v))
	}
	return v
}

// Free gives up references.
func (e *Engine) Free(values ...Value) {
	for _, v := range values {
		if v.tag() < 0 {
			e.do(jsFreeValue, uint64(v))
		}
	}
}

// Throw takes a value and throws it.
func (e *Engine) Throw(v Value) Value {
	if v.Threw() {
		return v
	}
	return e.do(jsThrow, uint64(v))
}

// Catch returns what was thrown.
func (e *Engine) Catch() Value { return e.do(jsGetException) }

// Call calls a function. It doesn't take the values.
func (e *Engine) Call(f Value, args ...Value) Value {
	return e.withValues(args, func(at uint64) Value { return e.do(jsCall, uint64(f), uint64(Undefined), uint64(len(args)), at) })
}

// Get returns a property.
func (e *Engine) Get(object Value, name string) Value {
	return withText(e, name, func(at uint64) Value { return e.do(jsGetPropertyStr, uint64(object), at) })
}

// Set takes a value and makes it a property. It reports whether it could; otherwise it has thrown.
func (e *Engine) Set(object Value, name string, v Value) bool {
	set := func(at uint64) Value { return Value(uint32(e.do(jsSetPropertyStr, uint64(object), at, uint64(v)))) }
	return !v.Threw() && withText(e, name, set) == 1
}

// Global returns globalThis.
func (e *Engine) Global() Value { return e.do(jsGetGlobalObject) }

// NewObject returns an empty object.
func (e *Engine) NewObject() Value { return e.do(jsNewObject) }

// NewFunction returns a function that calls [Host.Call] with a number.
func (e *Engine) NewFunction(name string, number int) Value {
	const withMagic = 1 // JS_CFUNC_generic_magic
	native := uint64(adapted().native)
	return withText(e, name, func(at uint64) Value { return e.do(jsNewCFunction2, native, at, 0, withMagic, uint64(number)) })
}

// NewPromise returns a promise and the functions that settle it, unless it throws.
func (e *Engine) NewPromise() (promise, resolve, reject Value) {
	promise = e.do(jsNewPromiseCapability, uint64(e.scratch()))
	return promise, e.valueAt(e.scratch()), e.valueAt(e.scratch() + valueBytes)
}
