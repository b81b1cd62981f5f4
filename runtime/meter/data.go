package meter

import (
	"bytes"
	"fmt"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// segmentBytes is the maximum length of a data segment. The host copies a whole segment at once
// when a module starts, so longer segments are split.
const segmentBytes = 1 << 20

// dataMoves maps data segments to their new indices. The last entry is the new number of segments.
// It is empty if no segment is split.
type dataMoves []uint32

func (d dataMoves) moved(index uint32) uint32 {
	if len(d) == 0 {
		return index
	}
	if last := uint32(len(d) - 1); index > last { // a segment that doesn't exist must still not exist
		return index - last + d[last]
	}
	return d[index]
}

// dataSegment is a data segment of the original module.
type dataSegment struct {
	head   []byte // flags, memory and offset
	data   []byte
	offset uint32
	known  bool // the offset is a constant
	parts  uint32
}

func (s dataSegment) end() uint64 { return uint64(s.offset) + uint64(len(s.data)) }

// dataSegment reads a data segment and decides into how many parts to split it.
func (m *module) dataSegment(r *reader) (dataSegment, error) {
	from := r.At
	flags := r.U32()
	if flags > 2 && r.Err == nil {
		return dataSegment{}, fmt.Errorf("a data segment with flags %d is not part of WebAssembly 2.0", flags)
	}
	memory := uint32(0)
	if flags == 2 {
		memory = r.U32()
	}
	s := dataSegment{parts: 1}
	constant := false
	if flags != 1 {
		at := r.At
		if _, err := m.expression(nil, r); err != nil {
			return s, err
		}
		s.offset, constant = constantOf(r.Bytes[at:r.At])
	}
	s.head = r.Bytes[from:r.At]
	s.data = r.Take(r.U32())
	// A segment beyond the address space stays as it is, and fails as before.
	if constant && memory == 0 && s.end() <= 1<<32 {
		s.known = true
		s.parts = max(1, uint32((len(s.data)+segmentBytes-1)/segmentBytes))
	}
	return s, r.Err
}

// constantOf returns the value of an expression that is a constant in the shortest encoding.
func constantOf(expression []byte) (n uint32, ok bool) {
	n = uint32(readerAt(expression, 1).Signed(33))
	return n, bytes.Equal(expression, offsetAt(nil, n))
}

// offsetAt appends a constant expression.
func offsetAt(to []byte, n uint32) []byte {
	return append(wasmbin.AppendS64(append(to, opI32Const), int64(int32(n))), opEnd)
}

func (m *module) readData(r *reader) error {
	n := r.Count()
	m.segments = n
	moves := make(dataMoves, 0, n+1)
	var parts uint32
	for range n {
		s, err := m.dataSegment(r)
		if err != nil {
			return err
		}
		moves = append(moves, parts)
		parts += s.parts
	}
	if moves = append(moves, parts); parts > n {
		m.data = moves
	}
	return r.whole()
}

// writeData returns the data section with long segments split, and short ones merged if possible.
func (m *module) writeData(body []byte) ([]byte, error) {
	if m.ownsMemory && !m.refersToData {
		return m.mergeData(body)
	}
	if len(m.data) == 0 {
		return body, nil
	}
	r := readerAt(body, 0)
	n := r.U32()
	out := wasmbin.AppendU32(make([]byte, 0, len(body)+len(body)>>10), m.data.moved(n))
	for range n {
		s, err := m.dataSegment(r)
		if err != nil {
			return nil, err
		}
		if s.parts == 1 {
			out = wasmbin.AppendSized(append(out, s.head...), s.data)
			continue
		}
		for at := 0; at < len(s.data); at += segmentBytes {
			out = offsetAt(append(out, 0), s.offset+uint32(at))
			out = wasmbin.AppendSized(out, s.data[at:min(at+segmentBytes, len(s.data))])
		}
	}
	return out, nil
}
