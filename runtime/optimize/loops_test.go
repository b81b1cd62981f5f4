package optimize_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// Segment 0 may jump to the test of a loop, or run into its body. If the loop began with the test,
// a call that runs through both would pay for the loop twice.
func TestLoopWithTwoEntriesCostsNoMore(t *testing.T) {
	mayJump := func(to, label byte) []byte {
		return []byte{get, small, ifThen, void, const32, to, set, pc, br, label + 1, end}
	}
	work := bytes.Repeat([]byte{get, x, get, x, mul64, set, x}, 20)
	wasm := module(slices.Concat(
		[]byte{1, 1, i32, loop, void, block, void, block, void, block, void, get, pc, brTable, 2, 0, 1, 2},
		[]byte{end}, mayJump(2, 2),
		[]byte{end}, work,
		[]byte{end}, mayJump(1, 0),
		[]byte{end, get, x, end}))
	newLab(t).compareModule(t, "two entries", wasm, 3, optimize.Jumps|optimize.Loops)
	if bytes.Equal(rewritten(t, wasm, optimize.Jumps|optimize.Loops), rewritten(t, wasm, optimize.Jumps)) {
		t.Error("the function has kept its one loop")
	}
}
