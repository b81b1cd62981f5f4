package meter

import (
	"slices"
	"strings"
	"unicode/utf8"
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
	r := &reader{bytes: body}
	name := string(r.take(r.u32()))
	switch {
	case r.err != nil: // the compiler reports the error
		return body, true
	case !r.more(): // at the end of a module, wazero would reject it
		return nil, false
	case strings.HasPrefix(name, ".debug_") || strings.HasPrefix(name, "reloc.") ||
		strings.HasPrefix(name, "metadata.code.") || name == "linking":
		return nil, false
	case name != "name":
		return body, true
	}
	out = appendSized(nil, []byte(name))
	for r.more() {
		id := r.byte()
		part := r.sized()
		if r.err != nil {
			return body, true // it was already unreadable
		}
		moved, ok := part.bytes, true
		switch id {
		case namesOfLocals, namesOfLabels: // traps don't show them, and the rewriting adds some
			continue
		case namesOfFunctions:
			moved, ok = m.functionNames(part)
		}
		if !ok {
			return body, true
		}
		out = appendSized(append(out, id), moved)
	}
	return out, true
}

// functionNames adjusts the indices of named functions.
func (m *module) functionNames(r *reader) (out []byte, ok bool) {
	n := r.count()
	out = appendU32(nil, n)
	for range n {
		out = appendU32(out, m.moved(r.u32()))
		from := r.at
		r.skipName()
		if r.err != nil {
			return nil, false
		}
		out = append(out, r.bytes[from:r.at]...)
	}
	return out, r.whole() == nil
}

// readable reports whether a name section is complete and valid UTF-8, and doesn't name more
// functions than a module can have.
func readable(body []byte) bool {
	r := &reader{bytes: body}
	r.skipName()
	for r.more() {
		id := r.byte()
		part := r.sized()
		var err error
		switch id {
		case nameOfModule:
			part.text()
			err = part.whole()
		case namesOfFunctions:
			n := part.count()
			if n > mostItems[secFunction].items {
				return false
			}
			for range n {
				part.u32()
				part.text()
			}
			err = part.whole()
		case namesOfLocals, namesOfLabels:
			for range part.count() {
				part.u32()
				for range part.count() {
					part.u32()
					part.text()
				}
			}
			err = part.whole()
		}
		if err != nil {
			return false
		}
	}
	return r.err == nil
}

// withoutModule removes the module's own name from a readable name section. wazero would put it
// before the names of functions in stack traces, where host functions have the names of theirs.
func withoutModule(body []byte) []byte {
	r := &reader{bytes: body}
	r.skipName()
	out := slices.Clone(body[:r.at])
	for r.more() {
		from := r.at
		id := r.byte()
		if r.sized(); id != nameOfModule {
			out = append(out, body[from:r.at]...)
		}
	}
	return out
}

// text reads a name, which must be UTF-8.
func (r *reader) text() string {
	name := r.take(r.u32())
	if !utf8.Valid(name) {
		r.fail(errText)
	}
	return string(name)
}

func (r *reader) skipName() { r.skip(r.u32()) }
