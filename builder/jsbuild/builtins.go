package jsbuild

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// The namespaces of the files that stand for built-in modules.
const (
	imported = "built-in"         // a module of the node
	required = "built-in-require" // the same for require, which gets the default export
	extended = "built-in-unenv"   // the same with the further exports of the project's unenv
	borrowed = "unenv-require"    // a module of the project's unenv, for require
	absent   = "absent"           // throws
	standIn  = "stand-in"         // loads, but its functions throw
)

// bareModules are the modules of Node.js that can be imported without the prefix node:.
var bareModules = strings.Join(slices.DeleteFunc(script.ModulesOfNode(), func(name string) bool { return name == "sqlite" }), "|")

var builtInName = regexp.MustCompile(`^(node:.*|cloudflare:.*|wasmatrix:.*|` + bareModules + `)$`)

// These modules need little of the host. wrangler takes them from unenv, whose versions have more.
var likeUnenv = regexp.MustCompile(`^node:(console|constants|os|perf_hooks|punycode|tty)$`)

// builtIns finds the modules that come with the platform.
type builtIns struct {
	build api.PluginBuild
	// unenvDir returns a directory from which the project's unenv can be imported.
	unenvDir func() string
	// usesNode says that the app imports a module of Node.js that needs the host.
	usesNode atomic.Bool
	starters starters
	lacking  lackingExports
}

// probe marks the plugin's own calls of Resolve.
type probe struct{}

func (b *bundler) setUpBuiltIns(build api.PluginBuild) {
	b.build = build
	b.unenvDir = sync.OnceValue(func() string {
		// pnpm shows unenv only to wrangler, which depends on it.
		if wrangler := b.find("wrangler/package.json", b.Dir); wrangler != "" && b.find("unenv/node/os", b.Dir) == "" {
			return filepath.Dir(wrangler)
		}
		return b.Dir
	})
	build.OnResolve(api.OnResolveOptions{Filter: builtInName.String()}, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
		if args.PluginData == (probe{}) || b.Alias[args.Path] != "" {
			return api.OnResolveResult{}, nil
		}
		return b.resolveBuiltIn(args), nil
	})
	for namespace, source := range map[string]func(module string) string{
		imported: b.importedSource,
		extended: extendedSource,
		required: func(module string) string { return "module.exports = " + lookup(module) },
		borrowed: func(module string) string {
			return fmt.Sprintf("module.exports = require(%q).default", unenvName(module))
		},
		absent: func(module string) string { return throws("there is no module " + module) },
		standIn: func(module string) string {
			return fmt.Sprintf("module.exports = require(%q)(%q)", script.Lacking, module)
		},
	} {
		build.OnLoad(api.OnLoadOptions{Filter: ".", Namespace: namespace}, func(args api.OnLoadArgs) (api.OnLoadResult, error) {
			return api.OnLoadResult{Contents: new(source(args.Path)), ResolveDir: b.unenvDir()}, nil
		})
	}
}

// resolveBuiltIn chooses what an import of a built-in module gets. An empty result leaves that to
// esbuild, which takes a package of that name, follows the field browser, or reports an error.
func (b *bundler) resolveBuiltIn(args api.OnResolveArgs) api.OnResolveResult {
	module := fullName(args.Path)
	inProject := func() bool { return !b.Settings.Process && b.find(args.Path, args.ResolveDir) != "" }
	if module != args.Path && !b.Settings.Node && inProject() {
		return api.OnResolveResult{}
	}
	isRequire := args.Kind == api.ResolveJSRequireCall
	if _, ok := b.exportsOf(module); ok && (!likeUnenv.MatchString(module) || b.inUnenv(module) == "") {
		if module == "node:net" || module == "node:http" {
			b.usesNode.Store(true)
		}
		return api.OnResolveResult{Path: module, Namespace: b.namespaceFor(args, module)}
	}
	if path := b.inUnenv(module); path != "" {
		if isRequire {
			return api.OnResolveResult{Path: module, Namespace: borrowed}
		}
		return api.OnResolveResult{Path: path, SideEffects: api.SideEffectsFalse}
	}
	switch {
	case !isInPackage(args.Importer) && !b.Settings.Process, inProject():

	case b.Settings.Node && isOfNode(module):
		b.starters.add(module, args.Importer)
		return api.OnResolveResult{Path: module, Namespace: standIn}
	case isRequire || args.Kind == api.ResolveJSDynamicImport: // in branches for other platforms
		return api.OnResolveResult{Path: module, Namespace: absent}
	}
	return api.OnResolveResult{}
}

// namespaceFor chooses the form of a module that nodes have. unenv builds on these modules, so it
// must not get itself. import() would add all of unenv's version to the bundle.
func (b *bundler) namespaceFor(args api.OnResolveArgs, module string) string {
	fromUnenv := args.Namespace == extended || strings.Contains(filepath.ToSlash(args.Importer), "/unenv/dist/")
	switch {
	case args.Kind == api.ResolveJSRequireCall:
		return required
	case b.Settings.Process && (isInPackage(args.Importer) || module == "node:process"): // they import names that few apps need
		return required
	case args.Kind == api.ResolveJSDynamicImport, fromUnenv, b.inUnenv(module) == "":
		return imported
	}
	return extended
}

// find returns the file that an import in a directory gets without this plugin, or "".
func (b *builtIns) find(path, dir string) string {
	return b.build.Resolve(path, api.ResolveOptions{ResolveDir: dir, Kind: api.ResolveJSImportStatement, PluginData: probe{}}).Path
}

// inUnenv returns the file of a module in the project's unenv, or "". A process doesn't use it: its
// functions would do nothing where ours throw.
func (b *bundler) inUnenv(module string) string {
	if !isOfNode(module) || b.Settings.Process {
		return ""
	}
	return b.find(unenvName(module), b.unenvDir())
}

// exportsOf returns the named exports of a built-in module, and reports whether the app gets it.
func (b *bundler) exportsOf(module string) ([]string, bool) {
	if b.Settings.Process {
		return script.ProcessExports(module)
	}
	return script.Exports(module)
}

// importedSource returns a module with the exports of a built-in one, which esbuild can drop.
func (b *bundler) importedSource(module string) string {
	var source strings.Builder
	fmt.Fprintf(&source, "const builtIn = %s;\nexport default builtIn;\n", lookup(module))
	names, _ := b.exportsOf(module)
	for _, name := range names {
		fmt.Fprintf(&source, "const $%s = /* @__PURE__ */ (() => builtIn.%[1]s)();\nexport { $%[1]s as %[1]s };\n", name)
	}
	return source.String() + b.lacking.source(module)
}

// extendedSource returns a module that takes only those exports from unenv that the node lacks.
func extendedSource(module string) string {
	names, _ := script.Exports(module)
	own := strings.Join(append(names, "default"), ", ")
	return fmt.Sprintf("export { %s } from %q;\nexport * from %q;\n", own, module, unenvName(module))
}

// lookup returns the expression for a module of the node. See runtime/js/core/modules.ts.
func lookup(module string) string {
	return fmt.Sprintf("globalThis[Symbol.for('wasmatrix.module')](%q)", module)
}

func fullName(module string) string {
	if strings.Contains(module, ":") {
		return module
	}
	return "node:" + module
}

func unenvName(module string) string { return "unenv/node/" + strings.TrimPrefix(module, "node:") }

// modulesIn returns the sorted modules of some namespaces that a bundle contains.
func modulesIn(out bundle, namespaces ...string) []string {
	found := map[string]bool{}
	for input := range out.Inputs {
		if namespace, module, _ := strings.Cut(input, ":"); slices.Contains(namespaces, namespace) {
			found[module] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

var askedFor = regexp.MustCompile(`getBuiltinModule(?:\?\.)?\("(?:node:)?([\w/]+)"\)`)

// usedModules returns the modules of the node that a bundle imports, or asks process for.
func usedModules(out bundle, source []byte) []string {
	used := modulesIn(out, imported, required)
	for _, match := range askedFor.FindAllSubmatch(source, -1) {
		module := fullName(string(match[1]))
		if _, ok := script.Exports(module); ok {
			used = append(used, module)
		}
	}
	return used
}

// needsGlobals reports whether a bundle gets the globals of Node.js without asking. Packages
// for several platforms may try node:fs and the like, and must not take such globals for Node.js.
func needsGlobals(out bundle, used []string) bool {
	return slices.ContainsFunc(used, func(module string) bool {
		_, isImported := out.Inputs[imported+":"+module]
		return module == "cloudflare:node" || isOfNode(module) && (isImported || !script.IsExtended(module))
	})
}

var unenvFile = regexp.MustCompile(`(?:^|/)unenv/dist/runtime/node/(` + strings.Join(script.ModulesOfNode(), "|") + `)\.mjs$`)

// substitutes returns notes on the modules that a bundle uses although nodes lack them.
func (b *bundler) substitutes(out bundle) (notes []string) {
	var fromUnenv []string
	for _, input := range slices.Sorted(maps.Keys(out.Inputs)) {
		if match := unenvFile.FindStringSubmatch(input); match != nil {
			module := fullName(match[1])
			if _, ok := script.Exports(module); ok && !likeUnenv.MatchString(module) {
				module = "parts of " + module
			}
			fromUnenv = append(fromUnenv, module)
		}
	}
	if len(fromUnenv) > 0 {
		notes = append(notes, "the project's unenv stands in for "+strings.Join(fromUnenv, ", ")+
			"; its functions that need an operating system throw, or do nothing")
	}
	if missing := modulesIn(out, absent); len(missing) > 0 {
		notes = append(notes, "packages may load "+strings.Join(missing, ", ")+", which nodes lack, and then get an error")
	}
	missing := slices.DeleteFunc(modulesIn(out, standIn), func(module string) bool {
		return starts[module] != "" || module == "node:vm" && b.Settings.Process
	})
	if len(missing) > 0 {
		notes = append(notes, "nodes lack "+strings.Join(missing, ", ")+
			"; the app or a package loads that, and most of its functions throw")
	}
	return slices.Concat(notes, b.starters.notes(out, &b.Settings), b.lacking.notes())
}
