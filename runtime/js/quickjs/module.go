package quickjs

import (
	"bytes"
	"slices"
	"sync"

	quickjswasi "github.com/aperturerobotics/go-quickjs-wasi-reactor"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// The engine imports this function. Its parameters are those of [Engine.Called], and its result is
// the address of a value.
const (
	HostModule   = "wasmatrix.js"
	HostFunction = "call"
	HostParams   = 6
)

// The release can't call functions of the host, except those of WASI. A new import would change the
// index of every function. So ours takes the place of path_rename, which only QuickJS's own module
// os uses, and scripts don't have that.
const (
	replacedImport = "\x16wasi_snapshot_preview1\x0bpath_rename"
	importIndex    = 17
	imports        = 21
	tableEntries   = 580
)

// The C pointers of the functions that we add.
const (
	nativePointer = tableEntries + iota
	trackerPointer
)

// The instructions and types of these functions.
const (
	opEnd, opCall, opDrop, opLocal     = 0x0b, 0x10, 0x1a, 0x20
	opLoad64, opStore64, opConst       = 0x29, 0x37, 0x41
	opIf, opElse, opReturn, opSetLocal = 0x04, 0x05, 0x0f, 0x21
	opConst64, opIsZero64, opEqual64   = 0x42, 0x50, 0x51
	opAdd, opOr, noResult              = 0x6a, 0x72, 0x40
	i32, i64, funcType, funcRef        = 0x7f, 0x7e, 0x60, 0x70
)

// These access a value at an address.
var load, store = []byte{opLoad64, 3, 0}, []byte{opStore64, 3, 0}

func constant(n int) []byte       { return wasmbin.AppendS64([]byte{opConst}, int64(n)) }
func value(v Value) []byte        { return wasmbin.AppendS64([]byte{opConst64}, int64(v)) }
func call(function uint32) []byte { return wasmbin.AppendU32([]byte{opCall}, function) }

var added = []struct{ signature, code []byte }{
	{ // JSValue native(JSContext *, JSValue this, int argc, JSValue *argv, int magic)
		[]byte{funcType, 5, i32, i64, i32, i32, i32, 1, i64},
		[]byte{0, opLocal, 4, opLocal, 2, opLocal, 3, opConst, 0, opConst, 0, opConst, 0, opCall, importIndex, opLoad64, 3, 0, opEnd},
	},
	{ // void tracker(JSContext *, JSValue promise, JSValue reason, bool handled, JSValue *argv)
		[]byte{funcType, 5, i32, i64, i64, i32, i32, 0},
		[]byte{
			0, opLocal, 4, opLocal, 1, opStore64, 3, 0, opLocal, 4, opLocal, 2, opStore64, 3, valueBytes,
			opConst, 0x7f, opConst, 2, opLocal, 4, opLocal, 3, opConst, 0, opConst, 0, opCall, importIndex, opDrop, opEnd,
		},
	},
}

// The numbers with which the tracker and the compiler of regular expressions call the host.
const trackerMagic, compilerMagic = -1, -2

// The engine compiles all regular expressions with this function:
//
//	JSValue js_compile_regexp(JSContext *, JSValue pattern, JSValue flags)
//
// Its body moves to a new export, and one that calls [Engine.compileRegExp] takes its place.
const compilerIndex = 350

func compilerCode(uint32) []byte {
	at := constant(argumentsAt)
	return slices.Concat(
		[]byte{0}, at, []byte{opLocal, 1}, store, at, []byte{opLocal, 2, opStore64, 3, valueBytes},
		constant(compilerMagic), constant(2), at, constant(0), constant(0), constant(0), call(importIndex), load, []byte{opEnd},
	)
}

// replaced are the functions that get new code. Their own code becomes a function behind the added
// ones.
var replaced = []struct {
	index     int
	signature []byte
	code      func(original uint32) []byte
}{
	{compilerIndex, []byte{funcType, 3, i32, i64, i64, 1, i64}, compilerCode},
	{thenIndex, []byte{funcType, 4, i32, i64, i32, i32, 1, i32}, carrying(2, 0, 2)},
	{enqueueIndex, []byte{funcType, 4, i32, i32, i32, i32, 1, i32}, carrying(3, 2, 3)},
}

// The ids of sections.
const secCustom, secType, secImport, secFunction, secTable, secExport, secElement, secCode = 0, 1, 2, 3, 4, 7, 9, 10

// Module returns the engine. The caller must not change it.
var Module = sync.OnceValue(func() []byte {
	out := slices.Clone(quickjswasi.QuickJSWASM[:wasmbin.HeaderSize])
	var firstType, firstFunction uint32
	for r := (wasmbin.Reader{Bytes: quickjswasi.QuickJSWASM, At: wasmbin.HeaderSize}); r.More(); {
		id, section := r.Byte(), r.Sized()
		body, count := section.Bytes, section.U32()
		switch id {
		case secCustom:
			if !bytes.HasPrefix(body, sized([]byte("name"))) {
				continue
			}
		case secType:
			firstType, body = count, extend(body, added[0].signature, added[1].signature)
			for _, f := range replaced {
				body = extend(body, f.signature)
			}
		case secImport:
			body = bytes.Replace(body, []byte(replacedImport), append(sized([]byte(HostModule)), sized([]byte(HostFunction))...), 1)
		case secFunction:
			firstFunction = imports + count
			for n := range uint32(len(added) + len(replaced)) {
				body = extend(body, number(firstType+n))
			}
		case secTable:
			entries := number(tableEntries + uint32(len(added)))
			body = slices.Concat([]byte{1, funcRef, 1}, entries, entries)
		case secExport:
			body = extend(body, slices.Concat(sized([]byte(exports[jsCompileRegExp])), []byte{0}, number(firstFunction+2)))
		case secElement:
			at := slices.Concat([]byte{0, opConst}, number(tableEntries), []byte{opEnd})
			body = extend(body, slices.Concat(at, []byte{2}, number(firstFunction), number(firstFunction+1)))
		case secCode:
			body = extend(body, sized(added[0].code), sized(added[1].code))
			for n, f := range replaced {
				changed, former := replaceCode(body, f.index-imports, sized(f.code(firstFunction+uint32(len(added)+n))))
				body = extend(changed, former)
			}
		}
		out = wasmbin.AppendSection(out, id, body)
	}
	return out
})

// extend adds items to a section.
func extend(section []byte, items ...[]byte) []byte {
	r := wasmbin.Reader{Bytes: section}
	return slices.Concat(number(r.U32()+uint32(len(items))), r.Rest(), slices.Concat(items...))
}

// replaceCode replaces an item of the code section. It returns the section and the former item.
func replaceCode(section []byte, index int, item []byte) (changed, former []byte) {
	r, start := wasmbin.Reader{Bytes: section}, 0
	for r.U32(); index >= 0; index-- {
		start = r.At
		r.Sized()
	}
	return slices.Concat(section[:start], item, r.Rest()), section[start:r.At]
}

func number(n uint32) []byte { return wasmbin.AppendU32(nil, n) }

func sized(b []byte) []byte { return wasmbin.AppendSized(nil, b) }
