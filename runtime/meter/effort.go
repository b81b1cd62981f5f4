package meter

import "fmt"

// Limits on the effort of compiling a module. Browsers limit the size of a function to 7.6 MB, but
// wazero's effort depends on more than the size. The figures are for wazero 1.12.
const (
	// maxBody is the maximum size of a function in bytes. Compiling a function that consists of
	// calls takes 500 times its size in memory. The largest function of CPython has 106,184 bytes.
	maxBody = 2 << 20
	// maxCrossings limits the number of locals that a function reads in another block than it wrote
	// them, times the number of its branches. The compiler needs about 100 bytes per such local and
	// block: 20 KB with loops and a thousand locals took 1.6 GB. The highest value in QuickJS is
	// 126,825.
	maxCrossings = 4_000_000
	// maxBranching limits the square of a function's branches. The compile time may grow with it, to
	// several minutes at this limit: 50 KB of empty loops took longer than that. Most functions take
	// far less, so a whole module is only limited by the compiler's CPU time.
	maxBranching = 4_000_000_000
)

// TooLargeError is returned for a function that would take too long or too much memory to compile.
type TooLargeError struct {
	Function int    // index among the functions that the module defines
	Name     string // "" if the module has no names
	What     string
}

func (e *TooLargeError) Error() string {
	if e.Name != "" {
		return fmt.Sprintf("the function %.200q has %s", e.Name, e.What)
	}
	return fmt.Sprintf("function %d (not counting imports) has %s", e.Function, e.What)
}

// effort estimates the effort of compiling the functions of a module.
type effort struct {
	functions int
	locals    uint64
	squares   uint64 // sum of the squares of each function's branches
	block     uint32 // number of the current block of straight code
	began     uint32 // number of the first block of this function
	written   []uint32
	crosses   []uint32
}

// branching returns roughly how many branches an instruction adds. A loop counts as three, because
// of its metering.
func (i *instruction) branching() int {
	switch i.op {
	case opLoop:
		return 3
	case opBlock, opIf, opBr, opBrIf:
		return 1
	case opBrTable:
		return i.end - i.at // a label takes at least one byte
	}
	return 0
}

// add adds a function. body starts after the locals.
func (e *effort) add(body *reader) error {
	e.functions++
	if len(body.Bytes) > maxBody {
		return e.tooLarge("%d bytes, more than the limit of %d", len(body.Bytes), maxBody)
	}
	e.block++
	e.began = e.block
	branches, crossing := 0, 0
	for body.More() {
		at := body.At
		var i instruction
		if err := body.next(&i); err != nil { // reported later; assume one branch per byte
			branches += len(body.Bytes) - at
			break
		}
		branches += i.branching()
		switch i.op {
		case opBlock, opLoop, opIf, opElse, opEnd, opBr, opBrIf, opBrTable:
			e.block++
		case opLocalGet:
			if e.crossed(i.index) {
				crossing++
			}
		case opLocalSet, opLocalTee:
			if e.written = upTo(e.written, i.index); int(i.index) < len(e.written) {
				e.written[i.index] = e.block
			}
		}
	}
	if branches*crossing > maxCrossings {
		return e.tooLarge("%d branches and reads %d locals in other blocks than it writes them, "+
			"which would take too much memory to compile", branches, crossing)
	}
	square := uint64(branches) * uint64(branches)
	if e.squares += square; square > maxBranching {
		return e.tooLarge("%d branches, which would take minutes to compile", branches)
	}
	return nil
}

func (e *effort) tooLarge(what string, args ...any) error {
	return &TooLargeError{Function: e.functions - 1, What: fmt.Sprintf(what, args...)}
}

// crossed reports whether a local that is being read was written in another block, for the first
// time in this function.
func (e *effort) crossed(local uint32) bool {
	e.written, e.crosses = upTo(e.written, local), upTo(e.crosses, local)
	if int(local) >= len(e.crosses) || e.written[local] == e.block || e.crosses[local] >= e.began {
		return false
	}
	e.crosses[local] = e.block
	return true
}

// upTo extends a slice to include a local, if that index is possible.
func upTo(all []uint32, local uint32) []uint32 {
	if int(local) < len(all) || local >= 2*maxLocals { // parameters are locals, too
		return all
	}
	return append(all, make([]uint32, int(local)+1-len(all))...)
}
