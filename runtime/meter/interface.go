package meter

import (
	"bytes"
	"iter"
)

// Interface gives access to a module's imports and exports without decoding its code. The module
// must have passed [Bound].
type Interface struct {
	types            []byte
	typeAt           []uint32 // where each type begins in types
	imports, exports []byte
}

// Import is a function, table, memory or global that a module imports.
type Import struct {
	Module, Name    string
	Kind            byte   // KindFunction and so on
	Params, Results []byte // value types of a function
}

// The kinds of imports and exports.
const (
	KindFunction = 0
	KindTable    = 1
	KindMemory   = 2
	KindGlobal   = 3
)

// ReadInterface finds the sections that describe a module's imports and exports.
func ReadInterface(module []byte) *Interface {
	i := &Interface{}
	for r := readerAt(module, len(header)); r.More(); {
		id := r.Byte()
		switch body := r.sized().Bytes; id {
		case secType:
			i.types = body
		case secImport:
			i.imports = body
		case secExport:
			i.exports = body
		}
	}
	r := readerAt(i.types, 0)
	for range r.items() {
		i.typeAt = append(i.typeAt, uint32(r.At))
		r.signature()
	}
	return i
}

// Imports returns the imports in the order of the module.
func (i *Interface) Imports() iter.Seq[Import] {
	return func(yield func(Import) bool) {
		r := readerAt(i.imports, 0)
		for range r.items() {
			imported := Import{Module: string(r.Take(r.U32())), Name: string(r.Take(r.U32()))}
			at := r.At
			r.imported()
			kind := readerAt(r.Bytes, at)
			imported.Kind = kind.Byte()
			if imported.Kind == KindFunction {
				imported.Params, imported.Results = i.signature(kind.U32())
			}
			if !yield(imported) {
				return
			}
		}
	}
}

// signature returns the parameters and results of a type, or nothing if the module lacks that type.
// The compiler reports that.
func (i *Interface) signature(index uint32) (params, results []byte) {
	if uint64(index) >= uint64(len(i.typeAt)) {
		return nil, nil
	}
	r := readerAt(i.types, int(i.typeAt[index]))
	return r.signature()
}

// ExportsFunction reports whether the module exports a function under a name.
func (i *Interface) ExportsFunction(name string) bool {
	r := readerAt(i.exports, 0)
	for range r.items() {
		exported, kind := r.Take(r.U32()), r.Byte()
		r.U32()
		if kind == KindFunction && bytes.Equal(exported, []byte(name)) {
			return true
		}
	}
	return false
}

// items reads the number of items in a section, which is 0 if the module lacks the section.
func (r *reader) items() uint32 {
	if !r.More() {
		return 0
	}
	return r.Count()
}

// signature reads a function type.
func (r *reader) signature() (params, results []byte) {
	r.Byte()
	return r.Take(r.U32()), r.Take(r.U32())
}

// Memories returns the number of memories that a valid module defines.
func Memories(module []byte) int {
	for r := readerAt(module, len(header)); r.More(); {
		if id, body := r.Byte(), r.sized(); id == secMemory {
			return int(body.U32())
		}
	}
	return 0
}
