//go:build !portable

package node

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// The code of an engine is older than that of most apps which use it.
func TestCompiledCodeIsKeptWhileItIsUsed(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	for name, read := range map[string]time.Duration{"used": time.Hour, "unused": 40 * 24 * time.Hour} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte("code"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, now.Add(-read), now.Add(-50*24*time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	if err := tidyCompiled(dir, now, 1000, 1000, needing(now)); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 || left[0].Name() != "used" {
		t.Errorf("left: %v, %v", left, err)
	}
}
