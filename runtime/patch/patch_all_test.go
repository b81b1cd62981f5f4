//go:build all

package patch_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestFailedChecksNameTheirCauseAndFunction(t *testing.T) {
	m := instantiate(t, filepath.Join(guest.Texts(t, "testdata"), "checks.wasm"))
	for _, c := range []struct {
		function string
		argument uint64
		cause    string
	}{
		{"load", 65533, "out of bounds memory access"},
		{"call", 1, "invalid table access"}, // the element is null
		{"call", 2, "indirect call type mismatch"},
		{"call", 3, "invalid table access"},
		{"after_call", 65533, "out of bounds memory access"},
		{"deep", 65533, "out of bounds memory access"},
	} {
		traps(t, m, c.function, c.argument, c.cause)
	}
}

// On arm64, a conditional branch reaches one megabyte. This function has more code in one block.
func TestChecksReachTheirExitInHugeFunctions(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "huge")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	text := `(module (memory 1)
		(func (export "huge") (param i32) (call $huge (local.get 0)))
		(func $huge (param i32) local.get 0 ` + strings.Repeat("i32.load ", 60_000) + `drop))`
	if err := os.WriteFile(filepath.Join(dir, "huge.wat"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	traps(t, instantiate(t, filepath.Join(guest.Texts(t, dir), "huge.wasm")), "huge", 65533, "out of bounds memory access")
}

func instantiate(t *testing.T, path string) api.Module {
	t.Helper()
	wasm, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	r := wazero.NewRuntime(t.Context())
	t.Cleanup(func() { _ = r.Close(t.Context()) })
	m, err := r.Instantiate(t.Context(), wasm)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// traps checks that an exported function returns with the argument 0. With the other argument, the
// function of the same name that it calls must trap.
func traps(t *testing.T, m api.Module, function string, argument uint64, cause string) {
	t.Helper()
	if _, err := m.ExportedFunction(function).Call(t.Context(), 0); err != nil {
		t.Errorf("%s(0): %v", function, err)
	}
	want := regexp.MustCompile(cause + `\nwasm stack trace:\n\t\.` + function + `\(i32\)\n\t\.\$\d+\(i32\)$`)
	if _, err := m.ExportedFunction(function).Call(t.Context(), argument); err == nil || !want.MatchString(err.Error()) {
		t.Errorf("%s(%d): %v, want %s", function, argument, err, want)
	}
}
