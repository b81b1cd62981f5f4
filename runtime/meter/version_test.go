package meter

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/optimize"
)

// written identifies the output of the current version for all modules of the specification's
// tests.
const written = "21 468427fd7f90f73a"

// Nodes cache rewritten modules by version, and would reuse those of an earlier rewriting.
func TestChangedRewritingNeedsNewVersion(t *testing.T) {
	modules, err := filepath.Glob(filepath.Join(suitesDir(t), "v[12]", "testdata", "*.wasm"))
	if err != nil || len(modules) < 1000 {
		t.Fatalf("%d modules, %v", len(modules), err)
	}
	sum := sha256.New()
	for n, path := range modules { // in alphabetical order
		wasm, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		out, err := rewrite(wasm, optimize.All, compiler{avoids: true, countsDown: n%2 == 0})
		fmt.Fprintln(sum, len(out), err == nil)
		sum.Write(out)
	}
	if now := fmt.Sprintf("%d %x", Version, sum.Sum(nil)[:8]); now != written {
		t.Errorf("the rewriting has changed: increase Version if it was released, and set written to %q instead of %q", now, written)
	}
}
