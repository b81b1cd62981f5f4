package meter

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// loaded returns the memory that a data section fills.
func loaded(t *rapid.T, body []byte) []byte {
	memory := make([]byte, 3*segmentBytes)
	r := readerAt(body, 0)
	for range r.U32() {
		s, err := (&module{}).dataSegment(r)
		if err != nil {
			t.Fatal(err)
		}
		copy(memory[s.offset:], s.data)
	}
	if err := r.whole(); err != nil {
		t.Fatal(err)
	}
	return memory
}

func TestMergedSegmentsFillTheSameMemory(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 20).Draw(t, "segments")
		body, at := wasmbin.AppendU32(nil, uint32(n)), 1000
		for i := range n {
			length := rapid.IntRange(0, 60).Draw(t, "length")
			if rapid.IntRange(0, 20).Draw(t, "long") == 0 {
				length = segmentBytes - rapid.IntRange(-50, 50).Draw(t, "less")
			}
			body = wasmbin.AppendSized(offsetAt(append(body, 0), uint32(at)), bytes.Repeat([]byte{byte(i + 1)}, length))
			at += length + rapid.SampledFrom([]int{0, 1, mergedGap, mergedGap + 1, -length - 30, -30}).Draw(t, "gap")
			at = min(max(at, 0), segmentBytes)
		}
		m := &module{ownsMemory: true}
		out, err := m.writeData(body)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(loaded(t, body), loaded(t, out)) {
			t.Fatalf("%x fills another memory than %x", out, body)
		}
	})
}

// Go's linker leaves out zeros between segments.
func TestShortGapsAreFilled(t *testing.T) {
	body := wasmbin.AppendU32(nil, 1000)
	for n := range uint32(1000) {
		body = wasmbin.AppendSized(offsetAt(append(body, 0), 100*n), make([]byte, 100-mergedGap))
	}
	out, err := (&module{ownsMemory: true}).writeData(body)
	if err != nil || out[0] != 1 {
		t.Errorf("%d segments, %v", out[0], err)
	}
	for what, m := range map[string]*module{
		"a module that imports its memory":  {},
		"a module that refers to a segment": {ownsMemory: true, refersToData: true},
	} {
		if out, err := m.writeData(body); err != nil || !bytes.Equal(out, body) {
			t.Errorf("the segments of %s have changed: %v", what, err)
		}
	}
}
