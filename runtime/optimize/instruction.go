package optimize

// Instruction is an instruction, with the operands that the passes look at.
type Instruction struct {
	// Op is its first byte.
	Op byte
	// Void is true for a block, loop or if without parameters and results.
	Void bool
	// Added is true if it replaces no instruction of the original. Guests don't pay fuel for it.
	Added bool
	// Index is a local, a label, or for br_table an index into [Function.Tables]. After the prefix
	// 0xfc, it is the number of the instruction.
	Index uint32
	// Value is the lower half of a constant integer, or the offset of a load or store. New constants
	// of other types than i32 are zero.
	Value uint32
	// From and To locate it in the original. Both are 0 if a pass has created or changed it.
	From, To uint32
}

// The instructions that the passes know by name (WebAssembly 2.0, section 5.4).
const (
	opUnreachable  = 0x00
	opNop          = 0x01
	opBlock        = 0x02
	opLoop         = 0x03
	opIf           = 0x04
	opElse         = 0x05
	opEnd          = 0x0b
	opBr           = 0x0c
	opBrIf         = 0x0d
	opBrTable      = 0x0e
	opReturn       = 0x0f
	opCallIndirect = 0x11
	opDrop         = 0x1a
	opSelect       = 0x1b
	opLocalGet     = 0x20
	opLocalSet     = 0x21
	opLocalTee     = 0x22
	opGlobalGet    = 0x23
	opGlobalSet    = 0x24
	opFirstLoad    = 0x28
	opI32Load8U    = 0x2d
	opFirstStore   = 0x36
	opLastStore    = 0x3e
	opI32Const     = 0x41
	opI64Const     = 0x42
	opF32Const     = 0x43
	opF64Const     = 0x44
	opI32Eqz       = 0x45
	opI32Eq        = 0x46
	opI64Eqz       = 0x50
	opI32Sub       = 0x6b
	opI32And       = 0x71
	opI64And       = 0x83
	opI32WrapI64   = 0xa7
	opI64ExtendI32 = 0xad // unsigned
	opMisc         = 0xfc

	miscMemoryCopy = 10
	miscMemoryFill = 11

	typeI32 = 0x7f
	typeI64 = 0x7e
	typeF32 = 0x7d
	typeF64 = 0x7c
)

// opens reports whether the instruction begins a block.
func (i Instruction) opens() bool { return i.Op == opBlock || i.Op == opLoop || i.Op == opIf }

// leaves reports whether the instruction after this one is never run next.
func (i Instruction) leaves() bool {
	return i.Op == opBr || i.Op == opBrTable || i.Op == opReturn || i.Op == opUnreachable
}

// writes reports whether the instruction changes the local Index.
func (i Instruction) writes() bool { return i.Op == opLocalSet || i.Op == opLocalTee }

// added returns a new instruction without operands, or one with a local or label.
func added(op byte, index uint32) Instruction {
	return Instruction{Op: op, Index: index, Void: op == opBlock || op == opLoop, Added: true}
}

// constant returns a new i32.const.
func constant(value uint32) Instruction {
	return Instruction{Op: opI32Const, Value: value, Added: true}
}

// effect returns how many values an instruction pops, and whether it pushes one. straight is false
// if it may branch, call, change the size of the memory, or trap for another cause than an access.
func effect(op byte) (pops int, pushes, straight bool) {
	switch {
	case op == opNop:
		return 0, false, true
	case op == opDrop, op == opLocalSet, op == opGlobalSet:
		return 1, false, true
	case op == opSelect:
		return 3, true, true
	case op == opLocalGet, op == opGlobalGet, op >= opI32Const && op <= opF64Const:
		return 0, true, true
	case op >= opFirstStore && op <= opLastStore:
		return 2, false, true
	case op >= 0x6d && op <= 0x70, op >= 0x7f && op <= 0x82: // divisions and remainders of integers
		return 0, false, false
	case op >= 0xa8 && op <= 0xab, op >= 0xae && op <= 0xb1: // truncations of floats
		return 0, false, false
	case op == opLocalTee, op >= opFirstLoad && op < opFirstStore, op == opI32Eqz, op == opI64Eqz,
		op >= 0x67 && op <= 0x69, op >= 0x79 && op <= 0x7b, // counting bits
		op >= 0x8b && op <= 0x91, op >= 0x99 && op <= 0x9f, // functions of one float
		op >= opI32WrapI64 && op <= 0xc4: // conversions
		return 1, true, true
	case op > opI32Eqz && op < opI32WrapI64:
		return 2, true, true
	}
	return 0, false, false
}
