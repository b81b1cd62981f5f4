package meter

import "github.com/wasmatrix/wasmatrix/internal/wasmbin"

// sizeClass moves from size*count to twice as many bytes, with count parts from each end. The parts
// in the middle may overlap.
type sizeClass struct {
	size, count int32
	load, store []byte
}

const vectorBytes = 16

var sizeClasses = []sizeClass{
	{1, 1, []byte{0x31}, []byte{0x3c}},
	{2, 1, []byte{0x33}, []byte{0x3d}},
	{4, 1, []byte{0x35}, []byte{0x3e}},
	{8, 1, []byte{0x29}, []byte{i64Store}},
	{vectorBytes, 1, []byte{opVector, 0}, []byte{opVector, 11}},
	{vectorBytes, 2, []byte{opVector, 0}, []byte{opVector, 11}},
	{vectorBytes, 4, []byte{opVector, 0}, []byte{opVector, 11}},
}

// long returns the piece for any length.
func (p piece) long() piece {
	p.short = false
	return p
}

// shortFunction returns a function that copies or fills up to 128 bytes with loads and stores, and
// passes on other lengths. Most are that short, and calling Go's memmove takes several times as
// long. The cost of the instruction pays for this work.
func (p piece) shortFunction(m *module) []byte {
	const i32Load8U, drop = 0x2d, 0x1a
	c, last := &code{m: m, piece: p, bytes: []byte{1, 1, typeI64}}, sizeClasses[len(sizeClasses)-1]
	c.get(argLength)
	c.i32(1)
	c.op(i32Sub)
	c.i32(2 * last.size * last.count)
	c.op(i32LtU, opIf, blockEmpty)
	// If the target begins in the memory, its end doesn't wrap around: see MaxMemory.
	c.get(argTo)
	c.op(i32Load8U, 0, 0, drop)
	if p.sub == miscMemoryFill {
		c.repeatedByte()
		c.set(shortWord)
	}
	c.choose(sizeClasses)
	c.op(opEnd)
	c.get(argTo)
	c.get(argWhat)
	c.get(argLength)
	return append(wasmbin.AppendU32(append(c.bytes, opCall), m.firstAdded()+m.pieceAt[p.long()]), opEnd)
}

// shortWord is the only local of a short function.
const shortWord = argLength + 1

// choose runs the class that fits the length, and returns.
func (c *code) choose(from []sizeClass) {
	if len(from) == 1 {
		c.move(from[0])
		return
	}
	half := len(from) / 2
	c.get(argLength)
	c.i32(from[half].size * from[half].count)
	c.op(i32LeU, opIf, blockEmpty)
	c.choose(from[:half])
	c.op(opEnd)
	c.choose(from[half:])
}

// move loads all parts before it stores one, as the ranges may overlap. It stores the last part
// first, so a trap changes nothing.
func (c *code) move(s sizeClass) {
	const i64x2Splat = 18
	for n := range 2 * s.count {
		c.addressOf(argTo, s, n)
		if c.piece.sub == miscMemoryCopy {
			c.addressOf(argWhat, s, n)
			c.op(s.load...)
			c.op(0, 0)
		} else if c.get(shortWord); s.size == vectorBytes {
			c.op(opVector, i64x2Splat)
		}
	}
	for range 2 * s.count {
		c.op(s.store...)
		c.op(0, 0)
	}
	c.op(opReturn)
}

// addressOf pushes the address of the nth part.
func (c *code) addressOf(base uint32, s sizeClass, n int32) {
	if n < s.count {
		c.get(base)
	} else {
		c.add(base, argLength)
		n -= 2 * s.count
	}
	if n != 0 {
		c.i32(n * s.size)
		c.op(i32Add)
	}
}

// repeatedByte pushes an i64 that has the value of a fill in each byte.
func (c *code) repeatedByte() {
	c.get(argWhat)
	c.op(i64Extend)
	c.i64(0xff)
	c.op(i64And)
	c.i64(0x0101_0101_0101_0101)
	c.op(i64Mul)
}
