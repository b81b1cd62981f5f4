package script

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/wasmbin"
)

// Script is a bundled app.
type Script struct {
	// Source is one ECMAScript module without imports, unless the settings say CommonJS.
	Source []byte
	// SourceMap maps Source to the files of the app. It may be empty.
	SourceMap []byte
	Settings  Settings
	// Imported has the WebAssembly that Source imports.
	Imported []File
}

// File is a file of the app.
type File struct {
	Name    string
	Content []byte
}

// The names of the custom sections.
const (
	settingsSection = "wasmatrix.js.settings"
	sourceSection   = "wasmatrix.js.source"
	mapSection      = "wasmatrix.js.map"
	importedSection = "wasmatrix.js.wasm:" // and the name of the file
)

// prefix begins each script. It imports the function wasmatrix.javascript, which doesn't exist. So
// nodes that can't run scripts reject the module, and say that they need an upgrade.
const prefix = "\x00asm\x01\x00\x00\x00" +
	"\x01\x04\x01\x60\x00\x00" +
	"\x02\x18\x01\x09wasmatrix\x0ajavascript\x00\x00"

// Is reports whether a module is a script.
func Is(module []byte) bool { return bytes.HasPrefix(module, []byte(prefix)) }

// Module returns the script as a module. The same script always gives the same bytes.
func (s *Script) Module() ([]byte, error) {
	settings, err := json.Marshal(s.Settings)
	if err != nil {
		return nil, fmt.Errorf("encode the settings of the script: %w", err)
	}
	module := appendSection([]byte(prefix), settingsSection, settings)
	module = appendSection(module, sourceSection, s.Source)
	for _, f := range s.Imported {
		module = appendSection(module, importedSection+f.Name, f.Content)
	}
	return appendSection(module, mapSection, s.SourceMap), nil
}

func appendSection(module []byte, name string, content []byte) []byte {
	return wasmbin.AppendSection(module, 0, append(wasmbin.AppendSized(nil, []byte(name)), content...))
}

// maxSettings limits the settings in bytes.
const maxSettings = 1 << 20

var errDamaged = errors.New("the script is damaged: build it again")

// Read returns the script in a module. The script refers to the module's bytes.
func Read(module []byte) (*Script, error) {
	rest, ok := bytes.CutPrefix(module, []byte(prefix))
	if !ok {
		return nil, errDamaged
	}
	s, sections := &Script{}, map[string][]byte{}
	for r := (wasmbin.Reader{Bytes: rest}); r.More(); {
		id, section := r.Byte(), r.Sized()
		name := section.Sized()
		if id != 0 || name.Err != nil {
			return nil, errDamaged
		}
		sections[string(name.Bytes)] = section.Rest()
		if file, ok := strings.CutPrefix(string(name.Bytes), importedSection); ok {
			s.Imported = append(s.Imported, File{file, section.Rest()})
		}
	}
	s.SourceMap = sections[mapSection]
	if s.Source, ok = sections[sourceSection]; !ok {
		return nil, errDamaged
	}
	if len(sections[settingsSection]) > maxSettings {
		return nil, fmt.Errorf("the settings of the script have more than %d MiB: remove some bindings", maxSettings>>20)
	}
	settings := json.NewDecoder(bytes.NewReader(sections[settingsSection]))
	settings.DisallowUnknownFields()
	if err := settings.Decode(&s.Settings); err != nil {
		return nil, fmt.Errorf("this node can't read the settings of the script (%w): "+
			"upgrade the node, or build the script with the command line of its version", err)
	}
	return s, nil
}

// Exports reports whether the source has an export. The bundler lists them all at its end.
func (s *Script) Exports(name string) bool {
	at := bytes.LastIndex(s.Source, []byte("export{"))
	if at < 0 {
		return false
	}
	list, _, _ := bytes.Cut(s.Source[at+len("export{"):], []byte("}"))
	for item := range strings.SplitSeq(string(list), ",") {
		if text, err := strconv.Unquote(`"` + item[strings.LastIndexByte(item, ' ')+1:] + `"`); err == nil && text == name {
			return true
		}
	}
	return false
}
