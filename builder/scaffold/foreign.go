package scaffold

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
)

// projectFile matches the names of manifests and of source code.
var projectFile = regexp.MustCompile(`^((package|composer|deno)\.jsonc?|(Cargo|pyproject)\.toml|requirements\.txt|` +
	`CMakeLists\.txt|pom\.xml|go\.(mod|work)|(Gem|Pip|Proc|Docker)file)$|` +
	`^[^.].*\.([cm]?[jt]sx?|vue|svelte|html|go|rs|py|rb|php|java|kts?|gradle|` +
	`scala|sbt|clj|[cf]s(proj)?|sln|c|cc|cpp|zig|swift|dart|exs?|erl|gleam|hs|cabal|ml|lua|pl|nim|cr|jl|R|wasm)$`)

var pythonFile = regexp.MustCompile(`^(pyproject\.toml|requirements\.txt|Pipfile|[^.].*\.py)$`)

// CheckUnused returns an error if a directory has a project, into which the default template must
// not be written. It leaves directories with an app file to [Template.Create].
func CheckUnused(dir string) error {
	for _, pattern := range []string{"*", "[^.]*/*"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		if slices.ContainsFunc(names, func(name string) bool { return name == "wasmatrix.yaml" || slices.Contains(appFiles, name) }) {
			return nil
		}
		if at := slices.IndexFunc(names, pythonFile.MatchString); at >= 0 && pattern == "*" {
			return invalid("found %s, but init can't take over a Python project, so nothing was created. "+
				"A WSGI app, such as one with Flask, runs as a component: create one with `wasmatrix init --template python NEW`, "+
				"and move your code there. Its files don't last, so it needs the cluster's database in place of sqlite3. "+
				"Packages with native code don't work; see docs/reference/building-guests.md#python", names[at])
		}
		for _, name := range names {
			if projectFile.MatchString(path.Base(name)) {
				return invalid("found %s, but no go.mod (Go), package.json (Node.js) or Cargo.toml (Rust) at the top level, "+
					"so nothing was created; create one with `go mod init NAME`, `npm init -y` or `cargo init`, "+
					"run init in the server's directory, "+
					"or write wasmatrix.yaml as docs/guide/first-app.md shows; "+
					"for a new app, name a new directory or a --template", name)
			}
		}
	}
	return nil
}
