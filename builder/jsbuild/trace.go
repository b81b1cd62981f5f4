package jsbuild

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"sync"

	"github.com/evanw/esbuild/pkg/api"
)

// traceImports is like [bundler.ownImports], for a project that runs although it can't be bundled.
// esbuild then writes no report, but it still visits each file. Packages aren't entered.
func (b *bundler) traceImports(ctx context.Context) (imports []fileImport) {
	var mu sync.Mutex
	trace := func(build api.PluginBuild) {
		own := api.OnResolveOptions{Filter: ".", Namespace: "file"}
		build.OnResolve(own, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
			if args.PluginData == (probe{}) || args.Kind == api.ResolveEntryPoint || builtInName.MatchString(args.Path) {
				return api.OnResolveResult{}, nil
			}
			found := build.Resolve(args.Path, api.ResolveOptions{ResolveDir: args.ResolveDir, Kind: args.Kind, PluginData: probe{}})
			if found.Namespace != "file" || found.External {
				return api.OnResolveResult{External: true}, nil
			}
			mu.Lock()
			defer mu.Unlock()
			imports = append(imports, fileImport{b.relative(args.Importer), args.Path, b.relative(found.Path)})
			return api.OnResolveResult{Path: found.Path, External: isInPackage("/" + b.relative(found.Path))}, nil
		})
	}
	tracer := &bundler{Options: b.Options, entry: b.entry, first: trace}
	tracer.buildOnce(ctx) // the first build has reported the same errors
	slices.SortFunc(imports, func(x, y fileImport) int {
		return cmp.Or(cmp.Compare(x.importer, y.importer), cmp.Compare(x.name, y.name), cmp.Compare(x.file, y.file))
	})
	return imports
}

// relative returns the path of a file from the project, with slashes.
func (b *bundler) relative(file string) string {
	path, _ := filepath.Rel(b.Dir, file) // both are absolute
	return filepath.ToSlash(path)
}
