package optimize

import "slices"

// threader is the pass [Jumps]. It writes the segments of a dispatch as units. Each level of units
// has the form of the original: one block for each unit, and a table in the innermost block.
//
// A jump forward is a branch out of a block, and a jump backward is a branch to a loop. The tables
// remain for goroutines that resume. They lead from level to level, and the new local target tells
// them where. It is 0 for the first segment of a loop.
type threader struct {
	*Function
	dispatch
	out    []Instruction
	target uint32
	// place is the position of each segment in the new order.
	place []int
	// levels has the function and the open loops, innermost last.
	levels []level
	// open is the number of blocks and loops that the threader has opened.
	open uint32
	// nested is true if the pass [Loops] has made the loops. Then jumps lead into the middle of a loop
	// only at the segments in sides.
	nested bool
	sides  []int
}

// level is a list of units that is being written.
type level struct {
	units []unit
	// starts has the place of each unit's first segment, and then the place behind the last unit.
	starts []int
	// base is the number of open blocks around those of the units. It includes the loop.
	base    uint32
	current int // the unit that is being written, or -1
}

// threadJumps runs the pass [Jumps], and the pass [Loops] if asked to.
func (f *Function) threadJumps(loops bool) bool {
	d, ok := f.findDispatch()
	if !ok {
		return false
	}
	t := &threader{Function: f, dispatch: d, target: f.addLocal(), place: make([]int, len(d.segments))}
	var units []unit
	if loops {
		units, t.sides, t.nested = inLoops(d.segments, int(d.table[0]))
	}
	if !t.nested {
		units = inOneLoop(d.segments)
	}
	t.number(units, 0)

	t.out = append(f.newCode(), f.Code[:d.from]...)
	t.begin(opBlock) // the last segment runs out of it
	t.writeUnits(units, t.writeFirstTable)
	t.end()
	f.replaceCode(append(t.out, f.Code[d.to:]...))
	return true
}

// number sets the places of the segments in units, and returns the next place.
func (t *threader) number(units []unit, next int) int {
	for _, u := range units {
		if u.body != nil {
			next = t.number(u.body, next)
		} else {
			t.place[u.segment] = next
			next++
		}
	}
	return next
}

func (t *threader) write(code ...Instruction) { t.out = append(t.out, code...) }

func (t *threader) begin(op byte) {
	t.write(added(op, 0))
	t.open++
}

func (t *threader) end() {
	t.write(added(opEnd, 0))
	t.open--
}

// writeUnits writes a level. writeTable writes the code that branches to one of the units.
func (t *threader) writeUnits(units []unit, writeTable func()) {
	l := level{units: units, base: t.open, current: -1}
	for _, u := range units {
		l.starts = append(l.starts, t.place[u.segment])
		t.begin(opBlock)
	}
	last := units[len(units)-1]
	for last.body != nil {
		last = last.body[len(last.body)-1]
	}
	l.starts = append(l.starts, t.place[last.segment]+1)
	t.levels = append(t.levels, l)

	writeTable()
	for n, u := range units {
		t.end()
		t.levels[len(t.levels)-1].current = n
		if u.body == nil {
			t.writeSegment(u.segment)
			continue
		}
		t.begin(opLoop)
		t.writeUnits(u.body, t.writeLoopTable)
		t.end()
	}
	t.levels = t.levels[:len(t.levels)-1]
}

// route returns the branch that leads to a place, and the value that target needs for it, if any.
func (t *threader) route(place int) (label, target uint32, needsTarget bool) {
	n := len(t.levels) - 1
	for place < t.levels[n].starts[0] || place >= t.levels[n].starts[len(t.levels[n].units)] {
		n--
	}
	l := &t.levels[n]
	u, isFirst := slices.BinarySearch(l.starts, place)
	if !isFirst {
		u--
	}
	if u <= l.current {
		label, isFirst, needsTarget = t.open-l.base, place == l.starts[0], true
	} else {
		label, needsTarget = t.open-l.base-uint32(len(l.units)-u), l.units[u].body != nil
	}
	if isFirst {
		return label, 0, needsTarget
	}
	return label, uint32(place), needsTarget
}

// writeJump writes a br or br_if to a place. depth is the number of the segment's own open blocks.
func (t *threader) writeJump(branch Instruction, place int, depth uint32) {
	label, target, needsTarget := t.route(place)
	if needsTarget {
		t.write(constant(target), added(opLocalSet, t.target))
	}
	branch.Index = label + depth
	t.write(branch)
}

// writeFirstTable writes the original table. It reaches a segment in a loop through a jump.
func (t *threader) writeFirstTable() {
	var inLoops []int      // the places that need such a jump
	jumps := map[int]int{} // their indices
	for _, s := range t.table {
		_, _, needsTarget := t.route(t.place[s])
		if _, known := jumps[t.place[s]]; needsTarget && !known {
			jumps[t.place[s]] = len(inLoops)
			inLoops = append(inLoops, t.place[s])
		}
	}
	for range inLoops {
		t.begin(opBlock)
	}
	labels := make([]uint32, len(t.table))
	for n, s := range t.table {
		if jump, ok := jumps[t.place[s]]; ok {
			labels[n] = uint32(jump)
		} else {
			labels[n], _, _ = t.route(t.place[s])
		}
	}
	t.write(added(opLocalGet, t.pc), t.addTable(labels))
	for _, place := range inLoops {
		t.end()
		t.writeJump(added(opBr, 0), place, 0)
	}
}

// writeLoopTable writes the code at the top of a loop that branches to target.
func (t *threader) writeLoopTable() {
	l := &t.levels[len(t.levels)-1]
	first, behind := l.starts[0], l.starts[len(l.units)]
	if behind-first == 1 {
		return
	}
	t.write(added(opLocalGet, t.target), added(opI32Eqz, 0), added(opBrIf, 0))
	for _, s := range t.sides {
		if place := t.place[s]; place >= first && place < behind {
			label, _, _ := t.route(place)
			t.write(added(opLocalGet, t.target), constant(uint32(place)), added(opI32Eq, 0), added(opBrIf, label))
		}
	}
	if t.nested {
		t.clearLocals(l.units)
	}
	labels := make([]uint32, behind-first)
	for n := range labels {
		labels[n], _, _ = t.route(first + n)
	}
	table := t.addTable(labels)
	table.Added = true
	t.write(added(opLocalGet, t.target), constant(uint32(first)), added(opI32Sub, 0), table)
}

// clearLocals sets the locals that a loop changes to zero, for a call that resumes in the loop.
// They are zero anyway, but the compiler doesn't know that, and would keep them through each
// iteration.
func (t *threader) clearLocals(units []unit) {
	skip := map[uint32]bool{}
	for _, i := range t.Code[:t.from] {
		if i.writes() {
			skip[i.Index] = true
		}
	}
	var visit func(units []unit)
	visit = func(units []unit) {
		for _, u := range units {
			if u.body != nil {
				visit(u.body)
				continue
			}
			for _, i := range t.Code[t.segments[u.segment].from:t.segments[u.segment].to] {
				if !i.writes() || i.Index < t.Params || skip[i.Index] {
					continue
				}
				skip[i.Index] = true
				if op, ok := constants[t.Locals[i.Index-t.Params]]; ok {
					t.write(added(op, 0), added(opLocalSet, i.Index))
				}
			}
		}
	}
	visit(units)
}

// constants has the instruction for a constant of each type of number.
var constants = map[byte]byte{typeI32: opI32Const, typeI64: opI64Const, typeF32: opF32Const, typeF64: opF64Const}

// writeSegment writes segment n, and makes it continue with the code that followed it.
func (t *threader) writeSegment(n int) {
	switch l, isLast := &t.levels[len(t.levels)-1], n+1 == len(t.segments); {
	case !t.segments[n].runsOn:
		t.writeCode(n)
	case !isLast && l.current+1 < len(l.units) && l.starts[l.current+1] == t.place[n+1]:
		t.writeCode(n)
		if l.units[l.current+1].body != nil {
			t.write(constant(0), added(opLocalSet, t.target))
		}
	default:
		t.begin(opBlock) // code that leaves values on the stack must stay invalid
		t.writeCode(n)
		t.end()
		if isLast {
			t.write(added(opBr, t.open-1))
		} else {
			t.writeJump(added(opBr, 0), t.place[n+1], 0)
		}
	}
}

// writeCode writes segment n with its jumps replaced.
func (t *threader) writeCode(n int) {
	s, depth := t.segments[n], uint32(0)
	// moved returns the new label of a block that was, and is, not part of the dispatch.
	moved := func(label uint32) uint32 {
		if label < depth {
			return label
		}
		return label - (t.blocksAround(n) + 1) + t.open
	}
	for code := t.Code[s.from:s.to]; len(code) > 0; {
		i, length := code[0], 1
		loop := depth + t.blocksAround(n)
		if to, ok := t.jumpAt(code, loop); ok {
			t.writeJump(Instruction{Op: opBr}, t.place[to], depth)
			length = jumpLength
		} else if to, ok := t.ifJumpAt(code, loop); ok {
			t.writeJump(Instruction{Op: opBrIf}, t.place[to], depth)
			length = ifJumpLength
		} else {
			t.write(t.withLabels(i, moved))
			if i.opens() {
				depth++
			} else if i.Op == opEnd {
				depth--
			}
		}
		code = code[length:]
	}
}

// ifJumpAt is like jumpAt, for an if that has nothing but a jump.
func (t *threader) ifJumpAt(code []Instruction, loop uint32) (target int, ok bool) {
	if code[0].Op != opIf || !code[0].Void || len(code) < ifJumpLength || code[ifJumpLength-1].Op != opEnd {
		return 0, false
	}
	return t.jumpAt(code[1:], loop+1)
}

// withLabels returns an instruction with its labels changed, if it has any.
func (f *Function) withLabels(i Instruction, change func(uint32) uint32) Instruction {
	switch i.Op {
	case opBr, opBrIf:
		return Instruction{Op: i.Op, Index: change(i.Index)}
	case opBrTable:
		labels := slices.Clone(f.Tables[i.Index])
		for n, label := range labels {
			labels[n] = change(label)
		}
		return f.addTable(labels)
	}
	return i
}
