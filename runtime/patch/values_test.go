package patch_test

import (
	"encoding/binary"
	"math"
	"slices"
)

// This file generates code that pushes values.

func (b *body) values(types []valueType, depth int) {
	for _, t := range types {
		b.value(t, depth)
	}
}

// value pushes any value of a type.
func (b *body) value(t valueType, depth int) {
	n := b.random.IntN(24)
	if depth <= 0 {
		n %= 7 + max(depth, -2)
	}
	switch {
	case n < 2:
		b.code = b.appendConstant(b.code, t)
	case n < 5:
		b.op(opLocalGet, pick(b.program, b.variables[t]...))
	case t == funcref && n < 19:
		b.element(depth - 1)
		b.op(opTableGet, b.random.Uint32N(2))
	case n < 9:
		b.operate(pick(b.program, accesses[t]...), depth-1)
	case n < 18:
		b.operate(pick(b.program, computations[t]...), depth-1)
	case n < 19:
		b.op(opGlobalGet, uint32(slices.Index(numbers, t)))
	case n < 20:
		b.values([]valueType{t, t}, depth-1)
		b.condition(depth - 2)
		b.op(opSelectTyped, 1, uint32(t))
	case n < 21:
		b.op(opBlock, uint32(t))
		b.value(t, depth-1)
		b.condition(depth - 2)
		b.code = append(b.code, opBrIf, 0, opDrop)
		b.value(t, depth-1)
		b.op(opEnd)
	case n < 22 && t == i32:
		b.value(i32, depth-1)
		b.element(depth - 1)
		b.op(opCallIndirect, ownIdentity, 0)
	case n < 23 && t == i32:
		b.code = append(b.code, pick(b.program, []byte{opMemorySize, 0}, []byte{opMisc, miscTableSize, 0})...)
	default:
		b.value(t, depth-1)
		b.statement(depth - 1)
	}
}

// operate appends an instruction with its operands.
func (b *body) operate(o operator, depth int) {
	var immediates []byte
	if o.bytes > 0 {
		immediates = binary.AppendUvarint([]byte{0}, uint64(b.address(o.bytes, depth)))
	}
	if o.lanes > 0 {
		immediates = append(immediates, byte(b.random.IntN(o.lanes)))
	}
	for slices.Equal(o.code, []byte{opVector, vectorShuffle}) && len(immediates) < 16 {
		immediates = append(immediates, byte(b.random.IntN(32)))
	}
	b.values(o.operands, depth)
	if !b.risks(2) {
		b.avoidTrap(o)
	}
	b.code = append(append(b.code, o.code...), immediates...)
	if o.nan != 0 {
		b.replaceNaN(o)
	}
}

// avoidTrap changes the last operand of a division, or of a conversion to an integer.
func (b *body) avoidTrap(o operator) {
	switch op := o.code[0]; {
	case op >= 0x6d && op <= 0x70:
		b.code = append(b.code, opI32Const, 1, opI32Or)
	case op >= 0x7f && op <= 0x82:
		b.code = append(b.code, opI64Const, 1, opI64Or)
	case op >= 0xa8 && op <= 0xb1 && o.operands[0] == f32:
		b.op(opDrop)
		b.number(f32, uint64(math.Float32bits(b.random.Float32()*1e9)))
	case op >= 0xa8 && op <= 0xb1 && o.operands[0] == f64:
		b.op(opDrop)
		b.number(f64, math.Float64bits(b.random.Float64()*1e9))
	}
}

// replaceNaN replaces NaNs in an instruction's result by 0.
func (b *body) replaceNaN(o operator) {
	local := b.newLocal(o.result)
	b.op(opLocalTee, local)
	choose := map[valueType][]byte{
		f32: {opVector, vectorF32Eq, opVector, vectorAnd},
		f64: {opVector, vectorF64Eq, opVector, vectorAnd},
	}
	if o.result != v128 {
		b.number(o.result, 0)
		choose = map[valueType][]byte{f32: {opF32Eq, opSelect}, f64: {opF64Eq, opSelect}}
	}
	b.op(opLocalGet, local)
	b.op(opLocalGet, local)
	b.code = append(b.code, choose[o.nan]...)
}

// address pushes the address for an access, and returns its offset.
func (b *body) address(bytes uint32, depth int) (offset uint32) {
	recent := slices.DeleteFunc(slices.Clone(b.pointers[max(0, len(b.pointers)-5):]), func(p pointer) bool {
		return p.room < bytes && !b.risks(4)
	})
	if len(recent) > 0 && b.oneIn(2) {
		p := pick(b.program, recent...)
		b.op(opLocalGet, p.local)
		if b.risks(30) {
			return p.offset + b.random.Uint32N(17)
		}
		return p.offset - min(p.offset, pick(b.program, 0, bytes, 16, p.offset))
	}
	room := bytes
	if b.pages >= mostPages-1 && b.risks(2) || b.risks(50) { // in the largest memories, nearly any value is an address
		b.value(i32, depth)
	} else {
		room = pick(b.program, bytes, 16)
		target := b.inside(room)
		if offset = pick(b.program, 0, 0, b.random.Uint32N(300), b.edge()); !b.risks(40) {
			offset = min(offset, target)
		}
		b.exactly(target - offset)
	}
	if !b.oneIn(4) {
		p := pointer{b.newLocal(i32), offset, room}
		b.pointers = append(b.pointers, p)
		b.op(opLocalTee, p.local)
	}
	return offset
}

// exactly pushes values of the type i32. It computes them in ways that may leave other bits in the
// upper half of a register.
func (b *body) exactly(values ...uint32) {
	for _, v := range values {
		other := b.edge()
		switch b.random.IntN(20) {
		case 0:
			b.number(i64, uint64(other)<<32|uint64(v))
			b.op(opI32WrapI64)
		case 1:
			b.exactly(v-other, other)
			b.op(opI32Add)
		case 2:
			b.exactly(v, pick[uint32](b.program, 0, 32))
			b.op(opI32Shl)
		case 3:
			b.exactly(v)
			b.op(opCall, pick[uint32](b.program, hostIdentity, ownIdentity))
		case 4:
			b.number(f64, math.Float64bits(float64(int32(v))))
			b.op(opI32TruncF64S)
		case 5:
			b.number(f64, math.Float64bits(float64(v)))
			b.op(opI32TruncF64U)
		case 6:
			b.number(f32, uint64(v))
			b.op(opI32ReinterpretF32)
		case 7:
			b.exactly(v)
			b.code = append(b.code, opGlobalSet, 0, opGlobalGet, 0)
		case 8:
			b.exactly(other, v, 0)
			b.op(opSelect)
		case 9:
			b.exactly(v, b.upTo(tableLength-1))
			b.op(opCallIndirect, ownIdentity, 0)
		case 10: // as Go computes addresses
			b.exactly(v - other)
			b.op(opI64ExtendI32U)
			b.number(i64, pick(b.program, uint64(other), uint64(int32(other))))
			b.code = append(b.code, opI64Add, opI32WrapI64)
		case 11, 12:
			b.loadSigned(v)
		default:
			b.number(i32, uint64(v))
		}
	}
}

// loadSigned pushes a value. If it is small and negative, its register is negative, too.
func (b *body) loadSigned(v uint32) {
	const i32Store, i32Load, i32Load16S = 0x36, 0x28, 0x2e
	load := byte(i32Load)
	if int32(int16(v)) == int32(v) {
		load = i32Load16S
	}
	b.number(i32, 0)
	b.number(i32, uint64(v))
	b.code = append(b.code, i32Store, 0, 64, opI32Const, 0, load, 0, 64)
}
