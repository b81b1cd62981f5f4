package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func write(t *testing.T, dir, name, content string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyThePinnedEngineIsInstalled(t *testing.T) {
	sum := checksum([]byte("pinned"))
	for name, c := range map[string]struct{ cached, clients, crate, wantError string }{
		"from the cache":        {cached: "pinned"},
		"with a damaged cache":  {cached: "damaged", wantError: "cargo is not installed"},
		"if a download fails":   {clients: "exit 1", wantError: "the download with cargo has failed"},
		"if a download differs": {clients: "exit 0", crate: "other", wantError: "instead of " + crateSum},
	} {
		t.Run(name, func(t *testing.T) {
			dir, cache, home := t.TempDir(), t.TempDir(), t.TempDir()
			t.Setenv("PATH", home)
			t.Setenv("CARGO_HOME", home)
			write(t, dir, "sha256", sum+"\n")
			write(t, dir, "earlier.wasm", "of another commit")
			write(t, dir, sum+".wasm", "damaged")
			write(t, cache, checksum(recipe())+".wasm", c.cached)
			if c.clients != "" {
				write(t, home, "cargo", "#!/bin/sh\n"+c.clients)
				write(t, home, "npm", "#!/bin/sh\n"+c.clients)
			}
			if crates := filepath.Join(home, "registry/cache/a"); c.crate != "" {
				if err := os.MkdirAll(crates, 0o700); err != nil {
					t.Fatal(err)
				}
				write(t, crates, crate+".crate", c.crate)
			}

			err := install(t.Context(), dir, cache)
			left, _ := filepath.Glob(filepath.Join(dir, "*.wasm"))
			if c.wantError != "" {
				if err == nil || !strings.Contains(err.Error(), c.wantError) || len(left) > 0 {
					t.Errorf("got %v and the files %q, want an error with %q and no file", err, left, c.wantError)
				}
			} else if _, wrong := readChecked(filepath.Join(dir, sum+".wasm"), sum); err != nil || wrong != nil || len(left) != 1 {
				t.Errorf("got %v, %v and the files %q", err, wrong, left)
			}
		})
	}
}
