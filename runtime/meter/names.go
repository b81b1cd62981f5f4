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
	out = wasmbin.AppendSized(nil, []byte(name))
	for r.More() {
		id := r.Byte()
		part := r.sized()
		if r.Err != nil {
			return body, true // it was already unreadable
		}
		moved, ok := part.Bytes, true
		switch id {
		case namesOfLocals, namesOfLabels: // traps don't show them, and the rewriting adds some
			continue
		case namesOfFunctions:
			moved, ok = m.functionNames(part)
		}
		if !ok {
			return body, true
		}
		out = wasmbin.AppendSized(append(out, id), moved)
	}
	return out, true
}

// functionNames adjusts the indices of named functions.
func (m *module) functionNames(r *reader) (out []byte, ok bool) {
	n := r.Count()
	out = wasmbin.AppendU32(nil, n)
	for range n {
		out = wasmbin.AppendU32(out, m.moved(r.U32()))
		from := r.At
		r.skipName()
		if r.Err != nil {
			return nil, false
		}
		out = append(out, r.Bytes[from:r.At]...)
	}
	return out, r.whole() == nil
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

// text reads a name, which must be UTF-8.
func (r *reader) text() string {
	name := r.Take(r.U32())
	if !utf8.Valid(name) {
		r.Fail(errText)
	}
	return string(name)
}

func (r *reader) skipName() { r.Take(r.U32()) }
