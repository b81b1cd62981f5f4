package jsbuild

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

const sameHashes, replicated = "which computes the same hashes natively", "whose files are replicated databases"

// ownVersions has the packages that the node provides as a whole; see also
// runtime/js/project/builtins.ts.
var ownVersions = map[string]struct {
	module, how string
	isVersioned bool // the module is a function of the package's name, major and minor version
}{
	"bcrypt": {script.Bcrypt, sameHashes, true}, "bcryptjs": {script.Bcrypt, sameHashes, true},
	"argon2": {script.Argon2, sameHashes, true}, "@node-rs/argon2": {script.Argon2, sameHashes, true},
	"better-sqlite3": {script.BetterSQLite, replicated, false}, "sqlite3": {script.SQLite3, replicated, false},
}

// signature recognizes a provided package under any name. Paths are relative to the package.
type signature struct {
	Package string `json:"package"`
	Entry   string `json:"entry"`
	// A fork has a file with a text that loads or calls the original's add-on. A package in JavaScript
	// that only has the same API lacks that text, and runs as it is. Without a file, only the name in
	// package.json counts. The pattern must mean the same in Go and in JavaScript.
	File    string `json:"file,omitempty"`
	Pattern string `json:"pattern,omitempty"`
}

// signatures name only files that run, because tools such as Next.js leave out all others. A
// project's script has a copy of this list.
var signatures = []signature{
	{"sqlite3", "lib/sqlite3.js", "lib/sqlite3-binding.js", `\bbindings['"]|-gyp\b|\.node['"]`},
	{"better-sqlite3", "lib/index.js", "lib/database.js", `better_sqlite3\.node|\baddon\.setErrorConstructor\(`},
	{"bcrypt", "bcrypt.js", "bcrypt.js", `\bbindings\.gen_salt_sync\(`},
	{"argon2", "argon2.cjs", "argon2.cjs", `\bbindingsHash\(`},
	{"argon2", "argon2.js", "argon2.js", `\bbindingsHash\(`},
	{Package: "bcryptjs", Entry: "umd/index.js"},
	{Package: "bcryptjs", Entry: "dist/bcrypt.js"},
	{Package: "bcryptjs", Entry: "index.js"},
	{Package: "@node-rs/argon2", Entry: "index.js"},
	{Package: "@node-rs/argon2", Entry: "browser.js"},
	{Package: sharp, Entry: "lib/sharp.js"},
	{Package: sharp, Entry: "dist/sharp.cjs"},
	{Package: sharp, Entry: "dist/sharp.mjs"},
}

// matches reports whether the package in a directory has the signature.
func (s signature) matches(dir string, m Manifest) bool {
	if m.Name == s.Package || s.File == "" {
		return m.Name == s.Package
	}
	source, err := os.ReadFile(filepath.Join(dir, s.File))
	return err == nil && regexp.MustCompile(s.Pattern).Match(source)
}

// Provides reports whether nodes have their own version of the package that is installed in a
// directory, under a name.
func Provides(name, dir string) bool {
	m, _ := ReadManifest(dir) // without one, it has no other name
	return name == sharp || ownVersions[name].module != "" ||
		slices.ContainsFunc(signatures, func(s signature) bool { return s.matches(dir, m) })
}

// replacement describes an installed package that gets the node's version of the original.
type replacement struct{ original, name, version string }

func replacementOf(original string, m Manifest) replacement {
	r := replacement{original: original, name: cmp.Or(m.Name, original)}
	if r.name == original { // a fork counts its versions in its own way
		r.version = m.Version
	}
	return r
}

func (r replacement) path() string { return r.original + " " + r.name + " " + r.version }

func parseReplacement(path string) replacement {
	original, rest, _ := strings.Cut(path, " ")
	name, version, _ := strings.Cut(rest, " ")
	return replacement{original, name, version}
}

func (r replacement) source() string {
	source := fmt.Sprintf("module.exports = require(%q)", ownVersions[r.original].module)
	if numbers := strings.Split(r.version+"..", "."); ownVersions[r.original].isVersioned {
		source += fmt.Sprintf("(%q, +%q, +%q)", r.original, numbers[0], numbers[1])
	}
	return source
}

func (r replacement) note() string {
	if r.name != r.original {
		return r.name + " gets the node's own version of " + r.original + ", " + ownVersions[r.original].how
	}
	return r.name + " gets the node's own version, " + ownVersions[r.original].how
}

// aliasesToo matches the names that version 0.5 replaced, whatever was installed under them.
var aliasesToo = regexp.MustCompile(`^(bcrypt|better-sqlite3$)`)

// setUpProvided replaces the provided packages: by their names, and else by their signatures.
func (b *bundler) setUpProvided(build api.PluginBuild) {
	names := "^(" + strings.Join(slices.Sorted(maps.Keys(ownVersions)), "|") + ")$"
	build.OnResolve(api.OnResolveOptions{Filter: names}, b.resolveByName)
	for _, s := range signatures {
		filter := `[/\\]` + strings.ReplaceAll(regexp.QuoteMeta(s.Entry), "/", `[/\\]`) + "$"
		build.OnLoad(api.OnLoadOptions{Filter: filter, Namespace: "file"}, func(args api.OnLoadArgs) (api.OnLoadResult, error) {
			return b.loadBySignature(s, args.Path), nil
		})
	}
	build.OnResolve(api.OnResolveOptions{Filter: "^" + replaced + ":"}, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
		return api.OnResolveResult{Path: strings.TrimPrefix(args.Path, replaced+":"), Namespace: replaced}, nil
	})
	build.OnLoad(api.OnLoadOptions{Filter: ".", Namespace: replaced}, func(args api.OnLoadArgs) (api.OnLoadResult, error) {
		return api.OnLoadResult{Contents: new(parseReplacement(args.Path).source()), ResolveDir: b.Dir}, nil
	})
}

func (b *bundler) resolveByName(args api.OnResolveArgs) (api.OnResolveResult, error) {
	// Libraries such as Knex ask for all drivers, but only the installed one is meant.
	dir := installedIn(args.Path, args.ResolveDir)
	if b.Alias[args.Path] != "" || dir == "" {
		return api.OnResolveResult{}, nil
	}
	m, err := ReadManifest(dir)
	original := args.Path
	switch {
	case ownVersions[m.Name].module != "":
		original = m.Name
	case m.Name != "" && !aliasesToo.MatchString(args.Path): // it may be a fork, or another package
		return api.OnResolveResult{}, nil
	}
	return api.OnResolveResult{Path: replacementOf(original, m).path(), Namespace: replaced}, err
}

// loadBySignature returns no contents unless a file is the entry of a package with the signature.
func (b *bundler) loadBySignature(s signature, file string) api.OnLoadResult {
	dir := file[:len(file)-len(s.Entry)]
	m, err := ReadManifest(dir)
	if err != nil || b.Alias[s.Package] != "" || !s.matches(dir, m) {
		return api.OnLoadResult{}
	}
	if s.Package == sharp {
		return addOnOfSharp(file)
	}
	form := "module.exports = require(%q)"
	if m.Type == "module" && filepath.Ext(file) == ".js" { // esbuild takes the file for a module, whatever it contains
		form = "export * from %[1]q; export { default } from %[1]q"
	}
	return api.OnLoadResult{Contents: new(fmt.Sprintf(form, replaced+":"+replacementOf(s.Package, m).path()))}
}
