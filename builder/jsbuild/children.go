package jsbuild

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
)

// typedPath matches a string that ends with the path of a file in TypeScript.
var typedPath = regexp.MustCompile("[\"'`}]([\\w./-]+\\.[cm]?tsx?)[\"'`]")

// withChildren adds the imports of the files that a project may start as a child or a worker. Only
// TypeScript needs that, for the paths of tsconfig.json.
func (b *bundler) withChildren(ctx context.Context, imports []fileImport) []fileImport {
	files := []string{b.relative(b.entry)}
	seen := map[string]bool{files[0]: true}
	add := func(found []fileImport) {
		for _, i := range found {
			if !seen[i.file] && needsCompiler(i.file) && !isInPackage("/"+i.file) && !isAbove(i.file) {
				seen[i.file], files = true, append(files, i.file)
			}
		}
	}
	add(imports)
	for n := 0; n < len(files); n++ {
		for _, child := range b.namedBy(files[n]) {
			if seen[child] {
				continue
			}
			seen[child], files = true, append(files, child)
			found := (&bundler{Options: b.Options, entry: b.absolute(child)}).traceImports(ctx)
			add(found)
			imports = slices.Concat(imports, found)
		}
	}
	return imports
}

// namedBy returns the project's files in TypeScript that the strings of a file name, relative to
// that file or to the project.
func (b *bundler) namedBy(file string) (named []string) {
	source, _ := os.ReadFile(b.absolute(file)) // the build has reported an error
	if !mentions(source, ".ts", ".mts", ".cts") {
		return nil
	}
	for _, match := range typedPath.FindAllSubmatch(source, -1) {
		for _, dir := range []string{path.Dir(file), "."} {
			name := path.Join(dir, string(match[1]))
			if !filepath.IsLocal(name) || isInPackage("/"+name) {
				continue
			}
			info, err := os.Stat(b.absolute(name)) //nolint:gosec // it is in the project
			if err == nil && info.Mode().IsRegular() {
				named = append(named, name)
			}
		}
	}
	return named
}
