//go:build all

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// The nodes run without the race detector, which would double the time to compile the module.
//
//test:long
func TestStartWaitsForCompilationBeyondTheTimeout(t *testing.T) {
	t.Parallel()
	c := product.WithoutRace().Form(t, 2)
	file := filepath.Join(t.TempDir(), "large.wasm")
	const timeout = 3 * time.Second // a busy machine may need a second to ask the node for its progress
	var took time.Duration
	for functions := 1200; took < timeout; functions *= 2 { // fast machines need a larger module
		if err := os.WriteFile(file, guest.Large(functions), 0o600); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		c.Any().Run("--restart", "never", "--timeout", timeout.String(), file)
		took = time.Since(began)
	}
}

func TestInstanceThatFailedToStartStaysVisible(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	file := filepath.Join(t.TempDir(), "needy.wasm")
	module := "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x02\x0b\x01\x03env\x03abc\x00\x00" + // imports env.abc
		"\x03\x02\x01\x00\x05\x03\x01\x00\x01\x07\x13\x02\x06memory\x02\x00\x06_start\x00\x01\x0a\x04\x01\x02\x00\x0b"
	if err := os.WriteFile(file, []byte(module), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Any().TryRun("--name", "needy", file); err == nil || !strings.Contains(err.Error(), "env.abc") {
		t.Fatalf("run: %v, want an error that names env.abc", err)
	}
	if i := c.Any().Inspect("needy"); i.Status != "crashed" || !strings.Contains(i.LastError, "env.abc") || i.StartedAt != nil {
		t.Errorf("inspect prints %+v", i)
	}
}
