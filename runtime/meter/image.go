package meter

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// Programs in JavaScript or Python contain the same engine. Their modules differ only in what the
// engine has in its memory and globals, and in the size of that memory. So that is kept apart from
// the code, which is then compiled once for all of them.

// Image is what the host writes into the memory and the globals of a new guest before its code
// runs.
type Image struct {
	// Pages is the initial size of the module's own memory. The code declares that memory as empty.
	Pages uint32
	// Whole says that the memory is zero before, so the host may also write zeros between segments.
	Whole    bool
	Segments []Segment
	Globals  []Initial
}

// Segment is a part of a memory.
type Segment struct {
	Offset uint32
	Bytes  []byte
}

// Initial is the value of an exported global.
type Initial struct {
	Name  string
	Value uint64
}

// Grow gives the memory of a new guest its initial size. [Image.Load] does that, too.
func (i Image) Grow(guest api.Module) error {
	if i.Pages == 0 {
		return nil
	}
	if _, ok := guest.Memory().Grow(i.Pages); !ok {
		return fmt.Errorf("the memory can't start with %d pages", i.Pages)
	}
	return nil
}

// Load writes the image into a new guest.
func (i Image) Load(guest api.Module) error {
	if err := i.Grow(guest); err != nil {
		return err
	}
	for n, s := range i.Segments {
		if !guest.Memory().Write(s.Offset, s.Bytes) {
			return fmt.Errorf("data[%d]: out of bounds memory access", n) // as wazero reports it
		}
	}
	for _, g := range i.Globals {
		guest.ExportedGlobal(g.Name).(api.MutableGlobal).Set(g.Value)
	}
	return nil
}

// Split separates a module into its code, which is another module, and its image, which fits to the
// rewritten code. It reports false if only a whole module can work: if it runs before the host can
// write the image, or if the place of some data is only known then. The module needn't be valid.
// The image's segments are parts of the module, not copies.
func Split(module []byte) (code []byte, image Image, ok bool) {
	size := len(module)
	for r := readerAt(module, len(header)); r.More(); {
		if id, body := r.Byte(), r.sized(); id == secData && r.Err == nil {
			size -= len(body.Bytes)
		}
	}
	s := &splitter{code: append(make([]byte, 0, size), header...), ownsMemory: true}
	for r := readerAt(module, len(header)); r.More(); {
		id := r.Byte()
		body := r.sized().Bytes
		if r.Err != nil || checkCount(id, body) != nil || !s.take(id, body) {
			return nil, Image{}, false
		}
	}
	if s.counted != nil && *s.counted != s.segments || len(s.image.Segments) > 0 && !s.memory {
		return nil, Image{}, false
	}
	s.image.Whole = s.ownsMemory
	return s.code, s.image, true
}

type splitter struct {
	code       []byte
	image      Image
	memory     bool
	ownsMemory bool
	segments   uint32
	counted    *uint32 // see module
}

// take separates a section.
func (s *splitter) take(id byte, body []byte) bool {
	r := readerAt(body, 0)
	switch id {
	case secCustom:
		if string(r.Take(r.U32())) != "name" { // the others differ even if the code is the same
			return r.Err == nil
		}
		if readable(body) {
			body = withoutModule(body)
		}
	case secImport:
		for range r.Count() {
			r.skipName()
			r.skipName()
			at := r.At
			if r.imported(); r.Err == nil && body[at] == KindMemory {
				s.memory, s.ownsMemory = true, false
			}
		}
	case secMemory:
		s.memory = s.memory || len(body) > 1
		body = s.takePages(body)
	case secStart:
		return false
	case secCount:
		n := r.U32()
		s.counted = &n
		return r.whole() == nil
	case secGlobal:
		body = s.takeGlobals(r)
	case secData:
		return len(s.image.Segments) == 0 && s.takeData(body)
	}
	s.code = wasmbin.AppendSection(s.code, id, body)
	return r.Err == nil
}

// maxPages is the size of the largest memory with 32-bit addresses.
const maxPages = 1 << 16

// takePages moves the initial size of the memory to the image, and returns the section with an
// empty memory. It leaves unusual and invalid sections as they are.
func (s *splitter) takePages(body []byte) []byte {
	const withMaximum = 1
	r := readerAt(body, 0)
	count, flags, pages, most := r.U32(), r.Byte(), r.U32(), uint32(maxPages)
	rest := body[min(r.At, len(body)):]
	if flags == withMaximum {
		most = min(r.U32(), maxPages)
	}
	if r.whole() != nil || count != 1 || flags > withMaximum || pages > most || !s.ownsMemory {
		return body
	}
	s.image.Pages = pages
	return append([]byte{1, flags, 0}, rest...)
}

// takeGlobals moves the constants of globals that the host can write to the image, and returns the
// section with zeros in their place.
func (s *splitter) takeGlobals(r *reader) []byte {
	n := r.Count()
	out := wasmbin.AppendU32(make([]byte, 0, len(r.Bytes)), n)
	exported := 0
	for range n {
		typ, mutable := r.Byte(), r.Byte()
		at := r.At
		r.expression()
		value := r.Bytes[at:r.At]
		if _, number := constants[typ]; number && mutable == 1 {
			if n, ok := numberOf(typ, value); ok {
				s.image.Globals = append(s.image.Globals, Initial{Global(exported), n})
				value = zeroOf(typ)
			}
			exported++
		}
		out = append(append(out, typ, mutable), value...)
	}
	return out
}

// constants are the instructions for constants by their type.
var constants = map[byte]byte{typeI32: opI32Const, typeI64: opI64Const, typeF32: 0x43, typeF64: 0x44}

// numberOf returns the value of an expression that is a constant of a type, in the form in which
// wazero sets globals.
func numberOf(typ byte, expression []byte) (n uint64, ok bool) {
	r := readerAt(expression, 0)
	if r.Byte() != constants[typ] {
		return 0, false
	}
	switch typ {
	case typeI32:
		n = uint64(uint32(r.Signed(33)))
	case typeI64:
		n = uint64(r.Signed(64))
	case typeF32:
		n = uint64(binary.LittleEndian.Uint32(r.Take(4)))
	case typeF64:
		n = binary.LittleEndian.Uint64(r.Take(8))
	}
	return n, r.Byte() == opEnd && r.whole() == nil
}

func zeroOf(typ byte) []byte {
	zero := []byte{constants[typ], 0}
	switch typ {
	case typeF32:
		zero = append(zero, 0, 0, 0)
	case typeF64:
		zero = append(zero, 0, 0, 0, 0, 0, 0, 0)
	}
	return append(zero, opEnd)
}

// maxSegments limits the segments of an image, which take many times their size in the node's own
// process. Go's linker writes at most 100,000.
const maxSegments = 1 << 18

// takeData moves the data segments to the image. It reports false if there are too many, or if
// their place is only known when the module starts.
func (s *splitter) takeData(body []byte) bool {
	m, r := &module{}, readerAt(body, 0)
	if s.segments = r.Count(); s.segments > maxSegments {
		return false
	}
	s.image.Segments = slices.Grow(s.image.Segments, int(s.segments))
	for range s.segments {
		d, err := m.dataSegment(r)
		if err != nil || !d.known {
			return false
		}
		for at := 0; at == 0 || at < len(d.data); at += segmentBytes {
			s.image.Segments = append(s.image.Segments, Segment{d.offset + uint32(at), d.data[at:min(at+segmentBytes, len(d.data))]})
		}
	}
	return r.whole() == nil
}
