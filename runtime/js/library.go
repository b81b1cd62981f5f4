package js

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sync/atomic"

	esbuild "github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

//go:embed *.ts */*.ts
var sources embed.FS

// libraryFile is the name of the library in stack traces.
const libraryFile = "wasmatrix.js"

// library is a file with all that it imports.
type library struct {
	// source returns a script whose value has the file's exports. That takes a few milliseconds, so no
	// generated file has to be committed.
	source func() ([]byte, error)
	// bytecode is compiled by the first guest, before any app has run in that guest.
	bytecode atomic.Pointer[[]byte]
}

// Code takes time to load, and memory in each app, even if it never runs. So there are three sizes.
var usualLibrary, extendedLibrary, processLibrary = newLibrary("main"), newLibrary("extended"), newLibrary("complete")

func newLibrary(entry string) *library {
	return &library{source: func() ([]byte, error) { return bundle(entry) }}
}

func bundle(entry string) ([]byte, error) {
	built := esbuild.Build(esbuild.BuildOptions{
		EntryPoints: []string{entry}, Bundle: true, Format: esbuild.FormatIIFE, GlobalName: "library",
		Target: esbuild.ES2024, MinifyWhitespace: true, MinifySyntax: true, LogLevel: esbuild.LogLevelSilent,
		Banner:  map[string]string{"js": `(() => {"use strict";`},
		Footer:  map[string]string{"js": `return library})()`},
		Plugins: []esbuild.Plugin{{Name: "embedded", Setup: readEmbedded}},
	})
	if len(built.Errors) > 0 {
		return nil, errors.New(esbuild.FormatMessages(built.Errors, esbuild.FormatMessagesOptions{})[0])
	}
	return built.OutputFiles[0].Contents, nil
}

func readEmbedded(build esbuild.PluginBuild) {
	build.OnResolve(esbuild.OnResolveOptions{Filter: "."}, func(a esbuild.OnResolveArgs) (esbuild.OnResolveResult, error) {
		name := path.Join(path.Dir(a.Importer), a.Path)
		for _, file := range []string{name + ".ts", name + "/index.ts"} {
			if _, err := fs.Stat(sources, file); err == nil {
				return esbuild.OnResolveResult{Path: file, Namespace: "library"}, nil
			}
		}
		return esbuild.OnResolveResult{}, fmt.Errorf("the library has no file %s.ts", name)
	})
	build.OnLoad(esbuild.OnLoadOptions{Filter: "."}, func(a esbuild.OnLoadArgs) (esbuild.OnLoadResult, error) {
		source, err := sources.ReadFile(a.Path)
		return esbuild.OnLoadResult{Contents: new(string(source)), Loader: esbuild.LoaderTS}, err
	})
}

// hostFunction is a function of a part.
type hostFunction struct {
	name string
	call native.Function
}

// hostFunctions has the functions of all parts. The engine knows them by their index.
var hostFunctions = func() (all []hostFunction) {
	for _, part := range parts {
		for _, name := range slices.Sorted(maps.Keys(part)) {
			all = append(all, hostFunction{name, part[name]})
		}
	}
	return all
}()
