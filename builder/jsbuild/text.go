package jsbuild

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/evanw/esbuild/pkg/api"

	"github.com/wasmatrix/wasmatrix/internal/textfile"
)

// loaders has esbuild's loader for each extension of source.
var loaders = map[string]api.Loader{
	".js": api.LoaderJSX, ".mjs": api.LoaderJSX, ".cjs": api.LoaderJSX, ".jsx": api.LoaderJSX,
	".ts": api.LoaderTS, ".mts": api.LoaderTS, ".cts": api.LoaderTS, ".tsx": api.LoaderTSX, ".json": api.LoaderJSON,
	"": api.LoaderJS,
}

func extensionOf(path string) string { return strings.ToLower(filepath.Ext(path)) }

// loadSource reads a file that esbuild would misread or refuse, because it is in UTF-16 or its
// extension has capitals. It leaves all others to esbuild, and notes if they are not in UTF-8.
func loadSource(path string) (api.OnLoadResult, error) {
	loader, ok := loaders[extensionOf(path)]
	if !ok || isInPackage(path) {
		return api.OnLoadResult{}, nil
	}
	loaded, converted, err := loadText(path, loader)
	if !converted && filepath.Ext(path) == extensionOf(path) {
		loaded.Contents = nil
	}
	return loaded, err
}

// loadText reads a file in UTF-8 or UTF-16, and reports whether it had a byte-order mark.
func loadText(path string, loader api.Loader) (_ api.OnLoadResult, converted bool, err error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return api.OnLoadResult{}, false, err
	}
	text := textfile.Decode(raw)
	loaded := api.OnLoadResult{Contents: new(string(text)), Loader: loader, ResolveDir: filepath.Dir(path)}
	number := 0
	for line := range bytes.Lines(text) {
		if number++; !utf8.Valid(line) {
			loaded.Warnings = []api.Message{{
				Text:     "this line is not in UTF-8, so letters such as ü get lost; save the file as UTF-8",
				Location: &api.Location{File: path, Line: number},
			}}
			break
		}
	}
	return loaded, !bytes.Equal(raw, text), nil
}
