//go:build unix

package toolchain

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The scripts stand for installations that no machine has all at once.
func TestMissingToolsAreNamed(t *testing.T) {
	const (
		rust   = "cargo build --release --target wasm32-wasip2 --target-dir target"
		python = "test -x .venv/bin/pip || python3 -m venv .venv\npip install flask"
	)
	type programs map[string]string
	for _, test := range []struct {
		name, script string
		installed    programs
		want         []string
	}{
		{"no Go", "cd api && GOOS=wasip1 go build; go vet", nil, []string{"go is not installed"}},
		{"Go", "go build", programs{"go": ""}, nil},
		{"other commands", "make go\n\necho cargo | ./npm", nil, nil},
		{"no Rust", rust, nil, []string{"rustup.rs", "installed: run `rustup target add wasm32-wasip2`", "package gcc"}},
		{"no target", rust, programs{"cargo": "", "cc": "", "rustup": "", "rustc": "echo /no/such/directory"},
			[]string{"installed: run `rustup target add wasm32-wasip2`"}},
		{"Rust of a distribution", rust, programs{"cargo": "", "cc": "", "rustc": "exit 1"}, []string{"rustup.rs, and run"}},
		{"Rust", rust, programs{"cargo": "", "cc": "", "rustc": "echo /"}, nil},
		{"no C", CForWASI, nil, []string{"clang and wasi-libc"}},
		{"no C library", CForWASI, programs{"clang": "exit 1"}, []string{"clang and wasi-libc"}},
		{"C", CForWASI, programs{"clang": ""}, nil},
		{"no Python", python, nil, []string{"python3 is not installed"}},
		{"old Python", python, programs{"python3": "exit 1"}, []string{"too old"}},
		{"no venv", python, programs{"python3": `case $2 in *ensurepip*) exit 1; esac`}, []string{"python3-venv"}},
		{"Python", python, programs{"python3": ""}, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("PATH", dir)
			for name, script := range test.installed {
				if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			got := Missing(t.Context(), dir, test.script)
			if len(got) != len(test.want) {
				t.Fatalf("got %q, want %q", got, test.want)
			}
			for i, part := range test.want {
				if !strings.Contains(got[i], part) {
					t.Errorf("%q lacks %q", got[i], part)
				}
			}
		})
	}
}
