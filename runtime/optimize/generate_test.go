package optimize_test

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
)

// The generated module imports note(i64) and exports run(pc i32, x i64) i64, its memory of one
// page, and two globals.
const (
	pc, x          = 0, 1 // parameters
	small, wide    = 2, 5 // the first of three locals of the type i32, and of four of the type i64
	float          = 9
	steps, result  = 0, 1 // globals; run returns when it has no steps left
	note           = 0    // the imported function
	i32, i64, void = 0x7f, 0x7e, 0x40
)

const (
	unreachable, block, loop, ifThen, orElse, end = 0x00, 0x02, 0x03, 0x04, 0x05, 0x0b
	br, brIf, brTable, ret, call, drop, sel       = 0x0c, 0x0d, 0x0e, 0x0f, 0x10, 0x1a, 0x1b
	get, set, tee, getGlobal, setGlobal           = 0x20, 0x21, 0x22, 0x23, 0x24
	const32, const64, eqz32, wrap, extend         = 0x41, 0x42, 0x45, 0xa7, 0xad
	add32, sub32, and32, add64, mul64, xor64      = 0x6a, 0x6b, 0x71, 0x7c, 0x7e, 0x85
)

// generator generates a function with the form that Go gives to functions, and variations of it
// that the passes must leave alone.
type generator struct {
	*rand.Rand
	code []byte
	// targets has the segments that each segment may jump to without making a loop with two entries.
	targets [][]int
	table   []int // the segment for each value of pc
	segment int   // the one that is being written
	depth   int   // the blocks that are open in it
	wild    bool  // jumps may go anywhere
	odd     int   // the kind of oddity, if there is one with this number
}

// generate returns a module, and the number of values of pc that its table has.
func generate(seed uint64) (wasm []byte, pcs int) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.wild, g.odd = g.oneIn(4), g.IntN(20)
	g.plan()
	g.op(3, 3, i32, 4, i64, 1, 0x7c)
	for range g.IntN(3) {
		g.assign()
	}
	g.op(block, void, loop, void)
	for range g.targets {
		g.op(block, void)
	}
	g.op(get, pc, brTable)
	g.number(len(g.table) - 1)
	for _, s := range g.table {
		g.number(s)
	}
	for g.segment = range g.targets {
		g.op(end)
		g.writeSegment()
	}
	g.op(end)
	g.statement(1)
	g.op(end)
	g.digest()
	g.op(end)
	return module(g.code), len(g.table)
}

func module(code []byte) []byte {
	wasm := []byte("\x00asm\x01\x00\x00\x00")
	for _, s := range [][]byte{
		{1, 2, 0x60, 1, i64, 0, 0x60, 2, i32, i64, 1, i64},
		[]byte("\x02\x01\x04host\x04note\x00\x00"),
		{3, 1, 1},
		{5, 1, 1, 1, 2},
		{6, 2, i32, 1, const32, 60, end, i64, 1, const64, 0, end},
		[]byte("\x07\x04\x03run\x00\x01\x06memory\x02\x00\x05steps\x03\x00\x06result\x03\x01"),
		append(binary.AppendUvarint([]byte{10, 1}, uint64(len(code))), code...),
	} {
		wasm = append(binary.AppendUvarint(append(wasm, s[0]), uint64(len(s)-1)), s[1:]...)
	}
	return wasm
}

func (g *generator) op(b ...byte)     { g.code = append(g.code, b...) }
func (g *generator) number(n int)     { g.code = binary.AppendUvarint(g.code, uint64(n)) }
func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// constant writes an i32.const or i64.const.
func (g *generator) constant(op byte, n int64) {
	for g.op(op); n < -64 || n > 63; n >>= 7 {
		g.op(byte(n) | 0x80)
	}
	g.op(byte(n) & 0x7f)
}

// plan chooses nested loops, and then moves some segments, as Go moves rare paths.
func (g *generator) plan() {
	count := 1 + g.IntN(24)
	order := make([]int, count)
	for n := range order {
		order[n] = n
	}
	for range g.IntN(count) {
		a, b := g.IntN(count), g.IntN(count)
		order[a], order[b] = order[b], order[a]
	}
	g.targets = make([][]int, count)
	g.nest(order, nil)
	g.table = []int{order[0]}
	for s := range count {
		g.table = append(g.table, slices.Repeat([]int{s}, 1+g.IntN(2))...)
	}
}

// nest splits segments into loops. outside has the targets beyond them.
func (g *generator) nest(segments, outside []int) {
	for len(segments) > 0 {
		at := len(segments) - 1
		if g.oneIn(3) {
			at = g.IntN(len(segments))
		}
		head := segments[at]
		if at < len(segments)-1 || g.oneIn(8) {
			inside := append(slices.Clone(outside), head)
			g.nest(segments[at+1:], inside)
			g.targets[head] = append(inside, segments[at+1:min(at+2, len(segments))]...)
		} else {
			g.targets[head] = slices.Clone(outside)
		}
		segments, outside = segments[:at], append(slices.Clone(outside), head)
	}
}

// target chooses where to jump, mostly not far. It returns -1 if there is nowhere to go.
func (g *generator) target() int {
	targets := g.targets[g.segment]
	switch {
	case g.wild && g.oneIn(4):
		return g.IntN(len(g.targets))
	case len(targets) == 0:
		return -1
	case g.oneIn(2):
		return targets[len(targets)-1]
	}
	return targets[g.IntN(len(targets))]
}

// loopLabel returns the label of the loop.
func (g *generator) loopLabel() int { return g.depth + len(g.targets) - 1 - g.segment }

func (g *generator) jump(to int) {
	if to < 0 {
		g.op(br)
		g.number(g.loopLabel() + 1)
		return
	}
	value := int64(slices.Index(g.table, to))
	if to == g.table[len(g.table)-1] && g.oneIn(2) {
		value = -g.Int64N(1000) - 1 // beyond the table
	}
	g.constant(const32, value)
	g.op(set, pc, br)
	g.number(g.loopLabel())
}

func (g *generator) inBlock(op byte, body func()) {
	g.op(op, void)
	g.depth++
	body()
	g.depth--
	g.op(end)
}

func (g *generator) writeSegment() {
	g.op(getGlobal, steps, const32, 1, sub32, setGlobal, steps, getGlobal, steps, const32, 0, 0x48) // i32.lt_s
	g.inBlock(ifThen, func() {
		g.digest()
		g.op(ret)
	})
	for range g.IntN(5) {
		g.statement(2)
		if g.oneIn(3) {
			g.condition()
			g.inBlock(ifThen, func() {
				if g.oneIn(5) {
					g.assign()
				}
				g.jump(g.target())
			})
		}
	}
	if g.oneIn(3) {
		g.oddity()
	}
	last := g.segment == len(g.targets)-1
	if runsOn := last || g.wild || slices.Contains(g.targets[g.segment], g.segment+1); !runsOn || g.oneIn(3) {
		g.jump(g.target())
	}
}

// oddity writes something that uses pc, the loop or its blocks in another way than Go.
func (g *generator) oddity() {
	switch g.odd {
	case 0:
		g.op(get, pc, extend, call, note)
	case 1:
		g.condition()
		g.op(brIf)
		g.number(g.IntN(g.loopLabel() + 1))
	case 2:
		g.op(block, void)
		g.value(i32, 1)
		g.op(brTable, 1)
		g.number(g.IntN(g.loopLabel() + 3))
		g.op(0, end)
	case 3:
		g.value(i32, 1)
		g.op(set, pc)
	}
}

// digest pushes a value that depends on all locals but pc.
func (g *generator) digest() {
	g.op(get, x, get, float, 0xbd, xor64) // i64.reinterpret_f64
	for local := byte(small); local < float; local++ {
		g.op(const64, 31, mul64, get, local)
		if local < wide {
			g.op(extend)
		}
		g.op(add64)
	}
}

func (g *generator) local(typ byte) byte {
	if typ == i32 {
		return byte(small + g.IntN(3))
	}
	return []byte{x, wide, wide + 1, wide + 2, wide + 3}[g.IntN(5)]
}

func (g *generator) anyType() byte { return []byte{i32, i64}[g.IntN(2)] }

// assign sets a local, mostly to an address.
func (g *generator) assign() {
	typ := g.anyType()
	g.address(typ, 2)
	g.op(set, g.local(typ))
}

// address pushes a value that is mostly within the memory, and sometimes near its end.
func (g *generator) address(typ byte, depth int) {
	switch g.IntN(12) {
	case 0:
		g.constant(const32, 1<<16-g.Int64N(60))
	default:
		g.value(i32, depth)
		g.constant(const32, 0xff)
		g.op(and32)
	}
	if typ == i64 {
		g.op(extend)
		g.constant(const64, g.Int64N(2)<<40) // wrapping drops this
		g.op(add64)
	}
}

// pointer pushes a local as the address of an access.
func (g *generator) pointer() {
	if g.oneIn(2) {
		g.op(get, g.local(i32))
	} else {
		g.op(get, g.local(i64), wrap)
	}
}

func (g *generator) access(ops ...byte) {
	g.op(ops[g.IntN(len(ops))], 0)
	if g.oneIn(500) {
		g.number(1<<32 - 1 - g.IntN(8))
	} else {
		g.number(g.IntN(32))
	}
}

// fields writes accesses through one local, like those of a struct. The struct may end at the end
// of the memory, or one byte behind it. Or the local may change between the accesses.
func (g *generator) fields() {
	typ := g.anyType()
	local, offsets := g.local(typ), g.Perm(8)[:2+g.IntN(3)]
	atEnd := g.oneIn(3)
	if atEnd {
		g.constant(map[byte]byte{i32: const32, i64: const64}[typ], int64(1<<16-slices.Max(offsets)-4+g.IntN(20)/19))
		g.op(set, local)
	}
	change := func() {
		if !atEnd && g.oneIn(4) {
			g.address(typ, 0)
			g.op(set, local)
		}
	}
	for _, offset := range offsets {
		change()
		if g.op(get, local); typ == i64 {
			g.op(wrap)
		}
		change()
		if g.oneIn(2) {
			g.op(getGlobal, steps, 0x36, 0, byte(offset)) // i32.store
		} else {
			g.op(0x35, 0, byte(offset), getGlobal, result, add64, setGlobal, result) // i64.load32_u
		}
	}
	if atEnd {
		g.address(typ, 0)
		g.op(set, local)
	}
}

// move copies or fills a range, which may overlap its source or end behind the memory.
func (g *generator) move() {
	g.pointer()
	operands := []byte{0xfc, 10, 0, 0}
	if g.oneIn(2) {
		g.pointer()
	} else {
		g.constant(const32, g.Int64N(4)/3*7)
		operands = []byte{0xfc, 11, 0}
	}
	g.constant(const32, g.Int64N(2<<g.IntN(8)))
	g.op(operands...)
}

func (g *generator) statement(depth int) {
	switch g.IntN(15) {
	case 14:
		g.move()
	case 12, 13:
		g.fields()
	case 0, 1, 2:
		g.assign()
	case 3, 4:
		g.pointer()
		g.value(i32, 2)
		g.access(0x36, 0x3a, 0x3b)
	case 5, 6:
		g.pointer()
		g.value(i64, 2)
		g.access(0x37, 0x3c, 0x3d, 0x3e)
	case 7:
		g.digest()
		g.op(call, note)
	case 8:
		g.value(i64, 2)
		g.op(setGlobal, result)
	case 9:
		g.value(i32, 1)
		g.op(0xb7, get, float, 0xa0, set, float) // f64.convert_i32_s, f64.add
	case 10:
		g.value(i32, 1) // Go uses pc to put a 0 below another value.
		g.op(set, pc, const32, 0, get, pc, sub32, extend, setGlobal, result)
	default:
		if depth > 0 {
			g.condition()
			g.inBlock(ifThen, func() {
				g.statement(depth - 1)
				g.op(orElse)
				g.statement(depth - 1)
			})
		}
	}
}

func (g *generator) condition() {
	typ := g.anyType()
	if g.oneIn(2) { // it changes in each step, so that loops end
		g.op(getGlobal, steps, const32, byte(1+g.IntN(3)), and32, const32, 1)
		typ = i32
	} else if g.oneIn(3) { // see TestBranchesOnMaskedValuesAreRight
		g.value(typ, 0)
		g.value(typ, 1)
		g.value(typ, 0)
		g.op(map[byte]byte{i32: and32, i64: 0x83}[typ])
	} else {
		g.value(typ, 1)
		g.value(typ, 1)
	}
	g.op(map[byte]byte{i32: 0x46, i64: 0x51}[typ] + byte(g.IntN(10)))
	if g.oneIn(3) {
		g.op(extend, wrap)
	}
	for range g.IntN(3) {
		g.op(eqz32)
	}
}

func (g *generator) value(typ byte, depth int) {
	is := func(of32, of64 byte) byte { return map[byte]byte{i32: of32, i64: of64}[typ] }
	choice := g.IntN(16)
	if depth == 0 {
		choice %= 2
	}
	switch choice {
	case 0:
		g.constant(is(const32, const64), g.Int64N(300)-20)
	case 1, 2:
		g.op(get, g.local(typ))
	case 3, 4, 5, 6:
		g.pointer()
		g.access(is(0x28, 0x29), is(0x2c, 0x30), is(0x2d, 0x31), is(0x2e, 0x32), is(0x2f, 0x33), is(0x28, 0x34), is(0x28, 0x35))
	case 7: // changes a local whose old value may be on the stack as an address
		g.address(typ, depth-1)
		g.op(tee, g.local(typ))
	case 8:
		g.value(typ, depth-1)
		g.value(typ, depth-1)
		g.parity()
		g.op(sel)
	case 9:
		g.op(block, typ)
		g.value(typ, depth-1)
		g.op(end)
	case 10:
		g.value(i32+i64-typ, depth-1)
		g.op(is(wrap, extend))
	case 11:
		g.value(typ, depth-1)
		g.op(is(0x67, 0x79) + byte(g.IntN(3))) // counts bits
	case 12:
		g.rare()
		if typ == i64 {
			g.op(extend)
		}
	default:
		g.value(typ, depth-1)
		g.value(typ, depth-1)
		g.op(is(add32, add64) + []byte{0, 1, 2, 7, 8, 9, 10, 11, 12, 13, 14}[g.IntN(11)]) // no divisions
	}
}

// parity pushes the lowest bit of a local.
func (g *generator) parity() { g.op(get, g.local(i32), const32, 1, and32) }

// rare pushes an i32 in a way that may trap, or change the size of the memory.
func (g *generator) rare() {
	switch g.IntN(20) {
	case 0:
		g.op(const32, 1, 0x40, 0) // memory.grow
	case 1:
		g.op(const32, 7, get, g.local(i32), 0x6e) // i32.div_u
	case 2:
		g.op(get, float, 0xab) // i32.trunc_f64_u
	default:
		g.op(get, float, 0x99, 0x9f, const32, 9, 0xb7, 0x63, eqz32) // !(sqrt(abs(float)) < 9)
	}
}
