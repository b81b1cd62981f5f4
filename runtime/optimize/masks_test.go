package optimize_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// The fuzzer found this on arm64. Go compiles "if x&m > 0" like that, and wazero 1.12.0 alone takes
// the wrong branch on amd64, too.
func TestBranchesOnMaskedValuesAreRight(t *testing.T) {
	l := newLab(t)
	for _, typ := range []struct{ constant, and, eq, shl, local byte }{
		{const32, and32, 0x46, 0x74, small}, {const64, 0x83, 0x51, 0x86, wide},
	} {
		masked := []byte{get, x, typ.constant, 2, typ.and}
		if typ.constant == const32 {
			masked = slices.Insert(masked, 2, wrap)
		}
		zero, inLocal := []byte{typ.constant, 0}, []byte{get, typ.local}
		for name, operands := range map[string][]byte{
			"zero first":        slices.Concat(zero, masked),
			"zero last":         slices.Concat(masked, zero),
			"an unset local":    slices.Concat(inLocal, masked),
			"through a local":   slices.Concat(masked, []byte{set, typ.local}, zero, inLocal),
			"a shift by 0":      slices.Concat(zero, masked, zero, []byte{typ.shl}),
			"another operation": slices.Concat(zero, masked, []byte{0x3f, 0, drop}), // memory.size
		} {
			code := []byte{2, 3, i32, 4, i64}
			for compare := range byte(10) {
				for _, negation := range [][]byte{nil, {eqz32}} {
					code = slices.Concat(code, operands, []byte{typ.eq + compare}, negation,
						[]byte{ifThen, void, const64, 2*compare + byte(len(negation)), call, note, end})
				}
			}
			wasm := module(append(code, const64, 0, end))
			l.compareModule(t, fmt.Sprintf("%s, %#x", name, typ.and), wasm, 4, optimize.All)
		}
	}
}
