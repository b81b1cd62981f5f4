package meter

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// Modules of a few megabytes could use gigabytes of a node's memory, or minutes of its time.
func TestModulesWithTooManyItemsAreRejected(t *testing.T) {
	many := func(id byte, n uint32, item ...byte) []byte {
		return slices.Concat([]byte{id}, wasmbin.AppendU32(nil, n), bytes.Repeat(item, int(n)))
	}
	values := func(n uint32) []byte {
		return append(wasmbin.AppendU32(nil, n), bytes.Repeat([]byte{typeI32}, int(n))...)
	}
	locals := func(functions int, n uint32) []byte {
		return defining(n, slices.Repeat([][]byte{nil}, functions)...)
	}
	global := []byte{typeI32, 0, opI32Const, 0, opEnd}
	for _, c := range []struct {
		wasm []byte
		want string // empty for a module that is accepted
	}{
		{build(many(secGlobal, 10_000, global...)), ""},
		{build(many(secGlobal, 5_000_000, global...)), "5000000 globals, more than the limit of 10000"},
		{build(many(secType, 10_001, typeFunc, 0, 0)), "10001 types, more than the limit of 10000"},
		{build(many(secImport, 100_001, 0, 0, 0, 0)), "100001 imports, more than the limit of 100000"},
		{build(many(secFunction, 1_000_001, 0)), "1000001 functions, more than the limit of 1000000"},
		{build(many(secTable, 100_001, typeFuncref, 0, 0)), "100001 tables, more than the limit of 100000"},
		{build(many(secExport, 100_001, 0, 0, 0)), "100001 exports, more than the limit of 100000"},
		{build(many(secElement, 100_001, 1, 0, 0)), "100001 element segments, more than the limit of 100000"},
		{build(many(secData, 100_001, 1, 0)), "100001 data segments, more than the limit of 100000"},
		{build(slices.Concat([]byte{secType, 1, typeFunc}, values(100), values(16))), ""},
		{build(slices.Concat([]byte{secType, 1, typeFunc}, values(1000), values(0))),
			"1000 parameters of a function or block, more than the limit of 100"},
		{build(slices.Concat([]byte{secType, 1, typeFunc}, values(0), values(1000))),
			"1000 results of a function or block, more than the limit of 16"},
		{locals(9, maxLocals), ""},
		{locals(1, maxLocals+1), "1048577 locals in a function, more than the limit of 1048576"},
		{locals(10, maxLocals), "10485760 locals in all functions, more than the limit of 10000000"},
	} {
		_, err := Bound(c.wasm, 100)
		var many *TooManyError
		switch {
		case c.want == "" && err != nil:
			t.Error(err)
		case c.want != "" && (!errors.As(err, &many) || many.What != c.want):
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
