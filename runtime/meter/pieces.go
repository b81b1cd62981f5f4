package meter

import (
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// piece identifies a bulk instruction with its immediate operands. The rewriting replaces the
// instruction by a call of a new function, which does the work in pieces and charges for each. If
// the operands are out of bounds, the function executes the original instruction, which traps
// before it moves anything.
type piece struct {
	sub           uint32
	first, second uint32 // indices of a memory, of tables, or of a segment and its target
	what          byte   // the type of the second operand on the stack
	short         bool   // see shortFunction
}

const typeFuncref, typeExternref = 0x70, 0x6f

// pieceTypes are the possible types of the second operand. The first and third are always numbers.
var pieceTypes = []byte{typeI32, typeFuncref, typeExternref}

// needPiece makes sure that there is a function for an instruction. table.grow has none, as it must
// grow by everything or nothing.
func (m *module) needPiece(i instruction) error {
	if i.sub == miscTableGrow {
		return nil
	}
	p := m.piece(i)
	if !slices.Contains(pieceTypes, p.what) {
		return fmt.Errorf("table %d does not exist or holds no references", i.index)
	}
	for _, needed := range []piece{p, p.long()} {
		if _, known := m.pieceAt[needed]; !known {
			m.pieceAt[needed] = uint32(len(m.pieces))
			m.pieces = append(m.pieces, needed)
		}
	}
	return nil
}

func (m *module) piece(i instruction) piece {
	p := piece{i.sub, i.index, i.second, typeI32, i.sub == miscMemoryCopy || i.sub == miscMemoryFill}
	if i.sub == miscTableFill {
		p.what = 0
		if uint64(i.index) < uint64(len(m.tables)) {
			p.what = m.tables[i.index]
		}
	}
	return p
}

// inPieces returns the index of the function that replaces an instruction.
func (m *module) inPieces(i instruction) uint32 {
	return m.firstAdded() + m.pieceAt[m.piece(i)]
}

// The parameters and locals of these functions.
const (
	argTo, argWhat, argLength  uint32 = 0, 1, 2
	ownPiece, ownLeft, ownWord uint32 = 3, 4, 5
)

// function returns the code of the function.
func (p piece) function(m *module) []byte {
	if p.short {
		return p.shortFunction(m)
	}
	c := &code{m: m, piece: p, bytes: []byte{2, 1, typeI32, 2, typeI64}}
	c.checkBounds()
	switch p.sub {
	case miscMemoryCopy, miscTableCopy: // the ranges may overlap
		c.get(argTo)
		c.get(argWhat)
		c.op(i32LeU)
		c.op(opIf, blockEmpty)
		c.forwards(true)
		c.op(opElse)
		c.backwards()
		c.op(opEnd)
	case miscMemoryInit, miscTableInit:
		c.forwards(true)
	case miscMemoryFill:
		c.fillWords()
		c.forwards(false)
	default:
		c.forwards(false)
	}
	c.op(opEnd)
	return c.bytes
}

// code writes the code of such a function.
type code struct {
	m     *module
	piece piece
	bytes []byte
}

const (
	i32Add    = 0x6a
	i32Sub    = 0x6b
	i32Or     = 0x72
	i32LtU    = 0x49
	i32GtU    = 0x4b
	i32LeU    = 0x4d
	i32GeU    = 0x4f
	i32ShrU   = 0x76
	i64Add    = 0x7c
	i64And    = 0x83
	i64Store  = 0x37
	i64Shl    = 0x86
	i64GtU    = 0x56
	i64Extend = 0xad // i64.extend_i32_u
	opSelect  = 0x1b
)

func (c *code) op(b ...byte)     { c.bytes = append(c.bytes, b...) }
func (c *code) get(local uint32) { c.bytes = wasmbin.AppendU32(append(c.bytes, opLocalGet), local) }
func (c *code) set(local uint32) { c.bytes = wasmbin.AppendU32(append(c.bytes, opLocalSet), local) }
func (c *code) i32(n int32)      { c.bytes = wasmbin.AppendS64(append(c.bytes, opI32Const), int64(n)) }
func (c *code) i64(n int64)      { c.bytes = wasmbin.AppendS64(append(c.bytes, opI64Const), n) }
func (c *code) add(a, b uint32)  { c.get(a); c.get(b); c.op(i32Add) }

// misc appends an instruction with the prefix opMisc.
func (c *code) misc(sub uint32, arguments ...uint32) {
	c.bytes = wasmbin.AppendU32(append(c.bytes, opMisc), sub)
	for _, a := range arguments {
		c.bytes = wasmbin.AppendU32(c.bytes, a)
	}
}

// instruction appends the original instruction.
func (c *code) instruction() {
	switch c.piece.sub {
	case miscMemoryFill, miscTableFill:
		c.misc(c.piece.sub, c.piece.first)
	case miscMemoryInit:
		c.misc(c.piece.sub, c.m.data.moved(c.piece.first), c.piece.second)
	default:
		c.misc(c.piece.sub, c.piece.first, c.piece.second)
	}
}

func (c *code) tables() bool { return c.piece.sub >= miscTableInit }

// checkBounds makes the function trap where the instruction would.
func (c *code) checkBounds() {
	to := c.piece.first
	if c.piece.sub == miscTableInit {
		to = c.piece.second
	}
	c.outOfBounds(argTo, func() { c.sizeOf(to) })
	switch c.piece.sub {
	case miscMemoryCopy:
		c.outOfBounds(argWhat, func() { c.sizeOf(0) })
		c.op(i32Or)
	case miscTableCopy:
		c.outOfBounds(argWhat, func() { c.sizeOf(c.piece.second) })
		c.op(i32Or)
	case miscMemoryInit, miscTableInit: // no segment is that long
		c.outOfBounds(argWhat, func() { c.i64(1<<32 - 1) })
		c.op(i32Or)
	}
	c.op(opIf, blockEmpty)
	c.get(argTo)
	c.get(argWhat)
	c.get(argLength)
	c.instruction()
	c.op(opEnd)
	if c.piece.sub == miscMemoryInit || c.piece.sub == miscTableInit {
		// The length of a segment can't be read, but moving 0 bytes from beyond its end traps.
		c.i32(0)
		c.add(argWhat, argLength)
		c.i32(0)
		c.instruction()
	}
}

// outOfBounds pushes whether the range of argLength bytes or elements exceeds a size.
func (c *code) outOfBounds(from uint32, size func()) {
	c.get(from)
	c.op(i64Extend)
	c.get(argLength)
	c.op(i64Extend, i64Add)
	size()
	c.op(i64GtU)
}

// sizeOf pushes the size of a table or of the memory.
func (c *code) sizeOf(table uint32) {
	if c.tables() {
		c.misc(miscTableSize, table)
		c.op(i64Extend)
		return
	}
	c.op(opMemorySize, 0, i64Extend)
	c.i64(16)
	c.op(i64Shl)
}

// fillWords fills up to 512 bytes with stores of eight bytes, and returns. wazero fills by copying
// one byte, then two, then four, each with a call.
func (c *code) fillWords() {
	const word, most = 8, 512
	c.get(argLength)
	c.i32(word)
	c.op(i32Sub)
	c.i32(most - word)
	c.op(i32LeU, opIf, blockEmpty)
	c.nextPiece()
	c.repeatedByte()
	c.set(ownWord)
	c.op(opLoop, blockEmpty) // from the end; the last two stores may overlap
	c.get(argLength)
	c.i32(word)
	c.op(i32Sub)
	c.set(argLength)
	c.add(argTo, argLength)
	c.get(ownWord)
	c.op(i64Store, 0, 0)
	c.get(argLength)
	c.i32(word)
	c.op(i32GtU, opBrIf, 0, opEnd)
	c.get(argTo)
	c.get(ownWord)
	c.op(i64Store, 0, 0, opReturn, opEnd)
}

// forwards works from the start to the end. If moved is set, the source advances, too; otherwise it
// is the value of a fill.
func (c *code) forwards(moved bool) {
	c.op(opLoop, blockEmpty)
	c.nextPiece()
	c.get(argTo)
	c.get(argWhat)
	c.get(ownPiece)
	c.instruction()
	c.add(argTo, ownPiece)
	c.set(argTo)
	if moved {
		c.add(argWhat, ownPiece)
		c.set(argWhat)
	}
	c.get(argLength)
	c.get(ownPiece)
	c.op(i32Sub)
	c.bytes = wasmbin.AppendU32(append(c.bytes, opLocalTee), argLength)
	c.op(opBrIf, 0, opEnd)
}

// backwards works from the end to the start.
func (c *code) backwards() {
	c.op(opLoop, blockEmpty)
	c.nextPiece()
	c.get(argLength)
	c.get(ownPiece)
	c.op(i32Sub)
	c.set(argLength)
	c.add(argTo, argLength)
	c.add(argWhat, argLength)
	c.get(ownPiece)
	c.instruction()
	c.get(argLength)
	c.op(opBrIf, 0, opEnd)
}

// nextPiece sets the length of the next piece and charges for it.
func (c *code) nextPiece() {
	most, shift := int32(pieceBytes), int32(bytesShift)
	if c.tables() {
		most, shift = pieceElements, elementsShift
	}
	c.get(argLength)
	c.i32(most)
	c.get(argLength)
	c.i32(most)
	c.op(i32LtU, opSelect)
	c.set(ownPiece)
	c.bytes = wasmbin.AppendU32(append(c.bytes, opGlobalGet), c.m.counter())
	c.get(ownPiece)
	c.i32(shift)
	c.op(i32ShrU)
	c.i32(pieceCost)
	c.op(i32Add, i64Extend, opI64Sub)
	c.bytes = c.m.appendPay(c.bytes, ownLeft)
}
