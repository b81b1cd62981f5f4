package meter

import (
	"fmt"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// references replaces ref.func in code by constant globals. wazero 1.12.0 allocates memory each
// time that instruction runs, and keeps it as long as the guest. A loop would use up the host's
// memory.
type references struct {
	functions []uint32          // the function of each new global
	at        map[uint32]uint32 // the index in functions
	declared  map[uint32]bool   // functions of those that the module also names outside of its code
}

func newReferences() references {
	return references{at: map[uint32]uint32{}, declared: map[uint32]bool{}}
}

// need returns the number of a function's global among the new ones.
func (r *references) need(function uint32) uint32 {
	if _, known := r.at[function]; !known {
		r.at[function] = uint32(len(r.functions))
		r.functions = append(r.functions, function)
	}
	return r.at[function]
}

// check returns an error if the code refers to a function that wasn't declared for that. The new
// global would declare it, and make the module valid.
func (r *references) check() error {
	for _, function := range r.functions {
		if !r.declared[function] {
			return fmt.Errorf("ref.func refers to function %d, which is not declared for that", function)
		}
	}
	return nil
}

// referTo returns the new index of a function that an export, an element or a global names.
func (m *module) referTo(function uint32) uint32 {
	if _, needed := m.references.at[function]; needed {
		m.references.declared[function] = true
	}
	return m.moved(function)
}

// appendReferences appends the definitions of the new globals, which come last.
func (m *module) appendReferences(to []byte) []byte {
	for _, function := range m.references.functions {
		to = append(wasmbin.AppendU32(append(to, typeFuncref, 0, opRefFunc), m.moved(function)), opEnd)
	}
	return to
}

// reference returns the index of the nth new global.
func (m *module) reference(n uint32) uint32 {
	if m.inGo {
		return m.drawn() + 1 + n
	}
	return m.counter() + 1 + n
}
