//go:build all

package meter

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// With such small parts, the scheduler and the garbage collector are divided, too.
func TestDividedFunctionsBehaveTheSame(t *testing.T) {
	t.Parallel()
	whole, err := os.ReadFile(guest.Go(t, filepath.Join("testdata", "guests", "work")))
	if err != nil {
		t.Fatal(err)
	}
	divided := divide(whole, 600, 200)
	before, _ := readHead(whole)
	after, _ := readHead(divided)
	if len(after.types) < 2*len(before.types) {
		t.Fatalf("%d functions have become only %d", len(before.types), len(after.types))
	}
	p := newProgram(t)
	if p.plain, err = p.runtime.CompileModule(t.Context(), whole); err != nil {
		t.Fatal(err)
	}
	if p.metered, err = p.runtime.CompileModule(t.Context(), rewritten(t, divided)); err != nil {
		t.Fatal(err)
	}
	for _, argument := range []string{"", "exit", "trap"} {
		if want, got := p.run(t, p.plain, "work", argument), p.run(t, p.metered, "work", argument); got != want {
			t.Errorf("work %s:\n%v\nas a whole,\n%v\nin parts", argument, want, got)
		}
	}
}

// inGoForm returns a module with a function of Go whose segments are all the same.
func inGoForm(segments uint32, segment ...byte) []byte {
	body := slices.Concat([]byte{1, 1, typeI32}, goEntry, goLoop, bytes.Repeat(goBlock, int(segments)), goTable)
	body = wasmbin.AppendU32(body, segments-1)
	for n := range segments {
		body = wasmbin.AppendU32(body, n)
	}
	body = slices.Concat(body, bytes.Repeat(append([]byte{opEnd}, segment...), int(segments)), goExit)
	names := slices.Concat([]byte{secCustom}, wasmbin.AppendSized(nil, []byte("name")),
		wasmbin.AppendSized([]byte{namesOfFunctions}, wasmbin.AppendSized([]byte{1, 0}, []byte("endpoints.init"))))
	return build([]byte{secType, 1, typeFunc, 1, typeI32, 1, typeI32}, []byte{secFunction, 1, 0},
		[]byte{secGlobal, 1, typeI32, 1, opI32Const, 0, opEnd}, wasmbin.AppendSized([]byte{secCode, 1}, body), names)
}

func TestHugeFunctionIsDividedOrNamed(t *testing.T) {
	nops := bytes.Repeat([]byte{0x01}, 100)
	bounded, err := Bound(Divide(inGoForm(30_000, nops...)), 100)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := newProgram(t).runtime.CompileModule(t.Context(), rewritten(t, bounded)); err != nil {
		t.Error(err)
	}
	for what, unknown := range map[string][]byte{"a branch to a block": {opBr, 0}, "a read of pc": {opLocalGet, 0, 0x1a}} {
		_, err := Bound(Divide(inGoForm(30_000, append(unknown, nops...)...)), 100)
		if err == nil || !strings.Contains(err.Error(), `the function "endpoints.init" has`) {
			t.Errorf("%s: got %v", what, err)
		}
	}
}

// A list of all these sections once took 70 times the module's size.
func TestModuleOfEmptySectionsIsNotRead(t *testing.T) {
	module := append(inGoForm(1), bytes.Repeat([]byte{secCustom, 1, 0}, 1<<20)...)
	if m, _ := readHead(module); m != nil {
		t.Errorf("it has read %d sections", len(m.sections))
	}
}

func FuzzDivide(f *testing.F) {
	module := inGoForm(4, opI32Const, 2, opLocalSet, 0, opI32Const, 0, opReturn)
	for size := len(header); size <= len(module); size++ {
		f.Add(module[:size])
	}
	f.Fuzz(func(t *testing.T, module []byte) {
		divided := divide(module, 0, 1)
		if m, _ := readHead(divided); m == nil && !bytes.Equal(divided, module) {
			t.Error("the result is malformed")
		}
	})
}
