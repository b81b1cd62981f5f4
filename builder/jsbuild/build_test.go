package jsbuild_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/rpc"
)

type files map[string]string

// project writes files into a new directory, and returns the options for its src/index.ts.
func project(t *testing.T, all files) jsbuild.Options {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	write := func(name, content string) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("package.json", "{}")
	for name, content := range all {
		write(name, content)
	}
	return jsbuild.Options{Entry: filepath.Join(dir, "src", "index.ts")}
}

func dirOf(o jsbuild.Options) string { return filepath.Dir(filepath.Dir(o.Entry)) }

func build(t *testing.T, o jsbuild.Options) *jsbuild.Result {
	t.Helper()
	result, err := jsbuild.Build(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestSameFilesGiveTheSameModuleInAnyDirectory(t *testing.T) {
	app := files{
		"src/index.ts":                 "// a private remark\nimport f from 'legacy'; export default { fetch: (): number => f() }",
		"node_modules/legacy/index.js": "/*! license */ module.exports = function longName() { return 1 }",
	}
	var modules [][]byte
	for range 2 {
		o := project(t, app)
		s := build(t, o).Script
		module, err := s.Module()
		if err != nil {
			t.Fatal(err)
		}
		modules = append(modules, module)
		for _, unwanted := range []string{dirOf(o), "private remark", "license", "sourcesContent"} {
			if bytes.Contains(module, []byte(unwanted)) {
				t.Errorf("the module contains %q", unwanted)
			}
		}
		var sourceMap struct {
			Sources []string `json:"sources"`
		}
		if err := json.Unmarshal(s.SourceMap, &sourceMap); err != nil {
			t.Fatal(err)
		}
		if want := []string{"node_modules/legacy/index.js", "src/index.ts"}; !slices.Equal(sourceMap.Sources, want) {
			t.Errorf("the sources are %q, want %q", sourceMap.Sources, want)
		}
		if !bytes.Contains(s.Source, []byte("longName")) {
			t.Errorf("a function has lost its name: %s", s.Source)
		}
	}
	if !bytes.Equal(modules[0], modules[1]) {
		t.Errorf("the modules differ:\n%q\n%q", modules[0], modules[1])
	}
}

func TestMistakesSayWhereTheyAreAndWhatToDo(t *testing.T) {
	for source, want := range map[string]string{
		"const a = 1;\n\tconst ü = ;":                           "index.ts:2:12: Unexpected \";\"\n    const ü = ;\n              ^",
		"\ufeffconst a = 1;\r\nconst b = ;\r\n":                 "index.ts:2:11: Unexpected \";\"\n    const b = ;\n",
		"import { Hono } from 'hono/tiny'; export default Hono": "the package hono is not installed; run `npm install`",
		"import '@scope/name/sub'":                              "`npm install @scope/name`",
		"import 'there/missing'":                                "the package there has no file for the import there/missing",
		"import '@/lib'":                                        "@/lib is neither a file nor a package",
		"import './missing'":                                    "index.ts:1:8: there is no file ./missing",
		"import 'node:child_process'":                           "wasmatrix has no module node:child_process",
		"import { nope } from 'util'; nope()":                   "index.ts:1:10: wasmatrix's node:util has no export nope",
		"import 'dgram'":                                        "wasmatrix has no module node:dgram",
		"await import('node:cluster')":                          "wasmatrix has no module node:cluster",
		"import 'cloudflare:other'":                             "wasmatrix has no module cloudflare:other",
		"import './a.wasm'":                                     "a.wasm can't be imported",
		"import 'https://example.com/a.js'":                     "https://example.com/a.js is a URL",
		"import a from './a.png'; export default a":             ".png files can't be imported",
		"export const fetch = () => 1":                          "index.ts has no default export",
		strings.Repeat("let a;", 13):                            "and 2 more",
	} {
		o := project(t, files{"src/index.ts": source, "src/a.wasm": "", "src/a.png": "", "node_modules/there/index.js": ""})
		_, err := jsbuild.Build(t.Context(), o)
		if rpc.CodeOf(err) != rpc.InvalidRequest || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, want %q", source, err, want)
		}
	}
}

func TestPackagesMayAskForMissingModulesLater(t *testing.T) {
	result := build(t, project(t, files{
		"src/index.ts":                       "import a from 'anywhere'; import 'browsers'; export default a",
		"node_modules/anywhere/index.js":     "module.exports = () => [require('dgram'), import('node:cluster')]",
		"node_modules/browsers/index.js":     "require('v8')",
		"node_modules/browsers/package.json": `{"browser": {"v8": false}}`,
	}))
	want := []string{"packages may load node:cluster, node:dgram, which nodes lack, and then get an error"}
	if !slices.Equal(result.Notes, want) {
		t.Errorf("the notes are %q, want %q", result.Notes, want)
	}
}

func TestBuildReportsTheFilesThatCouldChangeItsResult(t *testing.T) {
	o := project(t, files{
		"src/index.ts": "import './used'; import './later'; import 'absent'; export default {}",
		"src/used.ts":  "", "src/unused.ts": "",
	})
	var read sync.Map
	o.Reads = func(path string) { read.Store(path, true) }
	if _, err := jsbuild.Build(t.Context(), o); err == nil {
		t.Fatal("the build has succeeded")
	}
	for name, want := range map[string]bool{
		"src/index.ts": true, "src/used.ts": true, "src/later.ts": true, "src/later/index.js": true, "tsconfig.json": true,
		"node_modules/absent/package.json": true, "src/unused.ts": false,
	} {
		if _, got := read.Load(filepath.Join(dirOf(o), name)); got != want {
			t.Errorf("%s is reported: %t, want %t", name, got, want)
		}
	}
}

func TestOnlySourceFilesAreScripts(t *testing.T) {
	dir := dirOf(project(t, files{"a.tsx": "", "module.js": "\x00asm\x01\x00\x00\x00", "next.js/main.go": "", "a.wasm": ""}))
	for name, want := range map[string]bool{
		"a.tsx": true, "later.mjs": true, "module.js": false, "next.js": false, "a.wasm": false,
	} {
		if got := jsbuild.Is(filepath.Join(dir, name)); got != want {
			t.Errorf("Is(%s) = %t, want %t", name, got, want)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
