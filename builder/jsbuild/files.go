package jsbuild

import (
	"encoding/base64"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

// Rule says how some files are imported.
type Rule struct {
	// Type is Text for a string, Data for an ArrayBuffer, or CompiledWasm. Other rules are ignored.
	Type string
	// Globs match paths in the project, in any case. A star matches any text, also with slashes.
	Globs []string
}

const (
	textRule = "Text"
	dataRule = "Data"
	wasmRule = "CompiledWasm"
)

// maxFile is the size of the largest module. Bundling a file takes many times its size in memory.
const maxFile = 256 << 20

var defaultRules = []Rule{
	{textRule, []string{"*.txt", "*.html", "*.sql"}}, {dataRule, []string{"*.bin"}}, {wasmRule, []string{"*.wasm"}},
}

func (r Rule) pattern() *regexp.Regexp {
	globs := make([]string, len(r.Globs))
	for n, glob := range r.Globs {
		quoted := regexp.QuoteMeta(strings.TrimPrefix(strings.ToValidUTF8(glob, ""), "./"))
		globs[n] = strings.NewReplacer(`\*\*/`, `(.*/)?`, `\*`, `.*`).Replace(quoted)
	}
	return regexp.MustCompile("(?i)^(" + strings.Join(globs, "|") + ")$")
}

// setUpFiles has esbuild report the files that it reads, and follow the rules.
func (b *bundler) setUpFiles(build api.PluginBuild) {
	rules := slices.DeleteFunc(slices.Concat(b.Rules, defaultRules), func(r Rule) bool {
		return r.Type != textRule && r.Type != dataRule && r.Type != wasmRule
	})
	patterns := make([]*regexp.Regexp, len(rules))
	for n, r := range rules {
		patterns[n] = r.pattern()
	}
	if b.TSConfig != "" {
		b.Reads(b.absolute(b.TSConfig))
	}
	b.readsSettings(b.entry)
	build.OnLoad(api.OnLoadOptions{Filter: ".", Namespace: "file"}, func(args api.OnLoadArgs) (api.OnLoadResult, error) {
		b.Reads(args.Path)
		b.readsSettings(args.Path)
		path := b.relative(args.Path)
		if b.Settings.Project && isAbove(path) { // the process won't have this file
			return api.OnLoadResult{Contents: new("module.exports = {}")}, nil
		}
		if info, err := os.Stat(args.Path); err == nil && info.Size() > maxFile {
			return api.OnLoadResult{}, fmt.Errorf("%s has %d MiB, and a script can import files of up to %d MiB: "+
				"serve it as a static file, or store it as a blob", path, info.Size()>>20, maxFile>>20)
		}
		// wrangler matches the text of the import, so */docs/* includes the project's own docs.
		n := slices.IndexFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(path) || p.MatchString("./"+path) })
		_, isSource := loaders[extensionOf(path)]
		switch {
		case n < 0 && !isSource && b.Settings.Project && isInPackage("/"+path): // a computed require matches all files
			return api.OnLoadResult{Contents: new("module.exports = {}")}, nil
		case n < 0 && len(args.With) == 0 && b.Settings.Process:
			return b.loadPlaced(args.Path)
		case args.With["type"] == "json" || n < 0 && len(args.With) == 0:
			return loadSource(args.Path)
		case len(args.With) > 0:
			return api.OnLoadResult{}, nil
		case rules[n].Type == wasmRule:
			return b.wasm.load(args.Path, path)
		default:
			return load(args.Path, rules[n].Type)
		}
	})
	build.OnResolve(api.OnResolveOptions{Filter: `^(https?:)?//`}, b.refuseURL)
}

func (b *bundler) refuseURL(args api.OnResolveArgs) (api.OnResolveResult, error) {
	if args.Kind == api.ResolveCSSImportRule || args.Kind == api.ResolveCSSURLToken || b.Alias[args.Path] != "" {
		return api.OnResolveResult{}, nil
	}
	return api.OnResolveResult{}, fmt.Errorf("%s is a URL: install the package, or copy the file into the project", args.Path)
}

func load(path, kind string) (api.OnLoadResult, error) {
	if kind == textRule {
		loaded, _, err := loadText(path, api.LoaderText)
		return loaded, err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return api.OnLoadResult{}, err
	}
	source := fmt.Sprintf("export default Uint8Array.fromBase64(%q).buffer", base64.StdEncoding.EncodeToString(content))
	return api.OnLoadResult{Contents: &source, Loader: api.LoaderJS}, nil
}

// readsSettings reports the files that say how a file of the project is compiled.
func (b *bundler) readsSettings(path string) {
	if isInPackage(path) {
		return
	}
	for dir := range upwards(filepath.Dir(path)) {
		for _, name := range []string{"package.json", "tsconfig.json", "jsconfig.json"} {
			b.Reads(filepath.Join(dir, name))
		}
	}
}

// awaits reports the files whose creation would satisfy an import of a file.
func (b *bundler) awaits(importer, imported string) {
	if name := packageOf(imported); name != "" {
		for dir := range upwards(filepath.Dir(importer)) {
			b.Reads(filepath.Join(dir, "node_modules", name, "package.json"))
		}
		return
	}
	path := imported
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(importer), imported)
	}
	b.Reads(path)
	for _, ext := range append([]string{".json"}, extensions...) {
		b.Reads(path + ext)
		b.Reads(strings.TrimSuffix(path, filepath.Ext(path)) + ext) // TypeScript imports a.ts as a.js
		b.Reads(filepath.Join(path, "index"+ext))
	}
}

// packageOf returns the package that an import names, or "" if it names a file.
func packageOf(imported string) string {
	if strings.HasPrefix(imported, ".") || filepath.IsAbs(imported) {
		return ""
	}
	parts := strings.Split(imported, "/")
	if strings.HasPrefix(imported, "@") && len(parts) > 1 {
		return parts[0] + "/" + parts[1]
	}
	return parts[0]
}

func isInPackage(path string) bool { return strings.Contains(filepath.ToSlash(path), "/node_modules/") }

func (b *bundler) absolute(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(b.Dir, path)
}

// upwards returns a directory and all above it.
func upwards(dir string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for yield(dir) && dir != filepath.Dir(dir) {
			dir = filepath.Dir(dir)
		}
	}
}
