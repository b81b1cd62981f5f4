package meter

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// mergedGap is the largest gap between data segments that are merged, in bytes. Go's linker leaves
// out short runs of zeros, so its modules have 50,000 segments. A list of them would take more than
// a megabyte in each guest, with pointers that slow down the garbage collector.
const mergedGap = 24

// merger writes the data segments of a module that can't refer to them and has its own memory,
// which is zero at first.
type merger struct {
	out   []byte
	count uint32
	last  dataSegment // not written yet, because others may be added
	open  bool        // there is a last segment
	// written has all addresses that earlier segments have written. It may have others.
	written []span
}

// span is a range of addresses without its end.
type span struct{ from, to uint64 }

// mostSpans limits the time for modules with many segments that can't be merged.
const mostSpans = 1000

// mergeData returns the data section with short segments merged and long ones split.
func (m *module) mergeData(body []byte) ([]byte, error) {
	r := readerAt(body, 0)
	w := &merger{out: make([]byte, 0, len(body))}
	for range r.U32() {
		s, err := m.dataSegment(r)
		if err != nil {
			return nil, err
		}
		w.add(s)
	}
	w.flush()
	return append(wasmbin.AppendU32(make([]byte, 0, len(w.out)+5), w.count), w.out...), nil
}

func (w *merger) add(s dataSegment) {
	if w.continues(s) {
		gap := uint64(s.offset) - w.last.end()
		w.last.data = append(append(w.last.data, make([]byte, gap)...), s.data...)
		return
	}
	w.flush()
	if !s.known {
		w.out = wasmbin.AppendSized(append(w.out, s.head...), s.data)
		w.count++
		w.note(span{0, 1 << 32}) // it may be anywhere
		return
	}
	w.last, w.open = s, true
	w.last.data = s.data[:len(s.data):len(s.data)] // appending must copy it
}

// continues reports whether the segment can be added to the last one. The gap between them must
// still be zero then.
func (w *merger) continues(s dataSegment) bool {
	if !w.open || !s.known || uint64(s.offset) < w.last.end() || s.end()-uint64(w.last.offset) > segmentBytes {
		return false
	}
	gap := span{w.last.end(), uint64(s.offset)}
	return gap.to-gap.from <= mergedGap && !slices.ContainsFunc(w.written, func(other span) bool {
		return gap.from < other.to && other.from < gap.to
	})
}

// note records that a segment has been written.
func (w *merger) note(s span) {
	if len(w.written) < mostSpans {
		w.written = append(w.written, s)
		return
	}
	last := &w.written[len(w.written)-1]
	last.from, last.to = min(last.from, s.from), max(last.to, s.to)
}

// flush writes the last segment, in several parts if it is long.
func (w *merger) flush() {
	if !w.open {
		return
	}
	w.open = false
	w.note(span{uint64(w.last.offset), w.last.end()})
	for at := 0; at == 0 || at < len(w.last.data); at += segmentBytes {
		w.out = offsetAt(append(w.out, 0), w.last.offset+uint32(at))
		w.out = wasmbin.AppendSized(w.out, w.last.data[at:min(at+segmentBytes, len(w.last.data))])
		w.count++
	}
}
