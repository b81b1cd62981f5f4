package quickjs

import (
	"slices"
	"sync"
)

// The engine imports this function. Its parameters are those of [Engine.Called], and its result is
// the address of a value.
const (
	HostModule   = "wasmatrix.js"
	HostFunction = "call"
	HostParams   = 6
)

// A release of the engine can't call functions of the host, except those of WASI. A new import
// would change the index of every function. So ours takes the place of path_rename, which only
// QuickJS's own module os uses, and scripts don't have that.
const replacedImport = "\x16wasi_snapshot_preview1\x0bpath_rename"

// The numbers with which the tracker of rejections, the compiler of regular expressions and the
// collector call the host.
const trackerMagic, compilerMagic, collectorMagic = -1, -2, -3

// Module returns the engine. The caller must not change it.
func Module() []byte { return adapted().module }

// adaptation is the engine with our changes.
type adaptation struct {
	module          []byte
	native, tracker int // C pointers
}

var adapted = sync.OnceValue(func() (a adaptation) {
	module, err := Used.read()
	if err != nil {
		panic(err) // it is embedded
	}
	m := newEditor(module)
	storeBoth := slices.Concat(storeValue(argumentsAt, local(1)), storeValue(argumentsAt+valueBytes, local(2)))
	withBoth := func(magic int, handled code) code {
		return slices.Concat(storeBoth, callHost(m, constant(magic), constant(2), constant(argumentsAt), handled))
	}
	// JSValue native(JSContext *, JSValue this, int argc, JSValue *argv, int magic)
	a.native = m.pointer(m.add(signature{[]byte{i32, i64, i32, i32, i32}, []byte{i64}},
		callHost(m, local(4), local(2), local(3), constant(0))))
	// void tracker(JSContext *, JSValue promise, JSValue reason, bool handled, void *)
	a.tracker = m.pointer(m.add(signature{params: []byte{i32, i64, i64, i32, i32}}, apply(opDrop, withBoth(trackerMagic, local(3)))))
	// JSValue js_compile_regexp(JSContext *, JSValue pattern, JSValue flags)
	compiler := exports[jsCompileRegExp]
	m.export(compiler, m.wrap(compiler, func(code, byte) []code { return []code{withBoth(compilerMagic, constant(0))} }))

	carryCallbacks(m)
	triggerCollections(m)
	retryAllocations(m)
	if Used == Older {
		mend(m)
		recordMatches(m)
	}
	a.module = m.module()
	return a
})

// callHost returns code whose value is the result of [Engine.Called].
func callHost(m *editor, magic, count, arguments, handled code) code {
	return access(opLoad64, 0, call(m.host, magic, count, arguments, handled, constant(0), constant(0)))
}
