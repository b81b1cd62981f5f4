package meter

// basicBlock describes straight code, to avoid a mistake of the register allocator in wazero
// 1.12.0.
//
// Some instructions become several machine instructions, which change a temporary value in place.
// If that value loses its register meanwhile, the changes are lost, and the result is wrong. The
// allocator takes such a register in two cases:
//   - It wants it for an argument of a call, a result, or a jump in the same basic block.
//   - The block is the last one on a path behind a loop. There, it never frees the registers of
//     values that were only needed earlier.
//
// So the rewriting ends the basic block between such an instruction and any call or jump.
type basicBlock struct{ hasTemporary, hasCall bool }

// endBasicBlock costs no fuel, and produces no machine code.
var endBasicBlock = []byte{opBlock, blockEmpty, opEnd}

// endsBefore follows an instruction, and reports whether it needs a new basic block.
func (b *basicBlock) endsBefore(i *instruction) (ends bool) {
	switch {
	case needsTemporary(i):
		ends, *b = b.hasCall, basicBlock{hasTemporary: true}
	case i.op == opCall || i.op == opCallIndirect:
		ends, *b = b.hasTemporary, basicBlock{hasCall: true}
	case i.op == opEnd || i.op == opElse || i.op == opBr || i.op == opReturn || i.op == opUnreachable:
		ends, *b = b.hasTemporary, basicBlock{}
	case i.op == opIf || i.op == opBrIf || i.op == opBrTable || i.op == opLoop: // only new blocks follow
		*b = basicBlock{}
	}
	return ends
}

// needsTemporary reports whether an instruction may be one of those. select is only affected for
// floats and vectors, but this package doesn't know the types of operands.
func needsTemporary(i *instruction) bool {
	const selectTyped, f32Copysign, f64Copysign, f32ConvertI64U, f64ConvertI64U = 0x1c, 0x98, 0xa6, 0xb5, 0xba
	switch i.op {
	case opVector, opSelect, selectTyped, f32Copysign, f64Copysign, f32ConvertI64U, f64ConvertI64U:
		return true
	}
	return false
}
