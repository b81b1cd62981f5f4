package meter

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// The subsections of the name section.
const (
	nameOfModule     = 0
	namesOfFunctions = 1
	namesOfLocals    = 2
	namesOfLabels    = 3
)

// custom returns the new content of a custom section, and whether to keep the section. Sections
// that refer to offsets in the code are dropped, as the offsets change.
func (m *module) custom(body []byte) (out []byte, keep bool) {
	r := readerAt(body, 0)
	name := string(r.Take(r.U32()))
	switch {
	case r.Err != nil: // the compiler reports the error
		return body, true
	case !r.More(): // at the end of a module, wazero would reject it
		return nil, false
	case strings.HasPrefix(name, ".debug_") || strings.HasPrefix(name, "reloc.") ||
		strings.HasPrefix(name, "metadata.code.") || name == "linking":
		return nil, false
	case name != "name":
		return body, true
	}
	if m.named = true; !readable(body) {
		return body, true
	}
	return m.names(r), true
}

// names returns a section with the names of the module and of its functions, including the added
// ones. r has the subsections of a readable section. Traps show no other names.
func (m *module) names(r *reader) []byte {
	out := wasmbin.AppendSized(nil, []byte("name"))
	var functions []byte
	count := m.added()
	for r.More() {
		switch id, part := r.Byte(), r.sized(); id {
		case nameOfModule:
			out = wasmbin.AppendSized(append(out, id), part.Bytes)
		case namesOfFunctions:
			for range part.Count() {
				if index, name := part.U32(), part.sized(); m.checkFunction(index) == nil {
					functions, count = wasmbin.AppendSized(wasmbin.AppendU32(functions, m.moved(index)), name.Bytes), count+1
				}
			}
		}
	}
	for n := range m.added() {
		functions = wasmbin.AppendSized(wasmbin.AppendU32(functions, m.firstAdded()+n), []byte(Added))
	}
	return wasmbin.AppendSized(append(out, namesOfFunctions), append(wasmbin.AppendU32(nil, count), functions...))
}

// readable reports whether a name section is complete and valid UTF-8, and doesn't name more
// functions than a module can have.
func readable(body []byte) bool {
	r := readerAt(body, 0)
	r.skipName()
	for r.More() {
		id := r.Byte()
		part := r.sized()
		var err error
		switch id {
		case nameOfModule:
			part.text()
			err = part.whole()
		case namesOfFunctions:
			n := part.Count()
			if n > mostItems[secFunction].items {
				return false
			}
			for range n {
				part.U32()
				part.text()
			}
			err = part.whole()
		case namesOfLocals, namesOfLabels:
			for range part.Count() {
				part.U32()
				for range part.Count() {
					part.U32()
					part.text()
				}
			}
			err = part.whole()
		}
		if err != nil {
			return false
		}
	}
	return r.Err == nil
}

// withoutModule removes the module's own name from a readable name section. wazero would put it
// before the names of functions in stack traces, where host functions have the names of theirs.
func withoutModule(body []byte) []byte {
	r := readerAt(body, 0)
	r.skipName()
	out := slices.Clone(body[:r.At])
	for r.More() {
		from := r.At
		id := r.Byte()
		if r.sized(); id != nameOfModule {
			out = append(out, body[from:r.At]...)
		}
	}
	return out
}

// nameOf returns the name of a function that a module defines, or "".
func nameOf(wasm []byte, function int) string {
	m, _ := readHead(wasm)
	if m == nil {
		return ""
	}
	for index, name := range m.functionNamed {
		if index == m.importedFuncs+uint32(function) {
			return name
		}
	}
	return ""
}

// text reads a name, which must be UTF-8.
func (r *reader) text() string {
	name := r.Take(r.U32())
	if !utf8.Valid(name) {
		r.Fail(errText)
	}
	return string(name)
}

func (r *reader) skipName() { r.Take(r.U32()) }
