package patch_test

import "encoding/binary"

// valueType is a type of WebAssembly, as the binary format encodes it.
type valueType = byte

const (
	i32     valueType = 0x7f
	i64     valueType = 0x7e
	f32     valueType = 0x7d
	f64     valueType = 0x7c
	v128    valueType = 0x7b
	funcref valueType = 0x70
	void    valueType = 0x40
)

// The instructions that the generator names (WebAssembly 2.0, section 5.4).
const (
	opBlock, opLoop, opIf, opElse, opEnd                         = 0x02, 0x03, 0x04, 0x05, 0x0b
	opBr, opBrIf, opBrTable                                      = 0x0c, 0x0d, 0x0e
	opCall, opCallIndirect                                       = 0x10, 0x11
	opDrop, opSelect, opSelectTyped                              = 0x1a, 0x1b, 0x1c
	opLocalGet, opLocalSet, opLocalTee                           = 0x20, 0x21, 0x22
	opGlobalGet, opGlobalSet                                     = 0x23, 0x24
	opTableGet, opTableSet                                       = 0x25, 0x26
	opMemorySize, opMemoryGrow                                   = 0x3f, 0x40
	opI32Const, opI64Const                                       = 0x41, 0x42
	opF32Const, opF64Const, opF32Eq, opF64Eq                     = 0x43, 0x44, 0x5b, 0x61
	opI32Add, opI32Sub, opI32And                                 = 0x6a, 0x6b, 0x71
	opI32Or, opI64Or                                             = 0x72, 0x84
	opI32Shl, opI32WrapI64, opI32TruncF64S                       = 0x74, 0xa7, 0xaa
	opUnreachable, opI32Eqz, opI64Eqz, opI64Add, opI64ExtendI32U = 0x00, 0x45, 0x50, 0x7c, 0xad
	opI32TruncF64U, opI32ReinterpretF32                          = 0xab, 0xbc
	opRefNull, opRefIsNull, opRefFunc                            = 0xd0, 0xd1, 0xd2
	opMisc, opVector                                             = 0xfc, 0xfd
	miscMemoryInit, miscDataDrop                                 = 8, 9
	miscMemoryCopy, miscMemoryFill                               = 10, 11
	miscTableInit, miscElemDrop, miscTableCopy                   = 12, 13, 14
	miscTableGrow, miscTableSize                                 = 15, 16
	miscTableFill                                                = 17
	vectorConst, vectorShuffle                                   = 12, 13
	vectorF32Eq, vectorF64Eq, vectorAnd                          = 65, 71, 78
)

// operator describes an instruction that computes, loads or stores.
type operator struct {
	code     []byte
	operands []valueType // without the address
	result   valueType
	bytes    uint32    // how much memory it accesses
	lanes    int       // if not 0, the number of a lane follows
	nan      valueType // the type of the NaNs that it may produce, whose bits are unspecified
}

// computations and accesses have all such instructions of WebAssembly 2.0, by their result.
var computations, accesses = allOperators()

func allOperators() (computing, accessing map[valueType][]operator) {
	computing, accessing = map[valueType][]operator{}, map[valueType][]operator{}
	for _, o := range append(scalarOperators(), vectorOperators()...) {
		if o.bytes > 0 {
			accessing[o.result] = append(accessing[o.result], o)
		} else {
			computing[o.result] = append(computing[o.result], o)
		}
	}
	return computing, accessing
}

func scalarOperators() (all []operator) {
	add := func(first, last byte, result valueType, operands ...valueType) {
		for op := first; op <= last; op++ {
			o := operator{code: []byte{op}, operands: operands, result: result}
			if result == f32 || result == f64 {
				o.nan = result
			}
			all = append(all, o)
		}
	}
	add(0x45, 0x45, i32, i32) // comparisons
	add(0x46, 0x4f, i32, i32, i32)
	add(0x50, 0x50, i32, i64)
	add(0x51, 0x5a, i32, i64, i64)
	add(0x5b, 0x60, i32, f32, f32)
	add(0x61, 0x66, i32, f64, f64)
	add(0x67, 0x69, i32, i32) // arithmetic
	add(0x6a, 0x78, i32, i32, i32)
	add(0x79, 0x7b, i64, i64)
	add(0x7c, 0x8a, i64, i64, i64)
	add(0x8b, 0x91, f32, f32)
	add(0x92, 0x98, f32, f32, f32)
	add(0x99, 0x9f, f64, f64)
	add(0xa0, 0xa6, f64, f64, f64)
	for n, conversion := range [][2]valueType{
		{i32, i64}, {i32, f32}, {i32, f32}, {i32, f64}, {i32, f64},
		{i64, i32}, {i64, i32}, {i64, f32}, {i64, f32}, {i64, f64}, {i64, f64},
		{f32, i32}, {f32, i32}, {f32, i64}, {f32, i64}, {f32, f64},
		{f64, i32}, {f64, i32}, {f64, i64}, {f64, i64}, {f64, f32},
		{i32, f32}, {i64, f64}, {f32, i32}, {f64, i64},
		{i32, i32}, {i32, i32}, {i64, i64}, {i64, i64}, {i64, i64},
	} {
		add(opI32WrapI64+byte(n), opI32WrapI64+byte(n), conversion[0], conversion[1])
	}
	add(opRefIsNull, opRefIsNull, i32, funcref)
	for n := range byte(8) { // saturating conversions
		all = append(all, operator{code: []byte{opMisc, n}, operands: []valueType{f32 - n/2%2}, result: i32 - n/4})
	}
	for n, load := range [][2]byte{
		{i32, 4}, {i64, 8}, {f32, 4}, {f64, 8}, {i32, 1}, {i32, 1}, {i32, 2}, {i32, 2},
		{i64, 1}, {i64, 1}, {i64, 2}, {i64, 2}, {i64, 4}, {i64, 4},
	} {
		all = append(all, operator{code: []byte{0x28 + byte(n)}, result: load[0], bytes: uint32(load[1])})
	}
	for n, store := range [][2]byte{{i32, 4}, {i64, 8}, {f32, 4}, {f64, 8}, {i32, 1}, {i32, 2}, {i64, 1}, {i64, 2}, {i64, 4}} {
		all = append(all, operator{code: []byte{0x36 + byte(n)}, operands: store[:1], result: void, bytes: uint32(store[1])})
	}
	return all
}

func vectorOperators() (all []operator) {
	add := func(o operator, numbers ...int) {
		for _, n := range numbers {
			o.code = binary.AppendUvarint([]byte{opVector}, uint64(n))
			all = append(all, o)
		}
	}
	one, two := []valueType{v128}, []valueType{v128, v128}
	add(operator{result: v128, bytes: 16}, 0)
	add(operator{result: v128, bytes: 8}, 1, 2, 3, 4, 5, 6, 93)
	add(operator{result: v128, bytes: 4}, 92)
	add(operator{operands: one, result: void, bytes: 16}, 11)
	for n := range 4 {
		add(operator{result: v128, bytes: 1 << n}, 7+n)
		add(operator{operands: one, result: v128, bytes: 1 << n, lanes: 16 >> n}, 84+n)
		add(operator{operands: one, result: void, bytes: 1 << n, lanes: 16 >> n}, 88+n)
	}
	for n, shape := range []struct {
		lane           valueType
		lanes, replace int
		extract        []int
	}{
		{i32, 16, 23, []int{21, 22}}, {i32, 8, 26, []int{24, 25}}, {i32, 4, 28, []int{27}},
		{i64, 2, 30, []int{29}}, {f32, 4, 32, []int{31}}, {f64, 2, 34, []int{33}},
	} {
		add(operator{operands: []valueType{shape.lane}, result: v128}, 15+n)
		add(operator{operands: one, result: shape.lane, lanes: shape.lanes}, shape.extract...)
		add(operator{operands: []valueType{v128, shape.lane}, result: v128, lanes: shape.lanes}, shape.replace)
	}
	for comparison := 35; comparison <= 76; comparison++ {
		add(operator{operands: two, result: v128}, comparison)
	}
	add(operator{operands: []valueType{v128, v128, v128}, result: v128}, 82)
	add(operator{operands: one, result: i32}, 83, 99, 100, 131, 132, 163, 164, 195, 196)
	add(operator{operands: []valueType{v128, i32}, result: v128}, 107, 108, 109, 139, 140, 141, 171, 172, 173, 203, 204, 205)
	add(operator{operands: one, result: v128}, 77, 96, 97, 98, 124, 125, 126, 127, 128, 129, 135, 136, 137, 138, 160, 161,
		167, 168, 169, 170, 192, 193, 199, 200, 201, 202, 248, 249, 250, 251, 252, 253, 254, 255)
	add(operator{operands: two, result: v128}, vectorShuffle, 14, 78, 79, 80, 81, 101, 102, 110, 111, 112, 113, 114, 115, 118,
		119, 120, 121, 123, 130, 133, 134, 142, 143, 144, 145, 146, 147, 149, 150, 151, 152, 153, 155, 156, 157, 158, 159, 174,
		177, 181, 182, 183, 184, 185, 186, 188, 189, 190, 191, 206, 209, 213, 214, 215, 216, 217, 218, 219, 220, 221, 222, 223)
	add(operator{operands: one, result: v128, nan: f32}, 94, 103, 104, 105, 106, 224, 225, 227)
	add(operator{operands: two, result: v128, nan: f32}, 228, 229, 230, 231, 232, 233, 234, 235)
	add(operator{operands: one, result: v128, nan: f64}, 95, 116, 117, 122, 148, 236, 237, 239)
	add(operator{operands: two, result: v128, nan: f64}, 240, 241, 242, 243, 244, 245, 246, 247)
	return all
}
