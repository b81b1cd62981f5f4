package meter

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// defining returns a module with these functions, each with the same number of locals.
func defining(locals uint32, bodies ...[]byte) []byte {
	code := wasmbin.AppendU32([]byte{secCode}, uint32(len(bodies)))
	types := wasmbin.AppendU32([]byte{secFunction}, uint32(len(bodies)))
	for _, b := range bodies {
		types = append(types, 0)
		code = wasmbin.AppendSized(code, slices.Concat(wasmbin.AppendU32([]byte{1}, locals), []byte{typeI32}, b, []byte{opEnd}))
	}
	return build([]byte{secType, 1, typeFunc, 0, 0}, types, code)
}

// Functions that would take minutes or gigabytes to compile are rejected at once.
func TestFunctionsThatAreTooLargeAreRejected(t *testing.T) {
	rep := func(n int, unit ...byte) []byte { return bytes.Repeat(unit, n) }
	each := func(n uint32, write ...byte) (all []byte) { // reads n locals, optionally right after writing them
		for local := range n {
			index := wasmbin.AppendU32(nil, local)
			if len(write) > 0 {
				all = slices.Concat(all, write, index)
			}
			all = append(slices.Concat(all, []byte{opLocalGet}, index), 0x1a)
		}
		return all
	}
	for what, c := range map[string]struct {
		wasm []byte
		at   int // the rejected function, or -1
	}{
		"few loops": {defining(1, rep(10_000, opLoop, blockEmpty, opEnd)), -1},
		"loops":     {defining(1, rep(25_000, opLoop, blockEmpty, opEnd)), 0},
		"branches":  {defining(1, rep(70_000, opLocalGet, 0, opBrIf, 0)), 0},
		"a table of branches": {defining(1, slices.Concat([]byte{opLocalGet, 0, opBrTable}, wasmbin.AppendU32(nil, 100_000),
			rep(100_001, 0))), 0},
		"loops in many functions": {defining(1, slices.Repeat([][]byte{rep(10_000, opLoop, blockEmpty, opEnd)}, 5)...), -1},
		"locals and loops":        {defining(1000, append(rep(2000, opLoop, blockEmpty, opEnd), each(1000)...)), 0},
		"locals and few loops":    {defining(1000, append(rep(1000, opLoop, blockEmpty, opEnd), each(1000)...)), -1},
		"locals where they are set": {defining(1000, append(rep(2000, opLoop, blockEmpty, opEnd),
			each(1000, opI32Const, 1, opLocalSet)...)), -1},
		"one local that is read often": {defining(1, append(rep(2000, opLoop, blockEmpty, opEnd),
			rep(1000, opLocalGet, 0, 0x1a)...)), -1},
		"a long one":        {defining(1, rep(maxBody/2, opCall, 0)), 0},
		"long ones":         {defining(1, slices.Repeat([][]byte{rep(maxBody/4, opCall, 0)}, 3)...), -1},
		"no such local":     {defining(1, append([]byte{opLocalGet}, wasmbin.AppendU32(nil, 1<<32-1)...)), -1}, // for the compiler
		"what is not known": {defining(1, rep(100_000, 0xff)), 0},
	} {
		_, err := Bound(c.wasm, 100)
		var large *TooLargeError
		switch {
		case c.at < 0 && err != nil:
			t.Errorf("%s: %v", what, err)
		case c.at >= 0 && (!errors.As(err, &large) || large.Function != c.at):
			t.Errorf("%s: got %v, want function %d to be too large", what, err, c.at)
		}
	}
}

// Threading jumps adds branches, which must not take a function beyond the limits.
func TestOptimizingStaysWithinTheLimits(t *testing.T) {
	for segments, optimized := range map[uint32]bool{1000: true, 12_000: false} {
		code := slices.Concat([]byte{opLoop, blockEmpty}, bytes.Repeat([]byte{opBlock, blockEmpty}, int(segments)))
		code = wasmbin.AppendU32(append(code, opLocalGet, 0, opBrTable), segments-1)
		for label := range segments {
			code = wasmbin.AppendU32(code, label)
		}
		code = append(append(code, bytes.Repeat([]byte{opEnd}, int(segments))...), opI32Const, 0, opLocalSet, 0, opBr, 0, opEnd)
		wasm, err := Bound(defining(1, code), 100)
		if err != nil {
			t.Fatal(err)
		}
		plain, err := RewriteWith(wasm, 0)
		if err != nil {
			t.Fatal(err)
		}
		if changed := !bytes.Equal(rewritten(t, wasm), plain); changed != optimized {
			t.Errorf("a function with %d segments is optimized: %t, want %t", segments, changed, optimized)
		}
	}
}
