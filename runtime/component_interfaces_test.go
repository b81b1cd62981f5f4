//test:norace

package runtime

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/component"
)

// The host leaves out a function without an implementation, and only a guest that imports it would
// notice. Each file is a component that imports everything that its package declares.
func TestEveryDeclaredFunctionIsProvided(t *testing.T) {
	host, err := componentHost()
	if err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob("wasi/*/interfaces.wasm")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found %v: %v", paths, err)
	}
	for _, path := range paths {
		wasm, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := component.Link(wasm, component.Config{Host: host, Builtins: "builtins"}); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}
