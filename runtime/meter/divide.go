package meter

import (
	"bytes"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// Go compiles all variables of a package into one function, which has 2 MB in version 1 of the AWS
// SDK. The compiler's memory grows with the largest function, so such a function is divided.
const (
	dividedAbove, partBytes = 512 << 10, 64 << 10
	// These limit the memory that dividing takes. mostDivided applies to all functions together.
	mostDivided, mostSegments, mostSections = 32 << 20, 1 << 20, 1000
)

// Divide returns a module whose largest functions of Go are divided. It must come before [Bound].
func Divide(wasm []byte) []byte { return divide(wasm, dividedAbove, partBytes) }

// A function of Go has this form, in which local 0 is the parameter pc:
//
//	global.get 0  local.set 1
//	block
//	  loop
//	    block … block  local.get 0  br_table
//	    end  segment 0
//	    end  segment 1 …
//	  end  unreachable
//	end  i32.const 1
//
// A jump is "i32.const, local.set 0, br" to the loop.
var (
	goEntry = []byte{opGlobalGet, 0, opLocalSet, 1}
	goLoop  = []byte{opBlock, blockEmpty, opLoop, blockEmpty}
	goBlock = []byte{opBlock, blockEmpty}
	goTable = []byte{opLocalGet, 0, opBrTable}
	goExit  = []byte{opEnd, opUnreachable, opEnd, opI32Const, 1, opEnd}
)

// goFunction is a function in that form.
type goFunction struct {
	declarations []byte
	locals       []byte   // their types, with the parameter
	table        []uint32 // the segment for each pc, in ascending order
	segments     [][]byte
}

// part is a function with some of the segments. It takes all locals, with pc counted from its own
// first one. It returns the result, whether it has jumped to another part instead, and all locals.
type part struct {
	*goFunction

	first, end uint32 // values of pc
}

// divide replaces each function of Go that has more than most bytes with one that calls parts of
// about size bytes. The parts come after all other functions, so no index changes. Anything that it
// doesn't recognize stays as it is. The result needs the same checks as the original.
func divide(wasm []byte, most, size int) []byte {
	m, code := readHead(wasm)
	if m == nil {
		return wasm
	}
	var types, declared, bodies, added [][]byte
	left := mostDivided
	for _, typ := range m.types[m.importedFuncs:] {
		body := code.sized().Bytes
		var parts []part
		if len(body) > most && len(body) <= left && m.params[typ] == 1 && m.returnsI32[typ] {
			parts, left = readGoFunction(body).parts(size), left-len(body)
		}
		if codes := codeOfParts(parts); len(codes) > 1 {
			signature := parts[0].signature()
			at := slices.IndexFunc(types, func(other []byte) bool { return bytes.Equal(other, signature) })
			if at < 0 {
				at, types = len(types), append(types, signature)
			}
			declared = append(declared, slices.Repeat([][]byte{wasmbin.AppendU32(nil, uint32(len(m.params)+at))}, len(codes))...)
			body, added = callParts(parts, uint32(len(m.types)+len(added))), append(added, codes...)
		}
		bodies = append(bodies, body)
	}
	if len(added) == 0 || code.whole() != nil {
		return wasm
	}
	out := append(make([]byte, 0, len(wasm)+len(wasm)>>4), header...)
	for _, s := range m.sections {
		switch s.id {
		case secType:
			s.body = withItems(s.body, types)
		case secFunction:
			s.body = withItems(s.body, declared)
		case secCode:
			s.body = wasmbin.AppendU32(nil, uint32(len(bodies)+len(added)))
			for _, body := range slices.Concat(bodies, added) {
				s.body = wasmbin.AppendSized(s.body, body)
			}
		}
		out = wasmbin.AppendSection(out, s.id, s.body)
	}
	return out
}

// readHead returns the sections, types and imports of a module, and a reader at its first function.
// It returns nil if the module is malformed, or has no code.
func readHead(wasm []byte) (m *module, code *reader) {
	if !bytes.HasPrefix(wasm, header) {
		return nil, nil
	}
	m = &module{}
	last := 0
	for r := readerAt(wasm, len(header)); r.More(); {
		id, body := r.Byte(), r.sized()
		isInOrder := id == secCustom || order[id] > last
		if r.Err != nil || len(m.sections) == mostSections || !isInOrder || checkCount(id, body.Bytes) != nil {
			return nil, nil
		}
		m.sections, last = append(m.sections, section{id, body.Bytes}), max(last, order[id])
		if id == secCode {
			code = body
		} else if id <= secFunction && m.read(id, body) != nil {
			return nil, nil
		}
	}
	if code == nil || int(code.U32()+m.importedFuncs) != len(m.types) {
		return nil, nil
	}
	return m, code
}

func withItems(section []byte, items [][]byte) []byte {
	r := readerAt(section, 0)
	return slices.Concat(wasmbin.AppendU32(nil, r.U32()+uint32(len(items))), r.Rest(), slices.Concat(items...))
}

// skip reports whether some bytes come next, and skips them if they do.
func (r *reader) skip(next []byte) bool {
	if !bytes.HasPrefix(r.Rest(), next) {
		return false
	}
	r.At += len(next)
	return true
}

// readGoFunction returns nil if a function has another form, or more locals than a part can return.
func readGoFunction(body []byte) *goFunction {
	f, r := &goFunction{locals: []byte{typeI32}}, readerAt(body, 0)
	for range r.Count() {
		n, typ := r.U32(), r.Byte()
		if uint64(len(f.locals))+uint64(n) > maxResults-2 {
			return nil
		}
		f.locals = append(f.locals, bytes.Repeat([]byte{typ}, int(n))...)
	}
	f.declarations = body[:min(r.At, len(body))]
	if !r.skip(goEntry) || !r.skip(goLoop) {
		return nil
	}
	blocks := uint32(0)
	for r.skip(goBlock) {
		blocks++
	}
	if blocks > mostSegments || !r.skip(goTable) {
		return nil
	}
	labels := r.Count() + 1
	if labels > mostSegments {
		return nil
	}
	for range labels {
		f.table = append(f.table, r.U32())
	}
	if !r.skip([]byte{opEnd}) || !slices.IsSorted(f.table) || f.table[0] != 0 || slices.Max(f.table) >= blocks {
		return nil
	}
	var i instruction
	for from, open := r.At, 0; len(f.segments) < int(blocks); {
		switch err := r.next(&i); {
		case err != nil:
			return nil
		case i.op == opBlock || i.op == opLoop || i.op == opIf:
			open++
		case i.op == opEnd && open > 0:
			open--
		case i.op == opEnd:
			f.segments, from = append(f.segments, body[from:i.at]), i.end
		}
	}
	if !bytes.Equal(body[i.at:], goExit) {
		return nil
	}
	return f
}

// parts groups the segments. f may be nil.
func (f *goFunction) parts(size int) (all []part) {
	if f == nil {
		return nil
	}
	p, filled := part{goFunction: f}, 0
	for pc := 1; pc < len(f.table); pc++ {
		for _, segment := range f.segments[f.table[pc-1]:f.table[pc]] {
			filled += len(segment)
		}
		if filled >= size {
			p.end = uint32(pc)
			all, p.first, filled = append(all, p), p.end, 0
		}
	}
	p.end = uint32(len(f.table))
	return append(all, p)
}

func (f *goFunction) signature() []byte {
	results := append([]byte{typeI32, typeI32}, f.locals...)
	return wasmbin.AppendSized(wasmbin.AppendSized([]byte{typeFunc}, f.locals), results)
}

// getLocals pushes the locals from an index on.
func (f *goFunction) getLocals(c *code, from int) {
	for n := from; n < len(f.locals); n++ {
		c.get(uint32(n))
	}
}

// callParts returns the function that stands for the original. index is that of the first part.
func callParts(parts []part, index uint32) []byte {
	f := parts[0].goFunction
	c := &code{bytes: slices.Concat(f.declarations, goEntry, []byte{opLoop, blockEmpty})}
	for n, p := range slices.Backward(parts) {
		c.get(0)
		c.i32(int32(p.first))
		c.op(i32GeU, opIf, blockEmpty)
		c.get(0)
		c.i32(int32(p.first))
		c.op(i32Sub)
		f.getLocals(c, 1)
		c.bytes = wasmbin.AppendU32(append(c.bytes, opCall), index+uint32(n))
		for local := range slices.Backward(f.locals) {
			c.set(uint32(local))
		}
		c.op(opBrIf, 1, opReturn, opEnd)
	}
	c.op(opEnd, opUnreachable, opEnd)
	return c.bytes
}

// codeOfParts returns nil if a segment does what Go's code doesn't.
func codeOfParts(parts []part) (all [][]byte) {
	for _, p := range parts {
		code, ok := p.code()
		if !ok {
			return nil
		}
		all = append(all, code)
	}
	return all
}

// The labels around a part's segments, counted from its loop.
const labelLoop, labelUnwind, labelReturn, labelLeave = 0, 1, 2, 3

func (p part) code() (_ []byte, ok bool) {
	isLast, from, to := int(p.end) == len(p.table), p.table[p.first], uint32(len(p.segments))
	if !isLast {
		to = p.table[p.end]
	}
	c := &code{bytes: slices.Concat([]byte{0, opBlock, blockEmpty, opBlock, typeI32}, goLoop, bytes.Repeat(goBlock, int(to-from)))}
	c.bytes = wasmbin.AppendU32(append(c.bytes, goTable...), p.end-p.first-1)
	for _, segment := range p.table[p.first:p.end] {
		c.bytes = wasmbin.AppendU32(c.bytes, segment-from)
	}
	for n := from; n < to; n++ {
		c.op(opEnd)
		if !p.addSegment(c, p.segments[n], uint32(len(p.segments))-1-n, to-1-n) {
			return nil, false
		}
	}
	if !isLast {
		p.jump(c, p.end, 0)
	}
	c.op(goExit...)
	c.i32(0)
	p.getLocals(c, 0)
	c.op(opReturn, opEnd)
	c.i32(0)
	c.i32(1)
	p.getLocals(c, 0)
	c.op(opEnd)
	return c.bytes, true
}

// addSegment adds a segment around which the loop had some blocks, and now has others. It reports
// whether only jumps branch to the loop and its blocks, and nothing reads the pc of a jump.
func (p part) addSegment(c *code, segment []byte, had, has uint32) bool {
	var i, last, earlier instruction
	for r, open := readerAt(segment, 0), uint32(0); r.More(); earlier, last = last, i {
		if r.next(&i) != nil || len(c.bytes) > maxBody {
			return false
		}
		switch operand := readerAt(segment, i.at+1); i.op {
		case opBlock, opLoop, opIf:
			open++
		case opEnd:
			open--
		case opBrTable:
			return false
		case opLocalGet: // Go also swaps two operands with pc
			if i.index == 0 && (earlier.op != opLocalSet || earlier.index != 0 || last.op != opI32Const) {
				return false
			}
		case opReturn:
			c.bytes = wasmbin.AppendU32(append(c.bytes, opBr), open+has+labelReturn)
			continue
		case opBr, opBrIf:
			switch label := operand.U32(); {
			case label < open:
			case label == open+had+labelUnwind:
				c.bytes = wasmbin.AppendU32(append(c.bytes, i.op), open+has+labelUnwind)
				continue
			case label == open+had+labelLoop && i.op == opBr && earlier.op == opI32Const && last.op == opLocalSet && last.index == 0:
				c.bytes = c.bytes[:len(c.bytes)-(i.at-earlier.at)]
				p.jump(c, uint32(readerAt(segment, earlier.at+1).Signed(32)), open+has)
				continue
			default:
				return false
			}
		}
		c.op(segment[i.at:i.end]...)
	}
	return true
}

// jump adds a jump to a pc of the original function. loop is the label of the part's loop.
func (p part) jump(c *code, pc, loop uint32) {
	label := loop + labelLeave
	if pc >= p.first && pc < p.end {
		pc, label = pc-p.first, loop
	}
	c.i32(int32(pc))
	c.set(0)
	c.bytes = wasmbin.AppendU32(append(c.bytes, opBr), label)
}
