package meter

import (
	"bytes"
	"slices"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// PreemptingGuard is the stack guard with which the host preempts a goroutine of a process in Go.
const PreemptingGuard = -1314

// A module that imports this function is a process.
const processModule, processOpen = "wasmatrix", "process_open"

const i32Load = 0x28

// loadGuard loads the stack guard of the running goroutine, which is in global 2.
var loadGuard = []byte{opGlobalGet, 2, opI32WrapI64, i32Load, 2, 16}

// completeStackCheck returns a function of Go whose check of the stack also works with
// [PreemptingGuard]. It returns other functions as they are.
//
// A function begins with `if SP <= guard + frame { morestack() }`. For a large frame, that sum
// wraps around, and the function would overwrite the memory below a stack that is too small. The
// new condition is `SP <= guard + frame || guard == PreemptingGuard`.
func completeStackCheck(raw []byte) []byte {
	at := bytes.Index(raw, append(slices.Clip(loadGuard), opI32Const))
	if at < 0 {
		return raw
	}
	r := readerAt(raw, at+len(loadGuard)+1)
	frame := r.Signed(33)
	if r.Err != nil || frame+PreemptingGuard < 0 || !bytes.HasPrefix(raw[r.At:], []byte{i32Add, i32LeU, opIf}) ||
		!beginsInstruction(raw, at) {
		return raw
	}
	isPreempting := append(wasmbin.AppendS64([]byte{opI32Const}, PreemptingGuard), i32Eq, i32Or)
	condition := r.At + 2
	return slices.Concat(raw[:condition], loadGuard, isPreempting, raw[condition:])
}

// beginsInstruction reports whether an instruction of a function begins at an offset.
func beginsInstruction(raw []byte, at int) bool {
	r := readerAt(raw, 0)
	for range r.Count() { // the locals
		r.U32()
		r.types(1)
	}
	for i := new(instruction); r.At < at; {
		if r.next(i) != nil {
			return false
		}
	}
	return r.At == at
}
