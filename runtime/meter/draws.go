package meter

import (
	"slices"
	"strings"
)

// Drawn is the name under which a rewritten module in Go exports another global for the host. It
// becomes 1 when a program gets a random number or the time from Go's runtime. The program may keep
// it, for example as the seed of its own generator. Modules without function names lack the global.
const Drawn = HostModule + "/drawn"

// The generator of Go's runtime is runtime.rand. The runtime calls it for hash tables, and the
// compiler inserts calls where programs create maps. Programs get its numbers from functions of
// these packages, or from the others below. Go's linker replaces the slashes in names.
//
// The garbage collector asks for the time, too, but not through the functions below.
var (
	drawingPackages  = []string{"math_rand.", "math_rand_v2.", "hash_maphash.", "os.", "net."}
	drawingFunctions = []string{
		"runtime.fastrand", "runtime.fastrandn", "runtime.fastrand64", "runtime.randn",
		"time.Now", "time.runtimeNow", "syscall.clock_time_get",
	}
)

const goGenerator = "runtime.rand"

// findDraws finds the functions that set the global Drawn.
func (m *module) findDraws() {
	var source uint32
	for index, name := range m.functionNamed {
		if name == goGenerator {
			source, m.inGo = index, true
		}
	}
	if !m.inGo {
		return
	}
	for index, name := range m.functionNamed {
		if index < m.importedFuncs || int(index-m.importedFuncs) >= len(m.functions) {
			continue
		}
		f := &m.functions[index-m.importedFuncs]
		f.draws = slices.Contains(drawingFunctions, name) || f.calls(source) &&
			slices.ContainsFunc(drawingPackages, func(p string) bool { return strings.HasPrefix(name, p) })
	}
}

// functionNamed is an iterator over the functions that have a name.
func (m *module) functionNamed(yield func(index uint32, name string) bool) {
	for _, s := range m.sections {
		r := readerAt(s.body, 0)
		if s.id != secCustom || r.text() != "name" {
			continue
		}
		for r.More() {
			id := r.Byte()
			part := r.sized()
			if id != namesOfFunctions {
				continue
			}
			for range part.Count() {
				if index, name := part.U32(), part.text(); part.Err != nil || !yield(index, name) {
					return
				}
			}
		}
	}
}

// calls reports whether the function calls another one by its index.
func (f *function) calls(index uint32) bool {
	return slices.ContainsFunc(f.charges, func(c charge) bool { return slices.Contains(c.leafs, index) })
}

// drawn is the index of the global Drawn.
func (m *module) drawn() uint32 { return m.counter() + 1 }
