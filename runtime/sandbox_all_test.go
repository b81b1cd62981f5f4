//go:build all

//test:norace

package runtime

import (
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

//test:sandbox
func TestSandboxHoldsAddressesWithAnUpperHalf(t *testing.T) {
	e, dir := newEngine(t), guest.Texts(t, filepath.Join("testdata", "components"))
	for name, want := range map[string]Exit{
		"upper-half.wasm": {HasCode: true},
		"last-page.wasm":  {Trap: "wasm trap: out of bounds memory access in func $0"},
	} {
		if exit, _ := run(t, e, compile(t, e, filepath.Join(dir, name)), Spec{MemoryLimit: 4 << 30}); exit != want {
			t.Errorf("%s ended with %+v, want %+v", name, exit, want)
		}
	}
}
