package quickjs

// This file and core/corrections.ts correct the faults of [Older] that ordinary code meets.

// Offsets and constants of its structures.
const (
	flagsAt, classAt, propertiesAt    = 5, 6, 20   // JSObject
	bytecodeAt, elementsAt, countAt   = 32, 36, 40 // JSObject; a function's elements are its variables
	capturedAt                        = 50         // JSFunctionBytecode.closure_var_count
	detachedAt, linkAt, variableAt    = 5, 8, 16   // JSVarRef
	tagAt, fastArrayBit, classOfArray = 4, 8, 2
)

func mend(m *editor) {
	countBytes(m)
	keepHoles(m)
	keepCaptured(m)
}

// countBytes tells the engine the size of an allocation. It would count each one as 8 bytes.
func countBytes(m *editor) {
	chunk := apply(opAnd, field(plus(local(0), -headBytes), 0), constant(^flagBits))
	m.prepend("js__malloc_usable_size", when(local(0), apply(opReturn, plus(chunk, -headBytes))))

	// Once it knows that a string has room, the engine would append in place, even to the name of a
	// property. It doesn't while the string has another reference.
	m.wrap("JS_ConcatString2", func(original code, _ byte) []code {
		return []code{setField(this, 0, plus(field(this, 0), 1)), original, m.call("JS_FreeValue", local(0), local(1))}
	})
}

// this is the address of the value in the second parameter.
var this = apply(opWrap, local(1))

var isFastArray = apply(opAnd, access(opLoad8, flagsAt, this), constant(fastArrayBit))

// keepHoles makes push take the slow way if an array ends with holes. The fast way would turn
// uninitialized memory into elements.
func keepHoles(m *editor) {
	length := field(field(this, propertiesAt), 0)
	m.prepend("js_array_push", whenAll([]code{
		apply(opAbove64, local(1), value(1<<64+tagObject<<32)),
		equals(access(opLoad16, classAt, this), classOfArray),
		isFastArray,
		not(apply(opEqual, length, field(this, countAt))),
		m.call("convert_fast_array_to_array", local(0), this), // it returns 0 unless it throws
	}, apply(opReturn, value(exception))))
}

// keepCaptured shows the collector the variables that a closure shares with a waiting function. It
// would free their objects if nothing but the closure leads to them.
//
// While the collector looks for what is alive, these objects get another reference. They lose it
// before anything is freed. Meanwhile, their variables are in a list that begins at [keptAt]. It
// uses a link that only detached variables need.
func keepCaptured(m *editor) {
	const runtime, list, count, variable = 0, 1, 2, 3
	objectOf := func(variable code) code { return field(field(variable, variableAt), 0) }
	references := func(variable code) code { return field(objectOf(variable), 0) }
	v := local(variable)
	isObject := equals(field(field(v, variableAt), tagAt), tagObject)
	keep := m.add(signature{params: []byte{i32, i32, i32}}, when(local(list), while(local(count),
		setLocal(variable, field(local(list), 0)),
		setLocal(list, plus(local(list), 4)), setLocal(count, plus(local(count), -1)),
		whenAll([]code{v, not(access(opLoad8, detachedAt, v)), isObject, not(references(v))},
			m.call("gc_scan_incref_child", local(runtime), objectOf(v)),
			setField(v, linkAt, load(keptAt)), store(keptAt, v)),
	)))

	// void mark(JSRuntime *, JSValue this, JS_MarkFunc *)
	scanning, bytecode := equals(local(2), m.pointer(m.index("gc_scan_incref_child"))), field(this, bytecodeAt)
	m.prepend("js_bytecode_function_mark", whenAll([]code{scanning, bytecode},
		call(keep, local(runtime), field(this, elementsAt), access(opLoad16, capturedAt, bytecode))))
	m.prepend("js_mapped_arguments_mark", whenAll([]code{scanning, isFastArray},
		call(keep, local(runtime), field(this, elementsAt), field(this, countAt))))

	first := load(keptAt)
	release := while(first, setField(objectOf(first), 0, plus(references(first), -1)), store(keptAt, field(first, linkAt)))
	m.prepend("gc_scan_incref_child2", release) // the next phase, unless there is no garbage
	m.wrap("JS_RunGC", func(original code, _ byte) []code { return []code{original, release} })
}
