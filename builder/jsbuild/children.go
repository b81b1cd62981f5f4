package jsbuild

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// typedPath matches a string that ends with the path of a file in TypeScript.
var typedPath = regexp.MustCompile("[\"'`}]([\\w./-]+\\.[cm]?tsx?)[\"'`]")

// scriptPath is like typedPath, and also matches JavaScript.
var scriptPath = regexp.MustCompile("[\"'`}]([\\w./-]+\\.[cm]?[jt]sx?)[\"'`]")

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
		for _, child := range b.namedBy(files[n], typedPath) {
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

// addOnsOfChildren returns notes on the add-ons of the files that a project may start as a child or
// a worker. imports are those of its main file.
func (b *bundler) addOnsOfChildren(ctx context.Context, imports []fileImport) (notes []string) {
	own := []string{b.relative(b.entry)}
	for _, i := range imports {
		if !isInPackage("/"+i.file) && !isAbove(i.file) && !slices.Contains(own, i.file) {
			own = append(own, i.file)
		}
	}
	var children []string
	for _, file := range own {
		source, _ := os.ReadFile(b.absolute(file)) // the build has reported an error
		if mentions(source, "child_process", "worker_threads") {
			children = append(children, b.namedBy(file, scriptPath)...)
		}
	}
	for _, file := range slices.Compact(slices.Sorted(slices.Values(children))) {
		if slices.Contains(own, file) {
			continue
		}
		child := &bundler{Options: b.Options, entry: b.absolute(file), program: program{named: []string{}}}
		result, err := child.checked(child.buildProcess(ctx))
		if err != nil { // the string may name a file for browsers
			continue
		}
		for _, note := range result.Notes {
			if strings.HasPrefix(note, lacksAddOns) {
				notes = append(notes, file+": "+note)
			}
		}
	}
	return notes
}

// namedBy returns the project's files that the strings of a file name, relative to that file or to
// the project. The pattern is typedPath or scriptPath.
func (b *bundler) namedBy(file string, pattern *regexp.Regexp) (named []string) {
	source, _ := os.ReadFile(b.absolute(file)) // the build has reported an error
	if pattern == typedPath && !mentions(source, ".ts", ".mts", ".cts") {
		return nil
	}
	for _, match := range pattern.FindAllSubmatch(source, -1) {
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
