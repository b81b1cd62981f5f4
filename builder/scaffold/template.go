package scaffold

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/builder/toolchain"
	"github.com/wasmatrix/wasmatrix/sdk"
)

//go:embed all:_templates
var embedded embed.FS

// Template describes a kind of new app.
type Template struct {
	Name string
	// Needs is a shell command with the tools that the build uses, for package toolchain.
	Needs string
	// Test is the command that the user types to test the app.
	Test string

	parts   []string // directories in _templates
	hasShim bool
}

// Templates lists all templates. The first one is the default.
var Templates = []Template{
	{
		Name: "go", parts: []string{"common", "notes", "go"},
		Needs: "go build", Test: "go test ./...",
	},
	{Name: "js", parts: []string{"common", "notes", "js"}, Test: "sh test.sh"},
	{
		Name: "rust", parts: []string{"common", "notes", "rust"},
		Needs: "cargo build --target wasm32-wasip2", Test: "cargo test",
	},
	{
		Name: "axum", parts: []string{"common", "notes", "axum"}, hasShim: true,
		Needs: "cargo build --target wasm32-wasip2; " + toolchain.CForWASI, Test: "cargo test",
	},
	{
		Name: "python", parts: []string{"common", "notes", "python"},
		Needs: "python3 -m venv", Test: ".venv/bin/python -m unittest",
	},
	{Name: "static", parts: []string{"common", "static"}, Test: "sh test.sh"},
	{Name: "pocketbase", parts: []string{"pocketbase"}, Needs: "go build", Test: "sh test.sh"},
}

// Find returns the template with a name, and reports whether there is one.
func Find(name string) (Template, bool) {
	i := slices.IndexFunc(Templates, func(t Template) bool { return t.Name == name })
	if i < 0 {
		return Template{}, false
	}
	return Templates[i], true
}

// files returns the contents of an app's files by their paths, which have slashes.
func (t Template) files(app string) (map[string][]byte, error) {
	all, fill := map[string][]byte{}, strings.NewReplacer("{{app}}", app, "{{id}}", newID())
	add := func(from embed.FS, root, to string) error {
		return fs.WalkDir(from, root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			content, err := from.ReadFile(path)
			name := strings.TrimSuffix(strings.TrimPrefix(path, root+"/"), ".embed")
			all[to+name] = []byte(fill.Replace(string(content)))
			return err
		})
	}
	var err error
	for _, part := range t.parts {
		err = errors.Join(err, add(embedded, "_templates/"+part, ""))
	}
	if t.hasShim {
		err = errors.Join(err, add(sdk.RustShim, "rust/shim", "shim/"))
	}
	if err != nil {
		return nil, fmt.Errorf("read the template %s: %w", t.Name, err)
	}
	return all, nil
}
