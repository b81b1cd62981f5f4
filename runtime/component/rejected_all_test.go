//go:build all

package component_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// The first line of each component contains a part of the expected error.
func TestInvalidComponentsAreRejected(t *testing.T) {
	texts, err := filepath.Glob("testdata/rejected/*.wat")
	if err != nil || len(texts) == 0 {
		t.Fatalf("no components: %v", err)
	}
	binaries := guest.Texts(t, "testdata/rejected")
	for _, path := range texts {
		name := strings.TrimSuffix(filepath.Base(path), ".wat")
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			wasm, err := os.ReadFile(filepath.Join(binaries, name+".wasm"))
			if err != nil {
				t.Fatal(err)
			}
			comment, _, _ := strings.Cut(string(text), "\n")
			want := strings.TrimPrefix(comment, ";; ")
			if err := compile(t, wasm); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error about %s", err, want)
			}
		})
	}
}
