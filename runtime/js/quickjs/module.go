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
	opEnd, opCall, opDrop, opLocal = 0x0b, 0x10, 0x1a, 0x20
	opLoad64, opStore64, opConst   = 0x29, 0x37, 0x41
	i32, i64, funcType, funcRef    = 0x7f, 0x7e, 0x60, 0x70
)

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

var (
	compilerSignature = []byte{funcType, 3, i32, i64, i64, 1, i64}
	atArguments       = append([]byte{opConst}, number(argumentsAt)...)
	compilerCode      = slices.Concat(
		[]byte{0}, atArguments, []byte{opLocal, 1, opStore64, 3, 0}, atArguments, []byte{opLocal, 2, opStore64, 3, valueBytes},
		[]byte{opConst, 0x7e, opConst, 2}, atArguments,
		[]byte{opConst, 0, opConst, 0, opConst, 0, opCall, importIndex, opLoad64, 3, 0, opEnd},
	)
)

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
			firstType, body = count, extend(body, added[0].signature, added[1].signature, compilerSignature)
		case secImport:
			body = bytes.Replace(body, []byte(replacedImport), append(sized([]byte(HostModule)), sized([]byte(HostFunction))...), 1)
		case secFunction:
			firstFunction, body = imports+count, extend(body, number(firstType), number(firstType+1), number(firstType+2))
		case secTable:
			entries := number(tableEntries + uint32(len(added)))
			body = slices.Concat([]byte{1, funcRef, 1}, entries, entries)
		case secExport:
			body = extend(body, slices.Concat(sized([]byte(exports[jsCompileRegExp])), []byte{0}, number(firstFunction+2)))
		case secElement:
			at := slices.Concat([]byte{0, opConst}, number(tableEntries), []byte{opEnd})
			body = extend(body, slices.Concat(at, []byte{2}, number(firstFunction), number(firstFunction+1)))
		case secCode:
			changed, compiler := replaceCode(body, compilerIndex-imports, sized(compilerCode))
			body = extend(changed, sized(added[0].code), sized(added[1].code), compiler)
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
