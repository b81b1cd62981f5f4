package js

import (
	"bytes"
	"crypto/sha512"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/go-sourcemap/sourcemap"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// appFile is the name of an app's bundle in stack traces.
const appFile = "app.js"

// App is a script that any number of guests run.
type App struct {
	script *script.Script
	// places is the source map, or nil. Most apps never need it.
	places  func() *sourcemap.Consumer
	columns func() *columns

	streaks native.Streaks
}

// Open returns the app in a module.
func Open(module []byte) (*App, error) {
	s, err := script.Read(module)
	if err != nil {
		return nil, err //nolint:wrapcheck // it explains itself
	}
	return &App{
		script:  s,
		places:  sync.OnceValue(func() *sourcemap.Consumer { return readPlaces(s.SourceMap) }),
		columns: sync.OnceValue(func() *columns { return newColumns(s.Source) }),
	}, nil
}

// seed returns the secret of the engine's hash tables. Visitors who lack the bundle can't choose
// keys that collide. With a random one, the same work would cost different amounts of fuel.
func (a *App) seed() [64]byte { return sha512.Sum512(a.script.Source) }

// Limits of source maps. Each entry takes 24 bytes of the node's memory.
const (
	longestMap  = 16 << 20 // bytes
	mostEntries = 2_000_000
	longestFile = 1 << 10 // bytes of a name
)

// readPlaces returns nil if a source map is invalid or too large. Errors then show places in the
// bundle.
func readPlaces(sourceMap []byte) *sourcemap.Consumer {
	if len(sourceMap) > longestMap || bytes.Count(sourceMap, []byte(","))+bytes.Count(sourceMap, []byte(";")) > mostEntries {
		return nil
	}
	var needed struct { // the library doesn't check the other members
		Sources  []string `json:"sources"`
		Mappings string   `json:"mappings"`
	}
	if json.Unmarshal(sourceMap, &needed) != nil {
		return nil
	}
	reduced, _ := json.Marshal(needed)        // strings never fail
	places, _ := sourcemap.Parse("", reduced) // nil if it is invalid
	return places
}

// Settings returns the settings of the script. The caller must not change them.
func (a *App) Settings() *script.Settings { return &a.script.Settings }

// Exports reports whether the script has an export.
func (a *App) Exports(name string) bool { return a.script.Exports(name) }

// Imported returns the WebAssembly that the script imports.
func (a *App) Imported() []script.File { return a.script.Imported }

var lastMatch = regexp.MustCompile(`RegExp(\[|\.(\$|input|lastMatch|lastParen|leftContext|rightContext))`)

// readsLastMatch reports whether the script may use RegExp.$1 or the like. Others don't pay for it.
func (a *App) readsLastMatch() bool {
	return a.script.Settings.Process || lastMatch.Match(a.script.Source)
}

var placeInBundle = regexp.MustCompile(`(\bat |\()` + regexp.QuoteMeta(appFile) + `:(\d{1,9}):(\d{1,9})`)

// longestMapped is the length of the longest text whose places are mapped. Stacks are far shorter.
const longestMapped = 64 << 10

// mapPlaces replaces the places of stack traces in a text with those in the app's own files.
func (a *App) mapPlaces(r *native.Run, text string) string {
	if len(text) > longestMapped || !strings.Contains(text, appFile+":") {
		return text
	}
	var places *sourcemap.Consumer
	var index *columns
	if r.Block(func() { places, index = a.places(), a.columns() }); places == nil {
		return text
	}
	return placeInBundle.ReplaceAllStringFunc(text, func(place string) string {
		parts := placeInBundle.FindStringSubmatch(place)
		line, _ := strconv.Atoi(parts[2]) // the pattern allows only digits
		column, _ := strconv.Atoi(parts[3])
		if line > 1 { // the engine counts the columns of the first line from 0, and all others from 1
			column--
		}
		at := index.inMap(position{line, column})
		file, line, column := sourceOf(places, at.line, at.column)
		if file == "" || len(file) > longestFile {
			return place
		}
		if file == appFile { // a text may be mapped again when it is printed
			file = "./" + file
		}
		return fmt.Sprintf("%s%s:%d:%d", parts[1], file, line, column+1)
	})
}

// sourceOf returns no file if the map has none for a place.
func sourceOf(places *sourcemap.Consumer, line, column int) (file string, sourceLine, sourceColumn int) {
	defer func() { _ = recover() }() // the library panics if the map names a file that it lacks
	file, _, sourceLine, sourceColumn, _ = places.Source(line, column)
	return file, sourceLine, sourceColumn
}
