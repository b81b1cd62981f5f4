//go:build all

package guest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// The examples in the documentation must compile.
func TestDocumentedGuestsBuild(t *testing.T) {
	repo, err := root()
	if err != nil {
		t.Fatal(err)
	}
	// shown writes the nth example of a page in a language to a file.
	shown := func(page, language string, n int, file string) string {
		t.Helper()
		text, err := os.ReadFile(filepath.Join(repo, "docs", "reference", page))
		if err != nil {
			t.Fatal(err)
		}
		blocks := regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllSubmatch(text, -1)
		if len(blocks) <= n {
			t.Fatalf("docs/reference/%s has only %d examples in %s", page, len(blocks), language)
		}
		path := filepath.Join(t.TempDir(), "shown", file)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, blocks[n][1], 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	checkModule(t, C(t, shown("guests.md", "c", 0, "guest.c")))
	checkModule(t, C(t, shown("guests.md", "c", 1, "handler.c"), "-mexec-model=reactor"))
	checkModule(t, Rust(t, shown("guests.md", "rust", 0, "guest.rs")))
	checkModule(t, Rust(t, shown("guests.md", "rust", 1, "handler.rs"), "--crate-type=cdylib"))
	checkModule(t, AssemblyScript(t, shown("guests.md", "ts", 0, "guest.ts")))
	checkModule(t, AssemblyScript(t, shown("guests.md", "ts", 1, "handler.ts"), "--exportStart", "_initialize"))
	checkModule(t, C(t, shown("sql-drivers.md", "c", 0, "sql.c")))
	checkModule(t, Rust(t, shown("sql-drivers.md", "rust", 0, "sql.rs")))
	checkModule(t, AssemblyScript(t, shown("sql-drivers.md", "ts", 0, "sql.ts")))

	// The Go examples are in their own module, like a user's.
	module := fmt.Sprintf(
		"module guest\n\ngo 1.27.0\n\nrequire github.com/wasmatrix/wasmatrix v0.0.0\n\nreplace github.com/wasmatrix/wasmatrix => %s\n",
		repo,
	)
	for page, mode := range map[string]string{
		"guests.md": "-buildmode=exe", "sql-drivers.md": "-buildmode=exe", "http.md": "-buildmode=c-shared",
	} {
		dir := filepath.Dir(shown(page, "go", 0, "main.go"))
		if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte(module), 0o644); err != nil {
			t.Fatal(err)
		}
		checkModule(t, Go(t, dir, mode))
	}
}
