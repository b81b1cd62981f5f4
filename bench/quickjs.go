package main

import (
	"encoding/binary"
	"slices"

	quickjswasi "github.com/aperturerobotics/go-quickjs-wasi-reactor"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// quickJSCommand returns the engine of scripts as a command that evaluates its standard input, so
// that wasmtime can run it, too. The code of its export qjs_destroy is replaced by that of _start.
func quickJSCommand() []byte {
	const secExport, secCode, importedFunctions = 7, 10, 21
	module, exports := quickjswasi.QuickJSWASM, map[string]uint32{}
	out := slices.Clone(module[:wasmbin.HeaderSize])
	for r := (wasmbin.Reader{Bytes: module, At: wasmbin.HeaderSize}); r.More(); {
		id, section := r.Byte(), r.Sized()
		body := section.Bytes
		switch id {
		case secExport:
			for range section.U32() {
				name, _ := section.Sized(), section.Byte()
				exports[string(name.Bytes)] = section.U32()
			}
			body = wasmbin.AppendU32([]byte("\x02\x06memory\x02\x00\x06_start\x00"), exports["qjs_destroy"])
		case secCode:
			count := section.U32()
			body = wasmbin.AppendU32(nil, count)
			for n := range count {
				code := section.Sized().Bytes
				if importedFunctions+n == exports["qjs_destroy"] {
					code = startQuickJS(exports, "qjs", "--std", "-e", "std.evalScript(std.in.readAsString())")
				}
				body = wasmbin.AppendSized(body, code)
			}
		}
		out = wasmbin.AppendSection(out, id, body)
	}
	return out
}

// startQuickJS returns code that runs the engine with arguments. It stores them in the first bytes
// of the memory, which the engine doesn't use.
func startQuickJS(exports map[string]uint32, args ...string) []byte {
	const opEnd, opCall, opDrop, opStore8, opConst, argvAt = 0x0b, 0x10, 0x1a, 0x3a, 0x41, 16
	argv := make([]byte, 4*len(args)+4)
	for n, arg := range args {
		binary.LittleEndian.PutUint32(argv[4*n:], uint32(argvAt+len(argv)))
		argv = slices.Concat(argv, []byte(arg), []byte{0})
	}
	code := wasmbin.AppendU32([]byte{0, opCall}, exports["_initialize"])
	for at, value := range argv {
		code = wasmbin.AppendS64(append(code, opConst, argvAt, opConst), int64(value))
		code = wasmbin.AppendU32(append(code, opStore8, 0), uint32(at))
	}
	code = wasmbin.AppendU32(append(code, opConst, byte(len(args)), opConst, argvAt, opCall), exports["qjs_init_argv"])
	return append(code, opDrop, opEnd)
}
