package meter

import (
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// The instructions that matter for metering. All others are copied (WebAssembly 2.0, section 5.4).
const (
	opUnreachable  = 0x00
	opBlock        = 0x02
	opLoop         = 0x03
	opIf           = 0x04
	opElse         = 0x05
	opTry          = 0x06
	opThrowRef     = 0x0a
	opEnd          = 0x0b
	opBr           = 0x0c
	opBrIf         = 0x0d
	opBrTable      = 0x0e
	opReturn       = 0x0f
	opCall         = 0x10
	opCallIndirect = 0x11
	opTryTable     = 0x1f
	opLocalGet     = 0x20
	opLocalSet     = 0x21
	opLocalTee     = 0x22
	opGlobalGet    = 0x23
	opGlobalSet    = 0x24
	opTableSet     = 0x26
	opMemorySize   = 0x3f
	opMemoryGrow   = 0x40
	opI32Const     = 0x41
	opI64Const     = 0x42
	opF32Const     = 0x43
	opF64Const     = 0x44
	opI64GeS       = 0x59
	opI64Add       = 0x7c
	opI64Sub       = 0x7d
	opI64ShrU      = 0x88
	opI32WrapI64   = 0xa7
	opRefNull      = 0xd0
	opRefFunc      = 0xd2
	opMisc         = 0xfc
	opVector       = 0xfd

	// Instructions with the prefix opMisc.
	miscMemoryInit = 8
	miscDataDrop   = 9
	miscMemoryCopy = 10
	miscMemoryFill = 11
	miscTableInit  = 12
	miscElemDrop   = 13
	miscTableCopy  = 14
	miscTableGrow  = 15
	miscTableSize  = 16
	miscTableFill  = 17

	blockEmpty = 0x40
	typeI64    = 0x7e
	typeI32    = 0x7f
	typeF32    = 0x7d
	typeF64    = 0x7c
	typeFunc   = 0x60
)

// instruction is an instruction in a function or a constant expression, without the details that
// don't matter here.
type instruction struct {
	at, end int    // offsets in the reader's bytes
	op      byte   // the first byte
	sub     uint32 // the instruction after opMisc or opVector
	second  uint32 // the second operand after opMisc: a table or memory 0
	index   uint32 // of a function, global, local or type; after opMisc, the first operand
	typed   bool   // the type of the block is index
}

// reader reads the parts of a module.
type reader struct{ wasmbin.Reader }

func readerAt(b []byte, at int) *reader { return &reader{wasmbin.Reader{Bytes: b, At: at}} }

func (r *reader) sized() *reader { return &reader{r.Sized()} }

// next reads one instruction into i. Returning a copy would take longer than reading it.
func (r *reader) next(i *instruction) error {
	*i = instruction{at: r.At}
	i.op = r.Byte()
	switch op := i.op; {
	case local(op) || op == opCall || op == opGlobalGet || op == opGlobalSet || op == opRefFunc:
		i.index = r.U32()
	case op == opBlock || op == opLoop || op == opIf:
		i.index, i.typed = r.blockType()
	case op == opBr || op == opBrIf, op == 0x25 || op == 0x26: // labels, tables
		r.U32()
	case op == opBrTable:
		for n := r.U32(); r.Err == nil; n-- {
			r.U32()
			if n == 0 {
				break
			}
		}
	case op == opCallIndirect:
		i.index = r.U32()
		r.U32()
	case op == 0x1c: // select with types
		r.types(r.U32())
	case accesses(op):
		r.memoryArgument()
	case op == opMemorySize || op == opMemoryGrow || op == opRefNull:
		r.Byte()
	case op == opI32Const:
		r.Signed(32)
	case op == opI64Const:
		r.Signed(64)
	case op == opF32Const:
		r.Take(4)
	case op == opF64Const:
		r.Take(8)
	case op == opMisc:
		i.sub = r.U32()
		i.index, i.second = r.miscArguments(i.sub)
	case op == opVector:
		i.sub = r.vector()
		r.vectorArguments(i.sub)
	case plain(op):
	case op >= opTry && op <= opThrowRef, op == opTryTable:
		return ErrExceptions
	default:
		return fmt.Errorf("instruction %#x is not part of WebAssembly 2.0", op)
	}
	i.end = r.At
	return r.Err
}

// plain reports whether an instruction has no operands.
func plain(op byte) bool {
	return op <= 0x01 || op == opElse || op == opEnd || op == opReturn || op == 0x1a || op == 0x1b ||
		op >= 0x45 && op <= 0xc4 || op == 0xd1
}

func local(op byte) bool { return op >= opLocalGet && op <= opLocalTee }

// accesses reports whether an instruction loads or stores a number.
func accesses(op byte) bool { return op >= 0x28 && op <= 0x3e }

func (r *reader) memoryArgument() {
	r.U32()
	r.Signed(32)
}

func (r *reader) miscArguments(sub uint32) (first, second uint32) {
	switch {
	case sub <= 7: // saturating conversions
	case sub == miscMemoryInit:
		return r.U32(), r.memory()
	case sub == miscMemoryCopy:
		return r.memory(), r.memory()
	case sub == miscMemoryFill:
		return r.memory(), 0
	case sub == miscTableInit, sub == miscTableCopy:
		return r.U32(), r.U32()
	case sub >= miscDataDrop && sub <= miscTableFill:
		return r.U32(), 0
	default:
		r.Fail(fmt.Errorf("instruction 0xfc %d is not part of WebAssembly 2.0", sub))
	}
	return 0, 0
}

// memory reads the index of a memory, which must be 0.
func (r *reader) memory() uint32 {
	if b := r.Byte(); b != 0 {
		r.Fail(fmt.Errorf("memory %d is not part of WebAssembly 2.0", b))
	}
	return 0
}

// blockType reads the type of a block: none, a value type, or the index of a function type. Like
// wazero, it accepts overlong encodings, and the long forms of funcref and externref.
func (r *reader) blockType() (index uint32, typed bool) {
	const nullable = 0x63
	at := r.At
	t := r.Signed(33)
	if t >= 0 {
		return uint32(t), true
	}
	is := func(code byte) bool { return t == int64(code)-0x80 }
	known := is(blockEmpty) || slices.ContainsFunc(valueTypeBytes, is)
	if is(nullable) {
		t = r.Signed(33)
		known = is(typeFuncref) || is(typeExternref)
	}
	if !known {
		r.Fail(fmt.Errorf("block type %#x is not part of WebAssembly 2.0", r.Bytes[at]))
	}
	return 0, false
}

// vector reads the number of a vector instruction. wazero reads only one byte of it. If that is
// 0x80 or more, wazero executes the second byte as an instruction, which is a nop in the canonical
// encoding. Any other encoding is an error here, as wazero would execute other instructions than
// this package has checked.
func (r *reader) vector() uint32 {
	sub := r.Byte()
	if sub >= 0x80 {
		if second := r.Byte(); second != 1 {
			r.Fail(fmt.Errorf("instruction 0xfd %#x %#x: %w", sub, second, errEncoding))
		}
	}
	return uint32(sub)
}

func (r *reader) vectorArguments(sub uint32) {
	switch {
	case sub <= 11, sub == 92, sub == 93: // loads and stores
		r.memoryArgument()
	case sub == 12, sub == 13: // constants and shuffles
		r.Take(16)
	case sub >= 21 && sub <= 34: // lanes
		r.Byte()
	case sub >= 84 && sub <= 91: // loads and stores of a lane
		r.memoryArgument()
		r.Byte()
	case sub <= 255:
	default:
		r.Fail(fmt.Errorf("instruction 0xfd %d is not part of WebAssembly 2.0", sub))
	}
}

// cost returns the cost of an instruction. One unit is about a simple instruction.
func (i *instruction) cost() int64 {
	switch op := i.op; {
	case op == 0x01 || op == opBlock || op == opLoop || op == opElse || op == opEnd || op == 0x1a,
		local(op), op == opI32Const, op == opI64Const, op == opF32Const, op == opF64Const:
		return 0 // they produce no machine code
	case op == opCall:
		return 4
	case op == opCallIndirect:
		return 8 + leafMost // a called leaf function doesn't charge
	case op >= 0x6d && op <= 0x70 || op >= 0x7f && op <= 0x82: // division of integers
		return 8
	case op == 0x91 || op == 0x9f || op == 0x95 || op == 0xa3: // roots and division of floats
		return 8
	case op == opMemoryGrow || op == opMisc && i.sub >= miscMemoryInit:
		return 64 // plus what they move
	}
	return 1
}
