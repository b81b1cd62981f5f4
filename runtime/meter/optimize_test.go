package meter

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// Callers pay for a leaf even where they skip the call, so they would pay more than without the
// passes.
func TestOptimizedFunctionDoesNotBecomeALeaf(t *testing.T) {
	wasm := one(opI32Const, 0, opLocalGet, 0, opI32Const, 16, opMisc, miscMemoryCopy, 0, 0, opLocalGet, 0, opEnd)
	m, err := parse(wasm, optimize.All, thisCompiler())
	if err != nil {
		t.Fatal(err)
	}
	if f := m.functions[0]; f.pieces || f.leaf {
		t.Errorf("it still has the copy: %t; it is a leaf: %t", f.pieces, f.leaf)
	}
}
