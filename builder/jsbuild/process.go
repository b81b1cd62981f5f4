package jsbuild

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

// A process is bundled as Node.js would load it, with its project as the directory /. Node.js
// decides much while the program runs, so each build may show what the next one has to change.

// program is what the builds of a process have shown.
type program struct {
	// isModule says that the top level has an await. Otherwise the bundle is CommonJS, so that files
	// without "use strict" keep their meaning.
	isModule bool
	// missing are the optional packages that aren't installed.
	missing []string
	// named are the dependencies that only a string names, such as Express's view engine.
	named []string
}

// registry is the file that lets require find the named dependencies.
const registry = "named-dependencies"

// buildProcess builds until nothing is left to change.
func (b *bundler) buildProcess(ctx context.Context) (built api.BuildResult) {
	for built = b.buildOnce(ctx); b.learnFrom(built.Errors); {
		built = b.buildOnce(ctx)
	}
	if len(built.Errors) > 0 || b.named != nil {
		return built
	}
	if b.named = b.namedIn(fileIn(built, bundleName)); b.named == nil {
		return built
	}
	before := b.program
	if complete := b.buildProcess(ctx); len(complete.Errors) == 0 {
		return complete
	}
	built.Warnings = append(built.Warnings, api.Message{Text: "strings name the packages " + strings.Join(b.named, ", ") +
		", which can't be bundled together; import those that the app needs"})
	b.program = before
	return built
}

// learnFrom reports whether another build can avoid some errors.
func (b *bundler) learnFrom(errors []api.Message) (changed bool) {
	for _, m := range errors {
		match := unresolved.FindStringSubmatch(m.Text)
		switch {
		case strings.HasPrefix(m.Text, "Top-level await") && !b.isModule:
			b.isModule, changed = true, true
		case match != nil && m.Location != nil && b.mayLack(m) && !slices.Contains(b.missing, match[1]):
			b.missing, changed = append(b.missing, match[1]), true
		}
	}
	return changed
}

// mayLack reports whether a program may run without the module that an error is about.
func (b *bundler) mayLack(m api.Message) bool {
	return isInPackage("/"+m.Location.File) || b.Settings.Project && !b.lacksDependency(m)
}

func (b *bundler) namedIn(source []byte) (names []string) {
	m, _ := ReadManifest(b.Dir) // without one, there are none; esbuild reports a damaged one
	for _, name := range slices.Sorted(maps.Keys(m.Dependencies)) {
		quoted := `"` + name + `"`
		if installedIn(name, b.Dir) != "" && bytes.Count(source, []byte(quoted)) > bytes.Count(source, []byte(quoted+`:"`)) {
			names = append(names, name)
		}
	}
	return names
}

// asProcess changes the options for a process.
func (b *bundler) asProcess(o *api.BuildOptions, mode string) {
	o.Platform, o.Conditions, o.Supported = api.PlatformNode, []string{}, map[string]bool{"dynamic-import": false, "hashbang": false}
	o.Define = map[string]string{"import.meta": place, "__dirname": place + ".dirname", "__filename": place + ".filename"}
	maps.Copy(o.Define, b.Define)
	start := fmt.Sprintf("globalThis.process.env.NODE_ENV??=%s;globalThis.process.argv[1]=%q;", mode, b.inGuest(b.entry))
	if o.Banner = map[string]string{"js": start}; !b.isModule {
		o.Format, o.Footer = api.FormatCommonJS, map[string]string{"js": "})"}
		o.Banner["js"] += "(function(require,module,exports){"
	}
	if len(b.named) > 0 {
		o.Inject = []string{registry}
	}
	o.Plugins = append(o.Plugins, api.Plugin{Name: "process", Setup: b.setUpProcess})
}

func (b *bundler) setUpProcess(build api.PluginBuild) {
	for _, name := range b.missing {
		exactly := api.OnResolveOptions{Filter: "^" + regexp.QuoteMeta(name) + "$"}
		build.OnResolve(exactly, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
			late := (isInPackage(args.Importer) || b.Settings.Project) && args.Kind != api.ResolveJSImportStatement
			return api.OnResolveResult{External: late && b.find(name, args.ResolveDir) == ""}, nil
		})
	}
	build.OnResolve(api.OnResolveOptions{Filter: "^" + registry + "$"}, func(api.OnResolveArgs) (api.OnResolveResult, error) {
		return api.OnResolveResult{Path: registry, Namespace: registry}, nil
	})
	build.OnLoad(api.OnLoadOptions{Filter: ".", Namespace: registry}, func(api.OnLoadArgs) (api.OnLoadResult, error) {
		var source strings.Builder
		for _, name := range b.named {
			fmt.Fprintf(&source, "require('node:module')._bundled[%q] = () => require(%[1]q);\n", name)
		}
		return api.OnLoadResult{Contents: new(source.String()), ResolveDir: b.Dir}, nil
	})
}

// place is the variable in which each file has its import.meta.
const place = "__place"

// loadPlaced is like [loadSource], and tells a file where it is if it asks.
func (b *bundler) loadPlaced(file string) (api.OnLoadResult, error) {
	loader, ok := loaders[extensionOf(file)]
	if !ok || loader == api.LoaderJSON {
		return loadSource(file)
	}
	loaded, _, err := loadText(file, loader)
	if err != nil || !mentions([]byte(*loaded.Contents), "__dirname", "__filename", "import.meta") {
		return loadSource(file)
	}
	at, source := b.inGuest(file), *loaded.Contents
	start := prologue.FindString(source) // all lines keep their numbers
	loaded.Contents = new(fmt.Sprintf("%s;var %s={url:%q,dirname:%q,filename:%q,main:%t};%s",
		start, place, &url.URL{Scheme: "file", Path: at}, path.Dir(at), at, file == b.entry, source[len(start):]))
	return loaded, nil
}

// prologue matches what must stay at the start of a file.
var prologue = regexp.MustCompile(`^(#!.*\n)?((\s|//.*\n|/\*([^*]|\*+[^*/])*\*+/)*["']use strict["'])?`)

// inGuest returns the path that a process sees for a file.
func (b *bundler) inGuest(file string) string { return path.Join("/", b.relative(file)) }
