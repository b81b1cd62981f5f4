package meter

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// function is a function of the module, with the changes to its code.
type function struct {
	raw        []byte // locals and code
	code       int    // where the code begins in raw
	params     int
	locals     uint32 // without parameters
	charges    []charge
	edits      []edit   // in code order
	others     [][]byte // rewritten branch instructions
	pieces     bool     // it has bulk instructions
	remainders remainders
	cost       int64 // what the callers of a leaf are charged
	leaf       bool
	draws      bool // it sets the global Drawn
}

// edit replaces an instruction. A module may have millions of them.
type edit struct {
	instruction
	kind kind
	n    uint32 // index of the charge, in others or in the references, depending on kind
}

type kind byte

const (
	atEntry   kind = iota // charge for the function
	atLoop                // charge for the loop
	endsLoop              // end the loop and the one added around it
	branches              // adjust the depth of a branch out of loops
	moved                 // adjust the index
	inPieces              // split a bulk instruction into pieces
	divided               // compute a remainder by dividing
	widened               // count the bits of an i32 as those of an i64
	cleared               // clear the upper half of the i32 before it
	referred              // read a reference to a function from a global
	separated             // end a basic block
)

// label is a branch target: an open block, or the function itself.
type label struct {
	charge int  // the charge that its code belongs to
	loop   bool // it is a loop that becomes two blocks
	loops  int  // the number of such loops around and including this

	atStart, atEnd int64 // the costs of the longest paths to there
}

// loopLabel returns the label of a loop within another label.
func (m *module) loopLabel(charge int, in label) label {
	if m.countsDown {
		return label{charge: charge}
	}
	return label{charge: charge, loop: true, loops: in.loops + 1}
}

func (m *module) readCode(r *reader) error {
	var bodies []original
	for n := range r.Count() {
		at := int(m.importedFuncs + n)
		if at >= len(m.types) {
			return fmt.Errorf("there is more code than declared functions")
		}
		body := r.sized()
		if r.Err != nil {
			return r.Err
		}
		if m.isProcess {
			body.Bytes = completeStackCheck(body.Bytes)
		}
		bodies = append(bodies, original{body.Bytes, m.params[m.types[at]]})
	}
	m.functions = make([]function, 0, len(bodies))
	for n, body := range optimizeAll(bodies, m.passes) {
		f, err := m.readFunction(body, bodies[n].params)
		if err != nil {
			return fmt.Errorf("function %d: %w", int(m.importedFuncs)+n, err)
		}
		m.functions = append(m.functions, f)
	}
	return r.whole()
}

// readFunction determines the charges and edits of a function.
func (m *module) readFunction(body optimized, params int) (function, error) {
	r, free := readerAt(body.raw, 0), body.free
	f := function{raw: r.Bytes, params: params, leaf: !body.heavy}
	var locals uint64
	for range r.Count() {
		locals += uint64(r.U32())
		r.types(1)
	}
	if locals > maxLocals && r.Err == nil {
		return f, fmt.Errorf("it has %d locals", locals)
	}
	f.locals, f.code = uint32(locals), r.At
	f.charges = []charge{{cost: 1}}
	f.edits = m.edits[:0]
	f.edits = append(f.edits, edit{instruction: instruction{at: r.At, end: r.At}, kind: atEntry})
	open := []label{{}}
	var block basicBlock
	for len(open) > 0 {
		var i instruction
		if err := r.next(&i); err != nil {
			return f, err
		}
		if err := m.check(&i); err != nil {
			return f, err
		}
		if block.endsBefore(&i) {
			f.edits = append(f.edits, edit{instruction: instruction{at: i.at, end: i.at}, kind: separated})
		}
		if what := i.changes(); what != "" {
			m.lasting = cmp.Or(m.lasting, what)
		}
		m.refersToData = m.refersToData || i.op == opMisc && (i.sub == miscMemoryInit || i.sub == miscDataDrop)
		if local(i.op) && uint64(i.index) >= uint64(params)+locals { // the rewritten function has more locals
			return f, fmt.Errorf("it has no local %d", i.index)
		}
		in := open[len(open)-1]
		isFree := len(free) > 0 && free[0] == i.at
		cost := i.cost()
		if isFree {
			free, cost = free[1:], 0
		}
		f.follow(&i, cost, open)
		switch i.op {
		case opBlock, opIf:
			open = append(open, label{charge: in.charge, loops: in.loops, atStart: f.charges[in.charge].path})
		case opLoop:
			f.leaf = false
			f.charges = append(f.charges, charge{cost: 1})
			last := len(f.charges) - 1
			if isFree {
				f.charges[last].cost = 0
			}
			f.edits = append(f.edits, edit{instruction: i, kind: atLoop, n: uint32(last)})
			open = append(open, m.loopLabel(last, in))
		case opEnd:
			if in.loop {
				f.edits = append(f.edits, edit{instruction: i, kind: endsLoop})
			}
			open = open[:len(open)-1]
		case opBr, opBrIf, opBrTable:
			there, err := branch(f.raw[i.at:i.end], open)
			if err != nil {
				return f, err
			}
			if there != nil {
				f.edits = append(f.edits, edit{instruction: i, kind: branches, n: uint32(len(f.others))})
				f.others = append(f.others, there)
			}
		case opCall:
			f.leaf = false
			f.charges[in.charge].leafs = append(f.charges[in.charge].leafs, i.index)
			f.edits = append(f.edits, edit{instruction: i, kind: moved})
		case opRefFunc:
			f.edits = append(f.edits, edit{instruction: i, kind: referred, n: m.references.need(i.index)})
		case opCallIndirect, opMemoryGrow:
			f.leaf = false
		case opMisc:
			if moves(i) {
				f.leaf, f.pieces = false, true
				f.edits = append(f.edits, edit{instruction: i, kind: inPieces})
				if err := m.needPiece(i); err != nil {
					return f, err
				}
			}
			if i.sub == miscDataDrop {
				f.edits = append(f.edits, edit{instruction: i, kind: moved})
			}
		}
		m.avoidMistakes(&f, &i)
	}
	m.edits, f.edits = f.edits, slices.Clone(f.edits)
	f.cost = f.charges[0].cost
	f.leaf = f.leaf && f.cost <= leafMost
	return f, r.whole()
}

// branch returns the rewritten branch instruction, or nil if it doesn't leave any loop that
// becomes two blocks. Branches out of those need a higher depth.
func branch(raw []byte, open []label) ([]byte, error) {
	r := readerAt(raw[1:], 0)
	to := []byte{raw[0]}
	targets := uint32(1)
	if raw[0] == opBrTable {
		n := r.U32()
		to = wasmbin.AppendU32(to, n)
		targets += n
	}
	leaves := false
	for range targets {
		depth := r.U32()
		if uint64(depth) >= uint64(len(open)) { // the rewritten function has more labels
			return nil, fmt.Errorf("there is no label %d", depth)
		}
		crossed := open[len(open)-1].loops - open[len(open)-1-int(depth)].loops
		leaves = leaves || crossed > 0
		to = wasmbin.AppendU32(to, depth+uint32(crossed))
	}
	if !leaves {
		return nil, nil
	}
	return to, nil
}

// check returns an error if an instruction refers to something that the module doesn't have. The
// rewritten module might have it.
func (m *module) check(i *instruction) error {
	switch {
	case i.op == opCall || i.op == opRefFunc:
		return m.checkFunction(i.index)
	case i.op == opGlobalGet || i.op == opGlobalSet:
		return m.checkGlobal(i.index)
	case (i.op == opCallIndirect || i.typed) && uint64(i.index) >= uint64(len(m.params)):
		return fmt.Errorf("there is no type %d", i.index)
	}
	return nil
}

func (m *module) checkFunction(index uint32) error {
	if uint64(index) >= uint64(len(m.types)) {
		return fmt.Errorf("there is no function %d", index)
	}
	return nil
}

func (m *module) checkGlobal(index uint32) error {
	if index >= m.globals {
		return fmt.Errorf("there is no global %d", index)
	}
	return nil
}

// moves reports whether an instruction processes as much as the length on top of the stack.
func moves(i instruction) bool {
	return i.op == opMisc && i.sub >= miscMemoryInit && i.sub != miscDataDrop && i.sub != miscElemDrop && i.sub != miscTableSize
}

// moved returns the new index of a function. The host's function is inserted after the other
// imports.
func (m *module) moved(index uint32) uint32 {
	if index >= m.importedFuncs {
		return index + 1
	}
	return index
}

// appendMoved appends an instruction with its new index.
func (m *module) appendMoved(to []byte, i instruction) []byte {
	if i.op == opMisc {
		return wasmbin.AppendU32(wasmbin.AppendU32(append(to, opMisc), i.sub), m.data.moved(i.index))
	}
	return wasmbin.AppendU32(append(to, i.op), m.moved(i.index))
}

// write appends the rewritten function.
func (f *function) write(to []byte, m *module) []byte {
	added := f.added()
	r := readerAt(f.raw, 0)
	to = wasmbin.AppendU32(to, r.U32()+uint32(len(added)))
	to = append(to, f.raw[r.At:f.code]...)
	for _, typ := range added {
		to = append(to, 1, typ)
	}
	return f.copyCode(to, m)
}

// added returns the types of the new locals, which come last.
func (f *function) added() []byte {
	var types []byte
	if !f.leaf {
		types = append(types, typeI64) // the counter
	}
	if f.pieces {
		types = append(types, typeI32) // the length of a bulk instruction
	}
	if f.remainders.i32 {
		types = append(types, typeI32, typeI32)
	}
	if f.remainders.i64 {
		types = append(types, typeI64, typeI64)
	}
	return types
}

// left, length and firstOperand are the indices of new locals.
func (f *function) left() uint32   { return uint32(f.params) + f.locals }
func (f *function) length() uint32 { return f.left() + 1 }
func (f *function) firstOperand() uint32 {
	at := f.left()
	if !f.leaf {
		at++
	}
	if f.pieces {
		at++
	}
	return at
}

// copyCode appends the code with all edits.
func (f *function) copyCode(to []byte, m *module) []byte {
	at := f.code
	for _, e := range f.edits {
		to = append(to, f.raw[at:e.at]...)
		at = e.end
		switch e.kind {
		case endsLoop:
			to = append(to, opEnd, opEnd)
		case branches:
			to = append(to, f.others[e.n]...)
		case atEntry:
			if f.draws {
				to = wasmbin.AppendU32(append(to, opI32Const, 1, opGlobalSet), m.drawn())
			}
			to = f.appendEntry(to, m)
		case atLoop:
			to = f.appendLoop(to, m, e)
		case moved:
			to = m.appendMoved(to, e.instruction)
		case inPieces:
			to = f.appendMove(to, m, e.instruction)
		case divided:
			to = f.appendRemainder(to, e.op)
		case widened:
			to = append(to, i64Extend, i64Popcnt, opI32WrapI64)
		case cleared:
			to = append(to, clearUpperHalf...)
		case separated:
			to = append(to, endBasicBlock...)
		case referred:
			to = wasmbin.AppendU32(append(to, opGlobalGet), m.reference(e.n))
		}
	}
	return append(to, f.raw[at:]...)
}

// appendMove appends a call of the function that replaces a bulk instruction. table.grow stays, and
// is charged for its length.
func (f *function) appendMove(to []byte, m *module, i instruction) []byte {
	if i.sub != miscTableGrow {
		return wasmbin.AppendU32(append(to, opCall), m.inPieces(i))
	}
	to = wasmbin.AppendU32(append(to, opLocalTee), f.length())
	to = wasmbin.AppendU32(append(to, opGlobalGet), m.counter())
	to = wasmbin.AppendU32(append(to, opLocalGet), f.length())
	to = append(to, 0xad) // i64.extend_i32_u
	to = m.appendPay(append(to, opI64Sub), f.left())
	return append(to, f.raw[i.at:i.end]...)
}
