package meter

import (
	"fmt"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// write returns the rewritten module.
func (m *module) write() ([]byte, error) {
	size := 0
	for _, s := range m.sections {
		size += len(s.body)
	}
	out := append(make([]byte, 0, size+size/4), header...) // it grows by about a sixth
	// Sections that the module lacks are created where they belong.
	made := map[byte]bool{}
	ensure := func(before int) {
		for _, id := range []byte{secType, secImport, secGlobal, secExport} {
			if order[id] < before && !made[id] {
				made[id] = true
				out = wasmbin.AppendSection(out, id, m.rewritten(id, nil))
			}
		}
	}
	for _, s := range m.sections {
		if s.id == secCustom {
			body, keep := m.custom(s.body)
			if keep {
				out = wasmbin.AppendSection(out, s.id, body)
			}
			continue
		}
		if s.id == secCount && !m.refersToData && *m.counted == m.segments {
			continue // it isn't needed, and merging changes the number
		}
		ensure(order[s.id])
		made[s.id] = true
		var err error
		if out, err = m.appendSection(out, s); err != nil {
			return nil, fmt.Errorf("section %d: %w", s.id, err)
		}
	}
	if !m.named && m.added() > 0 {
		out = wasmbin.AppendSection(out, secCustom, m.names(readerAt(nil, 0)))
	}
	return out, nil
}

// appendSection appends a rewritten section. The code is written in place, because it is large.
func (m *module) appendSection(out []byte, s section) ([]byte, error) {
	if s.id != secCode {
		body, err := m.section(s)
		return wasmbin.AppendSection(out, s.id, body), err
	}
	at := len(out)
	out = m.appendCode(out)
	return slices.Insert(out, at, wasmbin.AppendU32([]byte{secCode}, uint32(len(out)-at))...), m.references.check()
}

// section returns the new content of a section.
func (m *module) section(s section) ([]byte, error) {
	r := readerAt(s.body, 0)
	switch s.id {
	case secType, secImport, secFunction:
		return m.rewritten(s.id, s.body), nil
	case secGlobal:
		moved, err := m.moveGlobals(r)
		return m.rewritten(s.id, moved), err
	case secExport:
		moved, err := m.exports(r)
		return m.rewritten(s.id, moved), err
	case secStart:
		start := r.U32()
		if err := m.checkFunction(start); err != nil {
			return nil, err
		}
		return wasmbin.AppendU32(nil, m.moved(start)), r.whole()
	case secElement:
		return m.elements(r)
	case secData:
		return m.writeData(s.body)
	case secCount:
		return wasmbin.AppendU32(nil, m.data.moved(r.U32())), r.whole()
	}
	return s.body, nil
}

// rewritten returns a section with the additions for metering at its end. The section has already
// been checked.
func (m *module) rewritten(id byte, body []byte) []byte {
	r := readerAt(body, 0)
	var n uint32
	if len(body) > 0 {
		n = r.U32()
	}
	rest := body[r.At:]
	types := uint32(len(m.params))
	switch id {
	case secType: // the host's function, the functions for pieces, and the one for countdowns
		out := append(wasmbin.AppendU32(nil, n+2+uint32(len(pieceTypes))), rest...)
		out = append(out, typeFunc, 1, typeI64, 1, typeI64)
		for _, what := range pieceTypes {
			out = append(out, typeFunc, 3, typeI32, what, typeI32, 0)
		}
		return append(out, typeFunc, 0, 0)
	case secImport:
		out := append(wasmbin.AppendU32(nil, n+1), rest...)
		out = wasmbin.AppendSized(wasmbin.AppendSized(out, []byte(HostModule)), []byte(HostRefill))
		return wasmbin.AppendU32(append(out, 0), types)
	case secGlobal:
		more := []byte{typeI64, 1, opI64Const, 0, opEnd}
		if m.inGo {
			n++
			more = append(more, typeI32, 1, opI32Const, 0, opEnd)
		}
		n += uint32(len(m.references.functions))
		return m.appendReferences(append(append(wasmbin.AppendU32(nil, n+1), rest...), more...))
	case secExport:
		more := uint32(len(m.mutable)) + 1
		if m.lasting != "" {
			more++
		}
		if m.inGo {
			more++
		}
		out := append(wasmbin.AppendU32(nil, n+more), rest...)
		if m.inGo {
			out = wasmbin.AppendU32(append(wasmbin.AppendSized(out, []byte(Drawn)), KindGlobal), m.drawn())
		}
		if m.lasting != "" {
			out = wasmbin.AppendU32(append(wasmbin.AppendSized(out, []byte(Lasting(m.lasting))), KindGlobal), m.counter())
		}
		for n, global := range m.mutable {
			out = wasmbin.AppendU32(append(wasmbin.AppendSized(out, []byte(Global(n))), KindGlobal), global)
		}
		return wasmbin.AppendU32(append(wasmbin.AppendSized(out, []byte(Counter)), KindGlobal), m.counter())
	default: // secFunction
		out := append(wasmbin.AppendU32(nil, n+m.added()), rest...)
		for _, p := range m.pieces {
			out = wasmbin.AppendU32(out, types+1+uint32(slices.Index(pieceTypes, p.what)))
		}
		if m.hasCountdowns() {
			out = wasmbin.AppendU32(out, types+1+uint32(len(pieceTypes)))
		}
		return out
	}
}

// moveGlobals adjusts function indices in the initial values of globals.
func (m *module) moveGlobals(r *reader) ([]byte, error) {
	n := r.Count()
	out := wasmbin.AppendU32(nil, n)
	for range n {
		out = append(out, r.Take(2)...)
		var err error
		if out, err = m.expression(out, r); err != nil {
			return nil, err
		}
	}
	return out, r.whole()
}

func (m *module) exports(r *reader) ([]byte, error) {
	n := r.Count()
	out := wasmbin.AppendU32(nil, n)
	for range n {
		name := r.Take(r.U32())
		if reserved(string(name)) {
			return nil, ErrReserved
		}
		out = wasmbin.AppendSized(out, name)
		kind, index := r.Byte(), r.U32()
		var err error
		switch kind {
		case 0:
			err = m.checkFunction(index)
			index = m.referTo(index)
		case 3:
			err = m.checkGlobal(index)
		}
		if err != nil && r.Err == nil {
			return nil, err
		}
		out = wasmbin.AppendU32(append(out, kind), index)
	}
	return out, r.whole()
}

// segment describes an element segment (WebAssembly 2.0, section 5.5.12). Declarative segments
// count as passive.
type segment struct {
	flags                          uint32
	passive, explicit, expressions bool
	table                          uint32
}

func (r *reader) segment() segment {
	flags := r.U32()
	if flags > 7 {
		r.Fail(fmt.Errorf("an element segment with flags %d is not part of WebAssembly 2.0", flags))
	}
	s := segment{flags: flags, passive: flags&1 != 0, explicit: flags&2 != 0, expressions: flags&4 != 0}
	if s.explicit && !s.passive {
		s.table = r.U32()
	}
	return s
}

// elements adjusts function indices in element segments.
func (m *module) elements(r *reader) ([]byte, error) {
	n := r.Count()
	out := wasmbin.AppendU32(nil, n)
	for range n {
		s := r.segment()
		out = wasmbin.AppendU32(out, s.flags)
		if !s.passive {
			if s.explicit {
				out = wasmbin.AppendU32(out, s.table)
			}
			var err error
			if out, err = m.expression(out, r); err != nil {
				return nil, err
			}
		}
		if s.passive || s.explicit {
			out = append(out, r.Byte()) // the kind or type
		}
		count := r.Count()
		out = wasmbin.AppendU32(out, count)
		for range count {
			if s.expressions {
				var err error
				if out, err = m.expression(out, r); err != nil {
					return nil, err
				}
				continue
			}
			index := r.U32()
			if err := m.checkFunction(index); err != nil && r.Err == nil {
				return nil, err
			}
			out = wasmbin.AppendU32(out, m.referTo(index))
		}
	}
	return out, r.whole()
}

// expression appends a constant expression with adjusted function indices.
func (m *module) expression(to []byte, r *reader) ([]byte, error) {
	for {
		var i instruction
		err := r.next(&i)
		if err == nil {
			err = m.check(&i)
		}
		if err != nil {
			return nil, err
		}
		if i.op == opRefFunc {
			to = wasmbin.AppendU32(append(to, opRefFunc), m.referTo(i.index))
		} else {
			to = append(to, r.Bytes[i.at:i.end]...)
		}
		if i.op == opEnd {
			return to, nil
		}
	}
}

func (m *module) appendCode(out []byte) []byte {
	out = wasmbin.AppendU32(out, uint32(len(m.functions))+m.added())
	var body []byte
	for at := range m.functions {
		body = m.functions[at].write(body[:0], m)
		out = wasmbin.AppendSized(out, body)
	}
	for _, p := range m.pieces {
		out = wasmbin.AppendSized(out, p.function(m))
	}
	if m.hasCountdowns() {
		out = wasmbin.AppendSized(out, m.refilling())
	}
	return out
}

func (m *module) hasCountdowns() bool { return m.countsDown && len(m.functions) > 0 }

// firstAdded returns the index of the first function that the rewriting appends.
func (m *module) firstAdded() uint32 { return uint32(len(m.types)) + 1 }

// added returns the number of such functions.
func (m *module) added() uint32 {
	if m.hasCountdowns() {
		return uint32(len(m.pieces)) + 1
	}
	return uint32(len(m.pieces))
}
