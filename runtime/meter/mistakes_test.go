package meter

import (
	"math"
	"testing"

	"github.com/tetratelabs/wazero"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// The remainders are correct even if the function needs more values at once than the processor has
// registers. Without the rewriting, this test fails on arm64 with wazero 1.12.0.
func TestRemaindersAreCorrectWithoutFreeRegisters(t *testing.T) {
	const values = 60
	for _, op := range []byte{i64RemS, i64RemU} {
		// v[n] = a+n*n, then r[n] = v[n] % (b+n), and all of them are needed at the end.
		var code []byte
		for n := range uint32(values) {
			code = wasmbin.AppendS64(append(code, opLocalGet, 0, opI64Const), int64(n*n))
			code = wasmbin.AppendU32(append(code, opI64Add, opLocalSet), 2+n)
		}
		for n := range uint32(values) {
			code = wasmbin.AppendU32(append(code, opLocalGet), 2+n)
			code = wasmbin.AppendS64(append(code, opLocalGet, 1, opI64Const), int64(n))
			code = wasmbin.AppendU32(append(code, opI64Add, op, opLocalSet), 2+values+n)
		}
		code = append(code, opI64Const, 0)
		for n := range uint32(2 * values) {
			code = append(wasmbin.AppendU32(append(code, opLocalGet), 2+n), opI64Add)
			code = append(wasmbin.AppendS64(append(code, opI64Const), 31), i64Mul)
		}
		body := append(append([]byte{1}, wasmbin.AppendU32(nil, 2*values)...), typeI64)
		body = append(append(body, code...), opEnd)
		wasm := build([]byte{secType, 1, typeFunc, 2, typeI64, typeI64, 1, typeI64}, []byte{secFunction, 1, 0},
			[]byte{secExport, 1, 1, 'f', 0, 0}, wasmbin.AppendSized([]byte{secCode, 1}, body))
		r := wazero.NewRuntime(t.Context())
		defer func() { _ = r.Close(t.Context()) }()
		refilled(t, r, 1000)
		m, err := r.Instantiate(t.Context(), rewritten(t, wasm))
		if err != nil {
			t.Fatal(err)
		}
		const a, b = 1_000_003, 97
		want := uint64(0)
		for n := range uint64(values) {
			want = (want + a + n*n) * 31
		}
		for n := range uint64(values) {
			want = (want + (a+n*n)%(b+n)) * 31
		}
		if got, err := m.ExportedFunction("f").Call(t.Context(), a, b); err != nil || got[0] != want {
			t.Errorf("instruction %#x returns %v, %v; want %d", op, got, err, want)
		}
	}
}

// The fuzzer of package optimize found this. Without the rewriting, the result is 60 on arm64.
func TestBitsOfANegativeByteAreCounted(t *testing.T) {
	const i32Store8, i32Load8S = 0x3a, 0x2c
	body := []byte{0, opI32Const, 0, opI32Const, 0x70, i32Store8, 0, 0, opI32Const, 0, i32Load8S, 0, 0, i32Popcnt, opEnd} // -16
	wasm, err := rewrite(build([]byte{secType, 1, typeFunc, 0, 1, typeI32}, []byte{secFunction, 1, 0}, []byte{secMemory, 1, 0, 1},
		[]byte{secExport, 1, 1, 'f', 0, 0}, wasmbin.AppendSized([]byte{secCode, 1}, body)), 0, compiler{avoids: true})
	if err != nil {
		t.Fatal(err)
	}
	r := wazero.NewRuntime(t.Context())
	defer func() { _ = r.Close(t.Context()) }()
	refilled(t, r, 1000)
	m, err := r.Instantiate(t.Context(), wasm)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := m.ExportedFunction("f").Call(t.Context()); err != nil || got[0] != 28 {
		t.Errorf("-16 has %v ones, %v; want 28", got, err)
	}
}

// Without the rewriting, "condition ? x : negate(x)" is always x on amd64. The compiler loads x
// into the register where the call had it, and where the unfinished select has its other operand.
func TestSelectAfterACallKeepsItsOperand(t *testing.T) {
	const f64Neg, x, condition = 0x9a, 0, 1
	body := []byte{0, opLocalGet, x, f64Neg, opLocalTee, x, opLocalGet, x, opCall, 1, opLocalGet, condition, opSelect, opEnd}
	wasm := build([]byte{secType, 2, typeFunc, 2, typeF64, typeI32, 1, typeF64, typeFunc, 1, typeF64, 1, typeF64},
		[]byte{secFunction, 2, 0, 1}, []byte{secExport, 1, 1, 'f', 0, 0},
		wasmbin.AppendSized(wasmbin.AppendSized([]byte{secCode, 2}, body), []byte{0, opLocalGet, 0, f64Neg, opEnd}))
	r := wazero.NewRuntime(t.Context())
	defer func() { _ = r.Close(t.Context()) }()
	refilled(t, r, 1000)
	m, err := r.Instantiate(t.Context(), rewritten(t, wasm))
	if err != nil {
		t.Fatal(err)
	}
	got, err := m.ExportedFunction("f").Call(t.Context(), math.Float64bits(11), 0)
	if err != nil || math.Float64frombits(got[0]) != 11 {
		t.Errorf("got the bits %#x, %v; want 11", got, err)
	}
}
