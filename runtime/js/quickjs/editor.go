package quickjs

import (
	"bytes"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// editor changes the functions of the engine's module, which it finds by their names. The module
// is pinned, so the methods panic if it doesn't fit.
type editor struct {
	order    []byte          // the ids of the sections
	sections map[byte][]byte // the only custom one has the names
	types    []signature
	imports  uint32 // how many there are
	host     uint32 // the index of our import
	defined  []definition
	indices  map[string]uint32
	table    []uint32 // the index of each function with a C pointer, which begin at 1
}

type signature struct{ params, results []byte }

type definition struct {
	typeIndex uint32
	body      []byte
}

// The ids of sections.
const secCustom, secType, secImport, secFunction, secTable, secExport, secElement, secCode = 0, 1, 2, 3, 4, 7, 9, 10

// onlySegment begins the section of elements.
var onlySegment = []byte{1, 0, opConst, 1, opEnd}

func newEditor(module []byte) *editor {
	m := &editor{sections: map[byte][]byte{}, indices: map[string]uint32{}}
	for r := (wasmbin.Reader{Bytes: module, At: wasmbin.HeaderSize}); r.More(); {
		if id, body := r.Byte(), r.Sized().Bytes; id != secCustom || bytes.HasPrefix(body, sized("name")) {
			m.order, m.sections[id] = append(m.order, id), body
		}
	}
	readList(m.sections[secType], func(_ uint32, r *wasmbin.Reader) {
		r.Byte()
		m.types = append(m.types, signature{r.Sized().Bytes, r.Sized().Bytes})
	})
	readList(m.sections[secImport], func(n uint32, r *wasmbin.Reader) {
		if m.imports++; bytes.HasPrefix(r.Rest(), []byte(replacedImport)) {
			m.host = n
		}
		_, _, _, _ = r.Sized(), r.Sized(), r.Byte(), r.U32() // all are functions
	})
	readList(m.sections[secFunction], func(_ uint32, r *wasmbin.Reader) { m.define(definition{typeIndex: r.U32()}) })
	readList(m.sections[secCode], func(n uint32, r *wasmbin.Reader) { m.defined[n].body = r.Sized().Bytes })
	elements, ok := bytes.CutPrefix(m.sections[secElement], onlySegment)
	if !ok {
		panic("the engine's table has another layout")
	}
	readList(elements, func(_ uint32, r *wasmbin.Reader) { m.table = append(m.table, r.U32()) })
	m.readNames()
	return m
}

func (m *editor) readNames() {
	const ofFunctions = 1
	names := wasmbin.Reader{Bytes: m.sections[secCustom]}
	for names.Sized(); names.More(); {
		if id, part := names.Byte(), names.Sized(); id == ofFunctions {
			readList(part.Bytes, func(_ uint32, r *wasmbin.Reader) {
				index := r.U32()
				m.indices[string(r.Sized().Bytes)] = index
			})
		}
	}
}

func (m *editor) index(name string) uint32 {
	index, ok := m.indices[name]
	if !ok {
		panic("the engine has no function " + name)
	}
	return index
}

func (m *editor) call(name string, args ...code) code { return call(m.index(name), args...) }

// pointer returns the C pointer of a function.
func (m *editor) pointer(function uint32) int {
	if !slices.Contains(m.table, function) {
		m.table = append(m.table, function)
	}
	return slices.Index(m.table, function) + 1
}

// oneLocal declares the number that follows the parameters in each function that we write.
var oneLocal = []byte{1, 1, i32}

// add adds a function, and returns its index.
func (m *editor) add(s signature, body ...code) uint32 {
	m.types = append(m.types, s)
	return m.define(definition{uint32(len(m.types) - 1), apply(opEnd, oneLocal, slices.Concat(body...))})
}

func (m *editor) define(d definition) uint32 {
	m.defined = append(m.defined, d)
	return m.imports + uint32(len(m.defined)) - 1
}

// wrap moves the code of a function to a new one, and returns the index of that. body returns the
// code that takes its place. It gets a call of the original with all parameters, and a free local.
func (m *editor) wrap(name string, body func(original code, spare byte) []code) uint32 {
	n := m.index(name) - m.imports
	var params []code
	for p := range m.types[m.defined[n].typeIndex].params {
		params = append(params, local(byte(p)))
	}
	original := m.define(m.defined[n])
	wrapper := slices.Concat(body(call(original, params...), byte(len(params)))...)
	m.defined[n].body = apply(opEnd, oneLocal, wrapper)
	return original
}

// prepend lets a function begin with some code.
func (m *editor) prepend(name string, first code) {
	d := &m.defined[m.index(name)-m.imports]
	r := wasmbin.Reader{Bytes: d.body}
	for range r.U32() {
		_, _ = r.U32(), r.Byte() // the locals
	}
	d.body = slices.Concat(d.body[:r.At], first, r.Rest())
}

func (m *editor) export(name string, function uint32) {
	r := wasmbin.Reader{Bytes: m.sections[secExport]}
	m.sections[secExport] = slices.Concat(number(r.U32()+1), r.Rest(), sized(name), []byte{0}, number(function))
}

// module returns the changed module.
func (m *editor) module() []byte {
	s, entries := m.sections, number(uint32(len(m.table)+1))
	s[secType] = encodeList(m.types, func(t signature) []byte {
		return slices.Concat([]byte{funcType}, sized(t.params), sized(t.results))
	})
	s[secImport] = bytes.Replace(s[secImport], []byte(replacedImport), append(sized(HostModule), sized(HostFunction)...), 1)
	s[secFunction] = encodeList(m.defined, func(d definition) []byte { return number(d.typeIndex) })
	s[secTable] = slices.Concat([]byte{1, funcRef, 1}, entries, entries)
	s[secElement] = slices.Concat(onlySegment, encodeList(m.table, number))
	s[secCode] = encodeList(m.defined, func(d definition) []byte { return sized(d.body) })
	out := []byte("\x00asm\x01\x00\x00\x00")
	for _, id := range m.order {
		out = wasmbin.AppendSection(out, id, s[id])
	}
	return out
}

func readList(list []byte, item func(n uint32, r *wasmbin.Reader)) {
	r := wasmbin.Reader{Bytes: list}
	for n := range r.U32() {
		item(n, &r)
	}
}

func encodeList[T any](items []T, encode func(T) []byte) []byte {
	out := number(uint32(len(items)))
	for _, item := range items {
		out = append(out, encode(item)...)
	}
	return out
}

func number(n uint32) []byte { return wasmbin.AppendU32(nil, n) }

func sized[T string | []byte](b T) []byte { return wasmbin.AppendSized(nil, []byte(b)) }
