package quickjs

import (
	"errors"

	"github.com/tetratelabs/wazero/api"
)

// function is a function of the C API.
type function int

const (
	// These may run scripts, so their stacks may grow.
	jsCall function = iota
	jsCompileRegExp
	jsEval
	jsEvalFunction
	jsExecutePendingJob
	jsGetPropertyStr
	jsGetPropertyUint32
	jsParseJSON

	initialize
	malloc
	free
	jsFree
	jsDupValue
	jsFreeContext
	jsFreeValue
	jsGetException
	jsGetGlobalObject
	jsGetLength
	jsGetModuleNamespace
	jsGetTypedArrayType
	jsGetUint8Array
	jsIsArray
	jsNewArrayFrom
	jsNewCFunction2
	jsNewContext
	jsNewObject
	jsNewPromiseCapability
	jsNewRuntime
	jsNewStringLen
	jsNewUint8ArrayCopy
	jsReadObject
	jsRunGC
	jsSetGCThreshold
	jsSetHostPromiseRejectionTracker
	jsSetMaxStackSize
	jsSetPropertyStr
	jsThrow
	jsThrowOutOfMemory
	jsToString
	jsWriteObject
	functions
)

var exports = [functions]string{
	jsCall: "JS_Call", jsEval: "JS_Eval", jsEvalFunction: "JS_EvalFunction", jsExecutePendingJob: "JS_ExecutePendingJob",
	jsGetPropertyStr: "JS_GetPropertyStr", jsGetPropertyUint32: "JS_GetPropertyUint32", jsParseJSON: "JS_ParseJSON",
	initialize: "_initialize", malloc: "malloc", free: "free", jsFree: "js_free", jsDupValue: "JS_DupValue",
	jsFreeValue: "JS_FreeValue", jsGetException: "JS_GetException", jsGetGlobalObject: "JS_GetGlobalObject",
	jsGetLength: "JS_GetLength", jsGetModuleNamespace: "JS_GetModuleNamespace", jsGetTypedArrayType: "JS_GetTypedArrayType",
	jsGetUint8Array: "JS_GetUint8Array", jsIsArray: "JS_IsArray", jsNewArrayFrom: "JS_NewArrayFrom",
	jsNewCFunction2: "JS_NewCFunction2", jsNewContext: "JS_NewContext", jsNewObject: "JS_NewObject",
	jsNewPromiseCapability: "JS_NewPromiseCapability", jsNewRuntime: "JS_NewRuntime", jsNewStringLen: "JS_NewStringLen",
	jsNewUint8ArrayCopy: "JS_NewUint8ArrayCopy", jsReadObject: "JS_ReadObject", jsRunGC: "JS_RunGC",
	jsSetGCThreshold: "JS_SetGCThreshold", jsSetHostPromiseRejectionTracker: "JS_SetHostPromiseRejectionTracker",
	jsSetMaxStackSize: "JS_SetMaxStackSize", jsSetPropertyStr: "JS_SetPropertyStr", jsThrow: "JS_Throw",
	jsThrowOutOfMemory: "JS_ThrowOutOfMemory", jsToString: "JS_ToString", jsWriteObject: "JS_WriteObject",
	jsCompileRegExp: "js_compile_regexp", jsFreeContext: "JS_FreeContext",
}

// The host calls the engine, which calls the host, which calls the engine to convert values. A
// getter, or an import of WebAssembly, may then call the host again. A function of wazero can't be
// called while it runs, so each level has its own functions, and its own place for arguments in the
// guest. Only the first levels have a large one.
const (
	levels, usualLevels        = 64, 3
	largeScratch, smallScratch = 16 << 10, 256
	allScratches               = usualLevels*largeScratch + (levels-usualLevels)*smallScratch
)

type level struct {
	functions [functions]api.Function
	stack     [mostParams]uint64
}

var (
	errNested    = errors.New("getters of the script call the host while it reads arguments, too deeply")
	errCorrupted = errors.New("the engine's memory is corrupted")
)

// call calls a function of the C API. If the guest traps or is interrupted, it panics with that
// error, as a function of the host must.
func (e *Engine) call(f function, args ...uint64) uint64 {
	for len(e.levels) <= e.level {
		e.levels = append(e.levels, new(level))
	}
	known := &e.levels[e.level].functions[f]
	if *known == nil {
		if *known = e.module.ExportedFunction(exports[f]); f < initialize {
			e.host.Watch(*known)
		}
	}
	stack := e.levels[e.level].stack[:]
	copy(stack, args)
	if err := (*known).CallWithStack(e.ctx, stack); err != nil {
		panic(err)
	}
	return stack[0]
}

// do calls a function that takes the context first, and returns a value.
func (e *Engine) do(f function, args ...uint64) Value {
	all := [mostParams]uint64{e.context}
	copy(all[1:], args)
	return Value(e.call(f, all[:len(args)+1]...))
}

const mostParams = 6

// view returns a part of the guest's memory.
func (e *Engine) view(at, size uint32) []byte {
	b, ok := e.memory.Read(at, size)
	if !ok || at+size < at {
		panic(errCorrupted)
	}
	return b
}

// scratch returns the address of the current level's place for arguments.
func (e *Engine) scratch() uint32 {
	return e.scratches + uint32(min(e.level, usualLevels)*largeScratch+max(e.level-usualLevels, 0)*smallScratch)
}

// borrow returns the address of some bytes, which the caller must give back. It returns 0 and
// throws if the guest has no more memory.
func (e *Engine) borrow(size int) (at uint32) {
	if size <= smallScratch || size <= largeScratch && e.level < usualLevels {
		return e.scratch()
	}
	if size < 1<<31 {
		if at = uint32(e.call(malloc, uint64(size))); at == 0 {
			e.collect()
			at = uint32(e.call(malloc, uint64(size)))
		}
	}
	if at == 0 {
		e.do(jsThrowOutOfMemory)
	}
	return at
}

func (e *Engine) giveBack(at uint32) {
	if at != e.scratch() {
		e.call(free, uint64(at))
	}
}

// withText calls a function with the address of a text in the guest, which ends with a zero.
func withText[T string | []byte](e *Engine, text T, use func(at uint64) Value) Value {
	at := e.borrow(len(text) + 1)
	if at == 0 {
		return exception
	}
	to := e.view(at, uint32(len(text)+1))
	to[copy(to, text)] = 0
	v := use(uint64(at))
	e.giveBack(at)
	return v
}

// withValues calls a function with the address of values in the guest.
func (e *Engine) withValues(values []Value, use func(at uint64) Value) Value {
	at := e.borrow(len(values) * valueBytes)
	if at == 0 {
		return exception
	}
	to := e.view(at, uint32(len(values)*valueBytes))
	for n, v := range values {
		le.PutUint64(to[n*valueBytes:], uint64(v))
	}
	v := use(uint64(at))
	e.giveBack(at)
	return v
}

func (e *Engine) valueAt(at uint32) Value { return Value(le.Uint64(e.view(at, valueBytes))) }

func (e *Engine) numberAt(at uint32) uint32 { return le.Uint32(e.view(at, 4)) }

func (e *Engine) setNumber(at, n uint32) { le.PutUint32(e.view(at, 4), n) }
