package optimize

import "slices"

// dispatch is the form that Go gives to a function with jumps:
//
//	loop
//	  block … block
//	    local.get pc  br_table
//	  end  segment 0
//	  end  segment 1 …
//	end
//
// A jump is "i32.const, local.set pc, br" to the loop. The table also resumes a goroutine in any
// segment, because pc is a parameter.
type dispatch struct {
	from, to int // the loop is Code[from:to]
	pc       uint32
	table    []uint32 // the segment for each value of pc, with the default last
	segments []segment
}

// segment is the code from one target of the table to the next.
type segment struct {
	from, to int // in Code, without the end
	// next has the segments that it jumps to. If it can run into the following one, that is last.
	next   []int
	runsOn bool
}

// The number of instructions in a jump, and in an if that has nothing else.
const jumpLength, ifJumpLength = 3, 5

// findDispatch returns the first loop of the function, if it has Go's form. Each call must reach
// it: the others would pay fuel for the code that leaves the loop.
func (f *Function) findDispatch() (d dispatch, ok bool) {
	d.from = slices.IndexFunc(f.Code, func(i Instruction) bool {
		return i.Op == opLoop || i.Op == opIf || i.Op == opBrIf || i.leaves()
	})
	if d.from < 0 || f.Code[d.from].Op != opLoop || !f.Code[d.from].Void {
		return d, false
	}
	blocks, ok := f.tableAfter(d.from + 1)
	if !ok {
		return d, false
	}
	at := d.from + 1 + blocks
	d.pc, d.table = f.Code[at].Index, f.Tables[f.Code[at+1].Index]
	for _, label := range d.table {
		if label >= uint32(blocks) {
			return d, false
		}
	}
	at += 3 // behind the end of the innermost block
	d.segments = make([]segment, blocks)
	for n := range d.segments {
		if !f.readSegment(&d, n, at) {
			return d, false
		}
		at = d.segments[n].to + 1
	}
	d.to = at
	return d, f.onlyTableReads(d)
}

// tableAfter reports whether Code[at:] begins with blocks, "local.get, br_table" and an end. It
// returns the number of blocks.
func (f *Function) tableAfter(at int) (blocks int, ok bool) {
	code := f.Code[at:]
	for blocks < len(code) && code[blocks].Op == opBlock && code[blocks].Void {
		blocks++
	}
	return blocks, blocks > 0 && begins(code[blocks:], opLocalGet, opBrTable, opEnd)
}

// begins reports whether code begins with these instructions.
func begins(code []Instruction, ops ...byte) bool {
	if len(code) < len(ops) {
		return false
	}
	for n, op := range ops {
		if code[n].Op != op {
			return false
		}
	}
	return true
}

// readSegment reads segment n. It reports whether only jumps branch to the loop or its blocks.
func (f *Function) readSegment(d *dispatch, n, from int) bool {
	s := &d.segments[n]
	s.from, s.runsOn = from, true
	depth := uint32(0)
	own := func(label uint32) bool { return label >= depth && label <= depth+d.blocksAround(n) }
	for s.to = from; depth > 0 || f.Code[s.to].Op != opEnd; s.to++ {
		if target, ok := d.jumpAt(f.Code[s.to:], depth+d.blocksAround(n)); ok {
			s.next = append(s.next, target)
			s.to += jumpLength - 1
			s.runsOn = s.runsOn && depth > 0
			continue
		}
		i := f.Code[s.to]
		switch {
		case i.opens():
			depth++
		case i.Op == opEnd:
			depth--
		case i.Op == opElse && depth == 0, (i.Op == opBr || i.Op == opBrIf) && own(i.Index):
			return false
		case i.Op == opBrTable:
			for _, label := range f.Tables[i.Index] {
				if own(label) {
					return false
				}
			}
		}
		s.runsOn = s.runsOn && (depth > 0 || !i.leaves())
	}
	if s.runsOn && n+1 < len(d.segments) {
		s.next = append(s.next, n+1)
	}
	return true
}

// blocksAround returns the number of blocks that are still open in segment n.
func (d *dispatch) blocksAround(n int) uint32 { return uint32(len(d.segments) - 1 - n) }

// jumpAt returns the target if code begins with a jump. loop is the label of the loop there.
func (d *dispatch) jumpAt(code []Instruction, loop uint32) (target int, ok bool) {
	if !begins(code, opI32Const, opLocalSet, opBr) || code[1].Index != d.pc || code[2].Index != loop {
		return 0, false
	}
	return int(d.table[min(code[0].Value, uint32(len(d.table)-1))]), true
}

// onlyTableReads reports whether jumps needn't set pc. Go also uses pc to swap two operands, as
// "local.set, i32.const, local.get", which doesn't depend on an earlier value.
func (f *Function) onlyTableReads(d dispatch) bool {
	for n := d.segments[0].from; n < len(f.Code); n++ {
		if f.Code[n].Op == opLocalGet && f.Code[n].Index == d.pc &&
			(!begins(f.Code[n-2:], opLocalSet, opI32Const) || f.Code[n-2].Index != d.pc) {
			return false
		}
	}
	return true
}
