package scaffold

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

const (
	cargoFile = "Cargo.toml"
	// unknownFeatures stands for the features that a workspace outside of the project chooses.
	unknownFeatures = "?"
)

// cargoManifest is what init reads of a Cargo.toml. A dependency is a version or a table.
type cargoManifest struct {
	Package struct {
		Name       string
		DefaultRun string `toml:"default-run"`
	}
	Lib struct {
		Name  string
		Types []string `toml:"crate-type"`
	}
	Bin []struct {
		Name, Path string
		Features   []string `toml:"required-features"`
	}
	Features     map[string][]string
	Dependencies map[string]any
	Target       map[string]struct{ Dependencies map[string]any }
	Workspace    struct {
		Members      []string
		Dependencies map[string]any
	}
}

// crate is a package of a Cargo project.
type crate struct {
	cargoManifest

	dir string
	// uses has the features of its dependencies, by their names in the registry. optional has those
	// that only a feature of the package adds.
	uses, optional map[string][]string
	paths          []string // of dependencies, relative to the project
}

// readCrates returns the packages of a project: its own, the members of its workspace, and what
// they use from its directories.
func (p *project) readCrates() (all []crate, err error) {
	top, err := p.readCrate(".", nil)
	if err != nil {
		return nil, err
	}
	dirs := []string{"."}
	for _, pattern := range top.Workspace.Members {
		found, _ := fs.Glob(os.DirFS(p.dir), path.Join(pattern, cargoFile)) // cargo reports an invalid pattern
		for _, name := range found {
			dirs = append(dirs, path.Dir(name))
		}
	}
	dirs = slices.Compact(slices.Sorted(slices.Values(dirs)))
	for n := 0; n < len(dirs); n++ {
		c, err := p.readCrate(dirs[n], top.Workspace.Dependencies)
		if err != nil {
			return nil, err
		}
		slices.Sort(c.paths)
		dirs = appendNew(dirs, only(c.paths, func(dir string) bool { return fs.ValidPath(dir) && p.has(dir) })...)
		if c.Package.Name != "" {
			all = append(all, c)
		}
	}
	return all, nil
}

// readCrate reads a manifest. shared has the dependencies of the workspace.
func (p *project) readCrate(dir string, shared map[string]any) (crate, error) {
	c, name := crate{dir: dir, uses: map[string][]string{}, optional: map[string][]string{}}, path.Join(dir, cargoFile)
	text, err := textfile.Read(p.local(name))
	if err == nil {
		err = toml.Unmarshal(text, &c.cargoManifest)
	}
	if err != nil {
		return c, invalid("read %s: %s; `cargo check` shows what is wrong with it", name, err)
	}
	c.addUses(c.Dependencies, shared)
	for _, target := range slices.Sorted(maps.Keys(c.Target)) {
		if mayBeWASI(target) {
			c.addUses(c.Target[target].Dependencies, shared)
		}
	}
	c.enable("default")
	return c, nil
}

// mayBeWASI reports whether a condition such as cfg(unix) may hold for wasm32-wasip2.
func mayBeWASI(target string) bool {
	namesIt := strings.Contains(target, "wasm") || strings.Contains(target, "wasi") || strings.Contains(target, `"p2"`)
	return namesIt != strings.Contains(target, "not(")
}

func (c *crate) addUses(dependencies, shared map[string]any) {
	for name, value := range dependencies {
		own, _ := value.(map[string]any)
		var inherited map[string]any
		var features []string
		if own["workspace"] == true {
			inherited, _ = shared[name].(map[string]any)
			if shared[name] == nil {
				features = []string{unknownFeatures}
			}
		}
		if dir, ok := own["path"].(string); ok {
			c.paths = append(c.paths, path.Join(c.dir, dir))
		}
		for _, table := range []map[string]any{inherited, own} {
			if renamed, ok := table["package"].(string); ok {
				name = renamed
			}
			list, _ := table["features"].([]any)
			for _, feature := range list {
				features = append(features, fmt.Sprint(feature))
			}
		}
		to := c.uses
		if own["optional"] == true {
			to = c.optional
		}
		to[name] = append(to[name], features...)
	}
}

// enable adds the dependencies that some features of the package need.
func (c *crate) enable(features ...string) {
	for _, feature := range features {
		name, ofDependency, _ := strings.Cut(strings.TrimPrefix(feature, "dep:"), "/")
		if own, ok := c.optional[name]; ok {
			c.uses[name] = appendNew(c.uses[name], own...)
		}
		if _, uses := c.uses[name]; uses && ofDependency != "" {
			c.uses[name] = append(c.uses[name], ofDependency)
		}
		implied := c.Features[feature]
		delete(c.Features, feature) // a cycle must end
		c.enable(implied...)
	}
}

// usesAny reports whether the package depends on one of some crates, which spaces separate.
func (c *crate) usesAny(names string) bool {
	return slices.ContainsFunc(strings.Fields(names), func(name string) bool { _, uses := c.uses[name]; return uses })
}

// cargoTarget is something that Cargo can build.
type cargoTarget struct {
	*crate

	name      string
	features  []string // that it requires
	handler   bool     // it exports a handler of wasi:http
	isLibrary bool
}

var handlerMacro = regexp.MustCompile(`#\[wstd(_axum)?::http_server\]`)

// targets returns the programs of a package, or its handler.
func (p *project) targets(c *crate) (all []cargoTarget) {
	if slices.Contains(c.Lib.Types, "cdylib") && c.usesAny("wstd wasi wasip2 wasip3 wit-bindgen spin-sdk") {
		name := cmp.Or(c.Lib.Name, strings.ReplaceAll(c.Package.Name, "-", "_"))
		return []cargoTarget{{crate: c, name: name, handler: true, isLibrary: true}}
	}
	names := map[string]string{} // by their source
	if p.has(path.Join(c.dir, "src/main.rs")) {
		names["src/main.rs"] = c.Package.Name
	}
	for _, pattern := range []string{"src/bin/*.rs", "src/bin/*/main.rs"} {
		found, _ := fs.Glob(os.DirFS(p.local(c.dir)), pattern) // the patterns are valid
		for _, source := range found {
			names[source] = strings.TrimSuffix(strings.Split(source, "/")[2], ".rs")
		}
	}
	features, handlers := map[string][]string{}, map[string]bool{}
	for _, bin := range c.Bin {
		names[path.Clean(cmp.Or(bin.Path, bin.Name))], features[bin.Name] = bin.Name, bin.Features
	}
	for source, name := range names {
		text, _ := textfile.Read(p.local(path.Join(c.dir, source))) // Cargo finds the source of a [[bin]] without a path
		handlers[name] = handlers[name] || handlerMacro.Match(text)
	}
	for _, name := range slices.Compact(slices.Sorted(maps.Values(names))) {
		all = append(all, cargoTarget{crate: c, name: name, features: features[name], handler: handlers[name]})
	}
	return all
}
