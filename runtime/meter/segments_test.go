package meter

import (
	"bytes"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

func TestModuleWithTooManySegmentsStaysWhole(t *testing.T) {
	for count, want := range map[int]bool{100_000: true, maxSegments + 1: false} {
		data := append(wasmbin.AppendU32(nil, uint32(count)), bytes.Repeat([]byte{0, opI32Const, 0, opEnd, 0}, count)...)
		module := wasmbin.AppendSection(append([]byte{}, header...), secMemory, []byte{1, 0, 1})
		if _, _, ok := Split(wasmbin.AppendSection(module, secData, data)); ok != want {
			t.Errorf("%d segments are split off: %t", count, ok)
		}
	}
}
