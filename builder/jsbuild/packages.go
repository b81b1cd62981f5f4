package jsbuild

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

// The namespaces of the files that stand for packages.
const (
	replaced = "replaced" // the node has its API; the path is that of a [replacement]
	addOn    = "add-on"   // throws
)

// Manifest is what a package.json says.
type Manifest struct {
	Name         string            `json:"name"`
	Version      string            `json:"version"`
	Type         string            `json:"type"`
	Main         string            `json:"main"`
	Scripts      map[string]string `json:"scripts"`
	Dependencies map[string]string `json:"dependencies"`
}

// ReadManifest reads the package.json in a directory.
func ReadManifest(dir string) (m Manifest, err error) {
	loaded, _, err := loadText(filepath.Join(dir, "package.json"), api.LoaderJSON)
	if err == nil {
		err = json.Unmarshal([]byte(*loaded.Contents), &m)
	}
	return m, err
}

// setUpPackages replaces the packages that are slow or native, and the loaders of other add-ons.
func (b *bundler) setUpPackages(build api.PluginBuild) {
	b.setUpProvided(build)
	setUpSharp(build)
	const loaders = `^(bindings|node-gyp-build(-optional-packages)?|(@mapbox/)?node-pre-gyp)$`
	build.OnResolve(api.OnResolveOptions{Filter: loaders}, func(args api.OnResolveArgs) (api.OnResolveResult, error) {
		if b.Alias[args.Path] != "" || installedIn(args.Path, args.ResolveDir) == "" {
			return api.OnResolveResult{}, nil
		}
		return api.OnResolveResult{Path: ownerOf(args.Importer), Namespace: addOn}, nil
	})
	for namespace, filter := range map[string]string{addOn: ".", "file": `\.node$`} {
		build.OnLoad(api.OnLoadOptions{Filter: filter, Namespace: namespace}, func(args api.OnLoadArgs) (api.OnLoadResult, error) {
			return api.OnLoadResult{Contents: new(throws(ownerOf(args.Path) + " is a native add-on, which scripts can't load"))}, nil
		})
	}
}

// throws returns the source of a module that can't be loaded.
func throws(why string) string {
	return fmt.Sprintf("module.exports = {}; throw Object.assign(new Error(%q), {code: 'MODULE_NOT_FOUND'})", why)
}

var lastPackage = regexp.MustCompile(`^.*node_modules/((?:@[^/]+/)?[^/]+)`)

// ownerOf returns the package that contains a file, or else the name of the file.
func ownerOf(path string) string {
	if match := lastPackage.FindStringSubmatch(filepath.ToSlash(path)); match != nil {
		return match[1]
	}
	if filepath.IsAbs(path) {
		return filepath.Base(path)
	}
	return path
}

// installedIn returns the directory of a package for the files in a directory, or "".
func installedIn(name, from string) string {
	for dir := range upwards(from) {
		if _, err := os.Stat(filepath.Join(dir, "node_modules", name)); err == nil {
			return filepath.Join(dir, "node_modules", name)
		}
	}
	return ""
}

const lacksAddOns = "scripts can't load the native add-ons of "

// replacements returns notes on the packages that don't run as they are installed.
func replacements(out bundle) (notes []string) {
	for _, path := range modulesIn(out, replaced) {
		notes = append(notes, parseReplacement(path).note())
	}
	addOns := modulesIn(out, addOn)
	for input := range maps.Keys(out.Inputs) {
		if strings.HasSuffix(input, ".node") {
			addOns = append(addOns, ownerOf(input))
		}
	}
	if slices.Sort(addOns); len(addOns) > 0 {
		notes = append(notes, lacksAddOns+strings.Join(slices.Compact(addOns), ", ")+
			"; unless they are optional, use packages in JavaScript or WebAssembly")
	}
	return notes
}
