package upload

import (
	"strings"
	"testing"
)

func TestDefaultNameComesFromTheFile(t *testing.T) {
	for module, want := range map[string]string{
		"ticker.wasm": "ticker", "/a/b/my app.v2.wasm": "my-app.v2", "x": "x", ".wasm": "module", "…": "module",
		strings.Repeat("n", 70) + ".wasm":        strings.Repeat("n", 64),
		HashPrefix + strings.Repeat("0a", 32):    "module-0a0a0a0a0a0a",
		"01930000-0000-7000-8000-000000000001.w": "01930000-0000-7000-8000-000000000001",
	} {
		if got := NameFor(module); got != want {
			t.Errorf("%q is called %q, want %q", module, got, want)
		}
	}
}
