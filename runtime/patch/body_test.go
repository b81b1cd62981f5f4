package patch_test

import (
	"encoding/binary"
	"maps"
	"slices"
)

// body generates the code of a function. It calls no later function, and counts its loops and its
// recursion.
type body struct {
	*program

	code      []byte
	locals    []valueType            // including the parameters
	variables map[valueType][]uint32 // the locals that any statement may change
	pointers  []pointer
	size      int
	callsLeft int // of other random functions
}

// pointer is a local with an address. The compiler omits the bounds check of an address that it has
// seen before, so its mistakes tend to show in the second access.
type pointer struct {
	local, offset uint32
	room          uint32 // how many bytes fit at the offset
}

func newBody(p *program, s signature, size int) []byte {
	b := &body{program: p, variables: map[valueType][]uint32{}, size: size, callsLeft: 2}
	for _, t := range slices.Concat(s.params, numbers, []valueType{funcref}) {
		b.variables[t] = append(b.variables[t], b.newLocal(t))
	}
	var kept []uint32
	for _, t := range p.types(pick(p, 0, size, 3*size)) {
		b.value(t, 1)
		kept = append(kept, b.newLocal(t))
		b.variables[t] = append(b.variables[t], kept[len(kept)-1])
		b.op(opLocalSet, kept[len(kept)-1])
	}
	if p.oneIn(6) {
		b.recurse(s)
	}
	for range size {
		b.statement(min(size, 3))
	}
	if p.oneIn(3) {
		b.crowded()
	}
	b.show(kept) // so they need registers all the time
	b.values(s.results, 2)
	var declared [][]byte
	for _, t := range b.locals[len(s.params):] {
		declared = append(declared, []byte{1, t})
	}
	return slices.Concat(list(declared), b.code, []byte{opEnd})
}

// show stores locals in the memory, where the test sees them.
func (b *body) show(locals []uint32) {
	stores := map[valueType][]byte{i32: {0x36}, i64: {0x37}, f32: {0x38}, f64: {0x39}, v128: {opVector, 11}}
	for _, local := range locals {
		b.number(i32, 0)
		b.op(opLocalGet, local)
		b.code = binary.AppendUvarint(append(append(b.code, stores[b.locals[local]]...), 0), uint64(1024+16*local))
	}
}

// crowded appends code for which the compiler has hardly any registers. After a loop, it reserves
// them for values that aren't needed any more. It also moves arguments of calls to their registers
// early, in the middle of other instructions.
func (b *body) crowded() {
	b.code = append(b.code, opI32Const, 1, opIf, void)
	var crowd []uint32
	byType := map[valueType][]uint32{}
	for range pick(b.program, 2, 8, 16) {
		for _, t := range numbers {
			local := b.newLocal(t)
			crowd, byType[t] = append(crowd, local), append(byType[t], local)
			b.number(i32, 0)
			b.code = append(append(b.code, accesses[t][0].code...), 0, byte(b.random.IntN(128)))
			b.op(opLocalSet, local)
		}
	}
	b.code = append(b.code, opLoop, void, opI32Const, 0, opBrIf, 0, opEnd)
	b.show(crowd)
	b.code = append(b.code, opBlock, void, opEnd)
	outer := b.variables
	b.variables = maps.Clone(outer)
	for _, t := range numbers {
		b.variables[t] = byType[t][:2]
	}
	// The rewriting frees the registers for some instructions, so these must often be absent.
	types := pick(b.program, numbers, numbers[:2], numbers[:4], numbers[4:])
	calls := b.oneIn(2)
	for range 1 + b.random.IntN(2*b.size) {
		if calls && b.oneIn(2) {
			b.call(ownPass, b.signatures[ownPass], -2)
		}
		t := pick(b.program, types...)
		local := b.newLocal(t)
		choice := operator{code: []byte{opSelect}, operands: []valueType{t, t, i32}}
		if !b.oneIn(6) || len(types) == 2 {
			choice = pick(b.program, computations[t]...)
		}
		b.operate(choice, pick(b.program, -2, -2, 0))
		b.op(opLocalSet, local)
		b.show([]uint32{local})
	}
	b.statement(1)
	b.variables = outer
	b.op(opEnd)
}

// recurse makes the function call itself until the last global is 0. wazero then moves the stack.
func (b *body) recurse(s signature) {
	left := byte(len(numbers))
	b.code = append(b.code, opGlobalGet, left, opIf, void, opGlobalGet, left, opI32Const, 1, opI32Sub, opGlobalSet, left)
	b.call(len(b.signatures), s, -2)
	b.op(opEnd)
}

// statement appends code that leaves nothing on the stack.
func (b *body) statement(depth int) {
	t := pick(b.program, numbers...)
	switch n := b.random.IntN(20); {
	case depth < 0:
	case n < 5:
		b.operate(pick(b.program, accesses[void]...), depth)
	case n < 9:
		t = pick(b.program, t, t, i32, funcref)
		b.value(t, depth)
		b.op(opLocalSet, pick(b.program, b.variables[t]...))
	case n < 10:
		b.value(t, depth)
		b.op(opGlobalSet, uint32(slices.Index(numbers, t)))
	case n < 12:
		b.changeMemory(depth - 1)
	case n < 13:
		b.changeTable(depth - 1)
	case n < 15:
		b.callEarlier(depth - 1)
	default:
		b.control(depth - 1)
	}
}

func (b *body) statements(depth int) {
	for range b.random.IntN(min(b.size+1, 4)) {
		b.statement(depth)
	}
}

func (b *body) control(depth int) {
	switch b.random.IntN(7) {
	case 5:
		b.interpreter(depth)
	case 6: // a value without a use must still trap
		b.op(opBlock, uint32(void))
		b.value(pick(b.program, numbers...), depth+1)
		if b.op(opDrop); b.risks(10) {
			b.condition(depth)
			b.code = append(b.code, opBrIf, 0, opUnreachable)
		}
	case 0:
		b.condition(depth)
		b.op(opIf, uint32(void))
		b.statements(depth)
		b.op(opElse)
		b.statements(depth)
	case 1:
		b.op(opBlock, uint32(void))
		b.statements(depth)
		b.condition(depth)
		b.op(opBrIf, 0)
		b.statements(depth)
	case 2:
		b.code = append(b.code, opBlock, void, opBlock, void, opBlock, void)
		b.value(i32, depth)
		b.op(opBrTable, 3, b.random.Uint32N(3), b.random.Uint32N(3), b.random.Uint32N(3), b.random.Uint32N(3))
		for range 2 {
			b.op(opEnd)
			b.statements(depth)
		}
	case 3:
		left := b.newLocal(i32)
		b.number(i32, 1+b.random.Uint64N(3))
		b.op(opLocalSet, left)
		b.op(opLoop, uint32(void))
		b.statements(depth)
		b.exchange()
		b.op(opLocalGet, left)
		b.code = append(b.code, opI32Const, 1, opI32Sub)
		b.op(opLocalTee, left)
		b.op(opBrIf, 0)
	case 4: // The compiler must skip exactly the bytes that the validator has read.
		b.code = append(b.code, opBlock, void, opBr, 0)
		b.statements(depth + 1)
	}
	b.op(opEnd)
}

// interpreter appends a loop around a table of cases, without its last end. The cases fall through,
// continue or leave the loop, also from an inner one.
func (b *body) interpreter(depth int) {
	cases, left := pick[uint32](b.program, 2, 4, 12), b.newLocal(i32)
	b.number(i32, 2+b.random.Uint64N(5))
	b.op(opLocalSet, left)
	b.code = append(b.code, opBlock, void, opLoop, void)
	b.op(opLocalGet, left)
	b.code = append(b.code, opI32Const, 1, opI32Sub)
	b.op(opLocalTee, left)
	b.code = append(b.code, opI32Eqz, opBrIf, 1)
	targets := []uint32{cases - 1}
	for _, n := range b.random.Perm(int(cases)) {
		b.code, targets = append(b.code, opBlock, void), append(targets, uint32(n))
	}
	b.op(opLocalGet, left)
	b.op(opBrTable, targets...)
	for loop := cases; loop > 0; loop-- {
		b.code = append(b.code, opEnd, pick[byte](b.program, opBlock, opLoop), void)
		if b.statement(min(depth, b.random.IntN(3)-1)); b.oneIn(3) {
			b.exchange()
			b.condition(-2)
			b.op(opBrIf, pick(b.program, loop, loop+1))
		}
		if !b.oneIn(5) {
			b.op(opBr, loop)
		}
		b.op(opEnd)
	}
	b.op(opEnd)
}

// exchange copies variables to each other at once, so that their registers must be swapped.
func (b *body) exchange() {
	variables := b.variables[pick(b.program, numbers...)]
	order := b.random.Perm(len(variables))[:b.random.IntN(len(variables)+1)]
	for _, op := range []byte{opLocalGet, opLocalSet} {
		for _, n := range order {
			b.op(op, variables[n])
		}
	}
}

// condition may convert its value and compare it with 0, which the compiler skips for comparisons.
func (b *body) condition(depth int) {
	for b.comparison(depth); b.oneIn(3); {
		b.code = append(b.code, pick(b.program, []byte{opI32Eqz}, []byte{opI64ExtendI32U, opI64Eqz},
			[]byte{opI64ExtendI32U, opI32WrapI64}, []byte{opI32Const, byte(b.random.IntN(2)), 0x46 + byte(b.random.IntN(4))})...)
	}
}

// comparison favors those of masked values with 0, which the compiler merges with the branch.
func (b *body) comparison(depth int) {
	if !b.oneIn(4) {
		b.value(i32, depth+1)
		return
	}
	for _, n := range b.random.Perm(2) {
		if n == 0 {
			b.number(i32, 0)
		} else {
			b.values([]valueType{i32, i32}, depth)
			b.op(opI32And)
		}
	}
	b.op(0x46 + byte(b.random.IntN(10)))
}

func (b *body) callEarlier(depth int) {
	function := b.random.IntN(len(b.signatures))
	if function >= firstRandom {
		if b.callsLeft--; b.callsLeft < 0 {
			return
		}
	}
	b.call(function, b.signatures[function], depth)
}

func (b *body) call(function int, s signature, depth int) {
	b.values(s.params, depth)
	b.op(opCall, uint32(function))
	for _, t := range slices.Backward(s.results) {
		b.op(opLocalSet, pick(b.program, b.variables[t]...))
	}
}

func (b *body) changeMemory(depth int) {
	length := pick(b.program, b.random.Uint32N(segmentLength), b.random.Uint32N(140), 1<<b.random.IntN(13)+b.random.Uint32N(3)-1)
	if b.oneIn(20) {
		length = min(pick(b.program, pageBytes+length, pageBytes+length, 1<<21+length), b.pages*pageBytes)
	} else if b.risks(20) { // These trap, as moving gigabytes would take too long.
		length = pick(b.program, ^length, min(b.maxPages, mostPages)*pageBytes+1)
	}
	switch b.random.IntN(7) {
	case 0, 1:
		b.exactly(b.inside(length), b.inside(length), length)
		b.op(opMisc, miscMemoryCopy, 0, 0)
	case 2, 3:
		b.exactly(b.inside(length))
		b.value(i32, depth)
		b.exactly(length)
		b.op(opMisc, miscMemoryFill, 0)
	case 4, 5:
		length = b.upTo(segmentLength)
		b.exactly(b.inside(length), b.upTo(segmentLength-length), length)
		if b.op(opMisc, miscMemoryInit, 0, 0); b.risks(20) {
			b.op(opMisc, miscDataDrop, 0)
		}
	case 6:
		b.exactly(pick(b.program, 0, 1, 1, 1<<15, mostPages-b.pages, 1<<16-b.pages, b.edge()))
		b.op(opMemoryGrow, 0)
		b.op(opLocalSet, pick(b.program, b.variables[i32]...))
	}
}

func (b *body) changeTable(depth int) {
	table, length := uint32(1), b.upTo(tableLength)
	if b.risks(2) {
		table = 0 // calls use it
	}
	switch b.random.IntN(5) {
	case 0:
		b.element(depth)
		b.value(funcref, depth)
		b.op(opTableSet, table)
	case 1:
		b.exactly(b.upTo(tableLength - length))
		b.value(funcref, depth)
		b.exactly(length)
		b.op(opMisc, miscTableFill, table)
	case 2:
		b.exactly(b.upTo(tableLength-length), b.upTo(tableLength-length), length)
		b.op(opMisc, miscTableCopy, table, b.random.Uint32N(2))
	case 3:
		b.exactly(b.upTo(tableLength-length), b.upTo(segmentLength-length), length)
		if b.op(opMisc, miscTableInit, 0, table); b.risks(20) {
			b.op(opMisc, miscElemDrop, 0)
		}
	case 4:
		b.value(funcref, depth)
		b.exactly(length)
		b.op(opMisc, miscTableGrow, table)
		b.op(opLocalSet, pick(b.program, b.variables[i32]...))
	}
}

// element pushes an index into a table.
func (b *body) element(depth int) {
	if b.risks(8) {
		b.value(i32, depth)
	} else {
		b.exactly(b.upTo(tableLength - 1))
	}
}

// upTo returns a number that rarely exceeds most.
func (b *body) upTo(most uint32) uint32 {
	if b.risks(25) {
		return pick(b.program, most+1, 1<<29, b.edge())
	}
	return pick(b.program, most, uint32(b.random.Uint64N(uint64(most)+1)))
}

func (b *body) newLocal(t valueType) uint32 {
	b.locals = append(b.locals, t)
	return uint32(len(b.locals) - 1)
}

func (b *body) number(t valueType, bits uint64) { b.code = appendNumber(b.code, t, bits) }

func (b *body) op(op byte, immediates ...uint32) {
	b.code = append(b.code, op)
	for _, n := range immediates {
		b.code = binary.AppendUvarint(b.code, uint64(n))
		// Linkers pad indices. The other instructions have immediates that must be one byte.
		if op > opEnd && op != opSelectTyped && op != opMemoryGrow && op != opMisc && b.oneIn(20) {
			b.code[len(b.code)-1] |= 0x80
			b.code = append(b.code, 0)
		}
	}
}
