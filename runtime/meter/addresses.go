package meter

// wazero 1.12.0 checks the 32 bits of an address or of an index into a table. On amd64, it may then
// use all 64 bits of the register, so a value with an upper half leads out of the sandbox. This
// file removes the three sources of such values. FuzzSandbox in package patch looks for others.

// MaxMemory is the size in bytes that the host must not let a memory exceed: one page less than
// 4 GiB. i32.load8_s and i32.load16_s fill the upper half with the sign, and their negative results
// are addresses in that last page. wazero also takes a memory of 4 GiB for an empty one.
const MaxMemory = 1<<32 - 1<<16

// mayHaveUpperHalf reports whether an instruction pushes an i32 that needs clearUpperHalf. code is
// what the instruction was read from.
func (m *module) mayHaveUpperHalf(i *instruction, code []byte) bool {
	switch i.op {
	case opI32Const: // wazero extends a constant address with its sign
		negative := int32(readerAt(code, i.at+1).Signed(33)) < 0
		return negative && i.end < len(code) && !computesWithI32(code[i.end])
	case opCall: // the host's functions have one result, of which the guest gets all 64 bits
		return i.index < m.importedFuncs && m.returnsI32[m.types[i.index]]
	case opCallIndirect:
		return m.returnsI32[i.index]
	}
	return false
}

// computesWithI32 reports whether an instruction compares values of the type i32, or computes with
// them. Its last operand then doesn't become an address.
func computesWithI32(op byte) bool { return op >= 0x45 && op <= 0x4f || op >= 0x67 && op <= 0x78 }

// clearUpperHalf adds 0, which costs no fuel. wazero compiles that to an addition of 32 bits.
var clearUpperHalf = []byte{opI32Const, 0, i32Add}
