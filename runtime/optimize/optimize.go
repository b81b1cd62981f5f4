package optimize

import (
	"cmp"
	"slices"
)

// Passes is a set of passes.
type Passes uint8

// The passes, in the order in which they run. Tests can leave out each of them.
const (
	// Conditions removes the negation of a comparison, and conversions that undo each other.
	Conditions Passes = 1 << iota
	// Jumps replaces Go's jumps by branches to their targets.
	Jumps
	// Loops makes each cycle of such jumps a loop of its own. It needs Jumps.
	Loops
	// Entry lets a call skip the table that resumes a function of Go in its middle.
	Entry
	// Copies replaces short copies of memory, and short fills with zero, by loads and stores.
	Copies
	// Checks gives all accesses near one address the same value, so that they share bounds checks.
	Checks
	// Probes makes the first of these checks cover the others. It needs Checks, and changes no cost in
	// fuel. With guard pages, it would only add loads.
	Probes
	// Paths changes no code here. It makes package meter charge the longest path instead of all code.
	Paths

	// All has all passes.
	All = Conditions | Jumps | Loops | Entry | Copies | Checks | Probes | Paths
)

// MostLocals is the maximum number of locals that the passes add to a function.
const MostLocals = 3 + mostWrapped

// Function is a function that is being optimized. One value can hold one function after another,
// which saves allocations.
type Function struct {
	// Params is the number of parameters.
	Params uint32
	// Locals has the type of each other local. The passes append locals.
	Locals []byte
	// Code has all instructions, including the last end. It refers only to locals that exist, and its
	// blocks are balanced.
	Code []Instruction
	// Tables has the labels of each br_table, with the default last.
	Tables [][]uint32

	spare []Instruction
}

// Run runs passes, and reports whether the function has changed. Even without passes, it changes
// comparisons that wazero would get wrong.
func (f *Function) Run(passes Passes) bool {
	changed := passes&Conditions != 0 && f.simplifyConditions()
	changed = passes&Jumps != 0 && f.threadJumps(passes&Loops != 0) || changed
	changed = passes&Entry != 0 && f.skipTable() || changed
	changed = passes&Copies != 0 && f.unrollCopies() || changed
	changed = passes&Checks != 0 && f.mergeChecks(passes&Probes != 0) || changed
	return f.guardMasks() || changed
}

// addLocal adds a local of the type i32, and returns its index.
func (f *Function) addLocal() uint32 {
	f.Locals = append(f.Locals, typeI32)
	return f.Params + uint32(len(f.Locals)) - 1
}

// addTable returns a br_table with these labels.
func (f *Function) addTable(labels []uint32) Instruction {
	f.Tables = append(f.Tables, labels)
	return Instruction{Op: opBrTable, Index: uint32(len(f.Tables) - 1)}
}

// newCode returns an empty list for a pass that copies the code.
func (f *Function) newCode() []Instruction { return f.spare[:0] }

// replaceCode makes a list from newCode the code.
func (f *Function) replaceCode(code []Instruction) { f.Code, f.spare = code, f.Code }

// edit replaces Code[at:at+length].
type edit struct {
	at, length int
	code       []Instruction
}

// apply changes the code, and reports whether there are any edits.
func (f *Function) apply(edits []edit) bool {
	if len(edits) == 0 {
		return false
	}
	slices.SortFunc(edits, func(a, b edit) int { return cmp.Or(a.at-b.at, a.length-b.length) })
	code, done := f.newCode(), 0
	for _, e := range edits {
		code = append(append(code, f.Code[done:e.at]...), e.code...)
		done = e.at + e.length
	}
	f.replaceCode(append(code, f.Code[done:]...))
	return true
}
