package quickjs

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// code holds instructions of WebAssembly. The functions below compose it from operands, which are
// code, too. Numbers and addresses have 32 bits, and values have 64.
type code = []byte

const (
	opLoop, opIf, opEnd                 = 0x03, 0x04, 0x0b
	opBranch, opReturn, opCall, opDrop  = 0x0c, 0x0f, 0x10, 0x1a
	opLocal, opSetLocal                 = 0x20, 0x21
	opLoad, opLoad64, opLoad8, opLoad16 = 0x28, 0x29, 0x2d, 0x2f
	opStore, opStore64                  = 0x36, 0x37
	opConst, opConst64                  = 0x41, 0x42
	opIsZero, opEqual, opAbove          = 0x45, 0x46, 0x4b
	opEqual64, opAbove64                = 0x51, 0x56
	opAdd, opMultiply, opAnd, opOr      = 0x6a, 0x6c, 0x71, 0x72
	opWrap                              = 0xa7

	i32, i64, funcType, funcRef, noResult = 0x7f, 0x7e, 0x60, 0x70, 0x40
)

func apply(op byte, operands ...code) code { return append(slices.Concat(operands...), op) }

func constant(n int) code          { return wasmbin.AppendS64(code{opConst}, int64(n)) }
func value(v Value) code           { return wasmbin.AppendS64(code{opConst64}, int64(v)) }
func local(n byte) code            { return code{opLocal, n} }
func setLocal(n byte, x code) code { return append(apply(opSetLocal, x), n) }
func plus(x code, n int) code      { return apply(opAdd, x, constant(n)) }
func equals(x code, n int) code    { return apply(opEqual, x, constant(n)) }
func not(x code) code              { return apply(opIsZero, x) }

func call(function uint32, args ...code) code {
	return wasmbin.AppendU32(apply(opCall, args...), function)
}

// access loads or stores at an offset from the first operand.
func access(op byte, offset int, operands ...code) code {
	return wasmbin.AppendU32(append(apply(op, operands...), 0), uint32(offset))
}

func field(of code, offset int) code            { return access(opLoad, offset, of) }
func setField(of code, offset int, x code) code { return access(opStore, offset, of, x) }

// These use the host's addresses, such as [runtimeAt].
func load(at int) code               { return field(constant(at), 0) }
func store(at int, x code) code      { return setField(constant(at), 0, x) }
func loadValue(at int) code          { return access(opLoad64, 0, constant(at)) }
func storeValue(at int, v code) code { return access(opStore64, 0, constant(at), v) }

func when(condition code, body ...code) code {
	return slices.Concat(condition, code{opIf, noResult}, apply(opEnd, body...))
}

// whenAll evaluates a condition only if those before it are true.
func whenAll(conditions []code, body ...code) code {
	all := slices.Concat(body...)
	for _, condition := range slices.Backward(conditions) {
		all = when(condition, all)
	}
	return all
}

func while(condition code, body ...code) code {
	return apply(opEnd, code{opLoop, noResult}, when(condition, slices.Concat(body...), code{opBranch, 1}))
}
