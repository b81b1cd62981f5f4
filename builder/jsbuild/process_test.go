package jsbuild_test

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestProcessesAreBundledAsNodeLoadsThem(t *testing.T) {
	t.Parallel()
	o := project(t, files{
		"package.json": `{"dependencies": {"views": "1"}}`,
		"src/index.ts": `sloppy = require('server');
			console.log(__dirname, require.main === module, sloppy.file, sloppy.load('other'), sloppy.load('views'), sloppy.optional())`,
		"node_modules/server/package.json": `{"exports": {"workerd": "./none.js", "node": "./node.js"}}`,
		"node_modules/server/node.js": `'use strict'; const code = (f) => { try { return f() } catch (e) { return e.code } };
			module.exports = { file: __filename, load: (name) => code(() => require(name)), optional: () => code(() => require('x')) }`,
		"node_modules/views/index.js": "module.exports = 'named'",
	})
	o.Settings.Process = true
	_, got := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, jstest.App{Script: build(t, o).Script})
	if want := "/src true /node_modules/server/node.js MODULE_NOT_FOUND named MODULE_NOT_FOUND\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBundleStartsInTheDirectoryOfPWD(t *testing.T) {
	t.Parallel()
	o := project(t, files{"src/index.ts": "console.log(process.cwd()); await 0; export {}"})
	o.Settings.Process, o.Settings.FollowsPWD = true, true
	app := jstest.App{Script: build(t, o).Script}
	app.Spec.Env = map[string]string{"PWD": "/tmp"}
	if _, got := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, app); got != "/tmp\n" {
		t.Errorf("got %q", got)
	}
}

func TestServerWithoutTheSettingGetsAdvice(t *testing.T) {
	o := project(t, files{"src/index.ts": "import http from 'node:http'; http.createServer().listen(1)"})
	if _, err := jsbuild.Build(t.Context(), o); err == nil || !strings.Contains(err.Error(), "process: true") {
		t.Errorf("got %v", err)
	}
}

func TestPackagesThatRunDifferentlyAreNamed(t *testing.T) {
	notes := strings.Join(build(t, project(t, files{
		"src/index.ts": prints("import 'sodium'; import '@a/b'; import b from 'bcryptjs'", "b"),

		"node_modules/sodium/index.js": "require('node-gyp-build')()", "node_modules/node-gyp-build/index.js": "",
		"node_modules/@a/b/index.js": "require('./b.node')", "node_modules/@a/b/b.node": "\x7fELF",
		"node_modules/bcryptjs/package.json": `{"version": "3.0.0"}`,
	})).Notes, "\n")
	for _, want := range []string{"add-ons of @a/b, sodium;", "bcryptjs gets the node's own"} {
		if !strings.Contains(notes, want) {
			t.Errorf("%q is not in\n%s", want, notes)
		}
	}
}

// NestJS validated no input, because it found no types.
func TestAppThatNeedsTheTypesOfDecoratorsIsRefused(t *testing.T) {
	t.Parallel()
	const on = `{"compilerOptions": {"emitDecoratorMetadata": true,}} // of NestJS`
	const off = `"compilerOptions": {"emitDecoratorMetadata": false}`
	for _, c := range []struct {
		config, reader string
		refused        bool
	}{
		{on, "'design:paramtypes'", true}, {on, "1", false}, {"{}", "'design:type'", false},
		{`{"extends": "./base"}`, "'design:type'", true}, {`{"extends": ["./off.json", "@a/b"]}`, "'design:type'", true},
		{`{"extends": "./base.json", ` + off + "}", "'design:type'", false},
		{`{"extends": "./tsconfig.json"}`, "'design:type'", false},
	} {
		for _, isProject := range []bool{false, true} {
			o := project(t, files{
				"package.json": "{}", "tsconfig.json": c.config, "base.json": on, "off.json": "{" + off + "}",
				"src/index.ts":                    "import 'reader'",
				"node_modules/@a/b/tsconfig.json": on, "node_modules/reader/index.js": "console.log(" + c.reader + ")",
			})
			o.Settings.Process, o.Settings.Project = true, isProject
			_, err := jsbuild.Build(t.Context(), o)
			if (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), "build the app with tsc") {
				t.Errorf("%+v, as a project: %t: got %v", c, isProject, err)
			}
		}
	}
}

func TestImportedWebAssemblyRuns(t *testing.T) {
	t.Parallel()
	if got := output(t, build(t, project(t, files{
		"src/a.wasm":   jstest.SmallModule,
		"src/index.ts": prints("import a from './a.wasm?module'; const w = new WebAssembly.Instance(a).exports", "w.f(2), w.f(0)"),
	}))); got != "[1,3]" {
		t.Errorf("the memory had %s pages", got)
	}
}
