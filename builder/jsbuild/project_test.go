package jsbuild_test

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	guestfiles "github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

// asProject writes files, and returns the options for them as a project.
func asProject(t *testing.T, entry string, all files) jsbuild.Options {
	t.Helper()
	o := project(t, all)
	o.Dir, o.Settings.Process, o.Settings.Project = dirOf(o), true, true
	o.Entry = filepath.Join(o.Dir, entry)
	return o
}

// runProject returns the output of a project in one line.
func runProject(t *testing.T, o jsbuild.Options, all files) string {
	t.Helper()
	return strings.Join(strings.Fields(projectOutput(t, o, all)), " ")
}

// projectOutput returns the output of a project with some files, which was deployed 7 seconds after
// the start of 1970.
func projectOutput(t *testing.T, o jsbuild.Options, all files) string {
	t.Helper()
	translations := files{}
	for name := range all {
		if code, err := new(jsbuild.Translator).Translate(filepath.Join(o.Dir, name)); err != nil {
			t.Fatal(err)
		} else if code != nil {
			translations[jsbuild.ProjectPath+"/"+name] = string(code)
		}
	}
	app := jstest.App{Script: build(t, o).Script}
	app.Spec.Env = map[string]string{"NODE_OPTIONS": all["options"], "PWD": all["pwd"]}
	mounts := map[string]string{jsbuild.ProjectPath: o.Dir, jsbuild.TranslationsPath: dirOf(project(t, translations))}
	for where, dir := range mounts {
		var packed bytes.Buffer
		if _, err := (guestfiles.Packing{Timeless: true}).Pack(&packed, dir, 1<<30); err != nil {
			t.Fatal(err)
		}
		image, err := guestfiles.Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
		if err != nil {
			t.Fatal(err)
		}
		app.Spec.Files = append(app.Spec.Files, guestfiles.Mount{Path: where, Image: image, Deployed: 7e9})
	}
	_, got := jstest.OpenProviders(t, true).RunProcess(t.Context(), t, app)
	return got
}

//nolint:dupword // scripts and their output
func TestProjectLoadsModulesAsNodeDoes(t *testing.T) {
	t.Parallel()
	const code = "const code = (f) => { try { return f() } catch (e) { return e.code ?? e.name } };"
	const typed, plain = "export const from: string = 'ts'", "exports.from = 'js'"
	for name, c := range map[string]struct {
		entry, want string
		files       files
	}{
		"places": {"bin/www", "/app/lib /app/bin/www false true null /app true 7000", files{
			"bin/www": `#!/usr/bin/env node
				const a = require('../lib/a'), same = require(__dirname + '/../lib/a.js') === a;
				console.log(require.main === module, module.parent, process.cwd(), same, require('fs').statSync('lib/a.js').mtimeMs)`,
			"lib/a.js": "sloppy = 1; console.log(__dirname, module.parent.filename, require.main === module)",
		}},
		"variables of npm": {"a.js", "shop 1.2.3 80", files{
			"a.js":         "const e = process.env; console.log(e.npm_package_name, e.npm_package_version, e.npm_package_config_web_port)",
			"package.json": `{"name": "shop", "version": "1.2.3", "config": {"web": {"port": 80}}}`,
		}},
		"names": {"a.js", "node star ERR_PACKAGE_PATH_NOT_EXPORTED inner 1 1 MODULE_NOT_FOUND SyntaxError imported", files{
			"a.js": code + `for (const name of ['p', 'p/x/s', 'p/node.js', '@s/q', '#data', './data', 'none', './bad.mjs'])
				console.log(code(() => require(name))); import('p').then((p) => console.log(p.default))`,
			"package.json": `{"imports": {"#data": "./data.json"}}`, "data.json": "1", "bad.mjs": "export {",
			"node_modules/p/package.json": `{"exports": {"./x/*": "./*.js",
				".": {"browser": "./none.js", "import": "./i.mjs", "node": "./node.js"}}}`,
			"node_modules/p/node.js": "module.exports = 'node'", "node_modules/p/s.js": "module.exports = 'star'",
			"node_modules/p/i.mjs": "export default 'imported'", "node_modules/@s/q/package.json": `{"main": "lib"}`,
			"node_modules/@s/q/lib/index.js":      "module.exports = require('p')",
			"node_modules/@s/q/node_modules/p.js": "module.exports = 'inner'",
		}},
		"cache and hooks": {"a.js", "first b b hooked true ERR_REQUIRE_ASYNC_MODULE", files{
			"a.js": code + `require('./b'); require('./b'); delete require.cache[require.resolve('./b')]; require('./b');
				require.extensions['.x'] = (m, file) => m._compile('module.exports = "hooked"', file);
				console.log(require('./c'), require('./d.mjs').__esModule, code(() => require('./e.mjs')))`,
			"b.js": "console.log('b')", "c.x": "", "d.mjs": "export default 1", "e.mjs": "await 0",
			"options": "-r ./first", "first.js": "console.log('first')",
		}},
		"modules": {"a.js", "hoisted false 1 2 3 4 true file:///app/a.js undefined undefined true", files{
			"package.json": `{"type": "module"}`,
			"a.js": `import { count, add } from './all.js'; import { createRequire } from 'node:module';
				export function early() { return 'hoisted' }
				add(); const name = './b.js', b = await import(await name);
				console.log(count, named, b.add === add, import.meta.url, typeof require, typeof module,
					createRequire(import.meta.url)('./c.cjs') === c)
				import c, { named } from './c.cjs'`,
			"all.js": "export * from './b.js'", "c.cjs": "exports.__esModule = true; exports.named = 4",
			"b.js": `import './slow.js'; import { early } from './a.js'; console.log(early(), import.meta.main)
				export let count = await (0 || null) ?? (!await 0 && Number(2n ** BigInt(1))); export const add = () => count++
				outer: for await (const n of [Promise.resolve(1), 2]) { console.log(n); continue outer }`,
			"slow.js": "await new Promise((done) => setTimeout(done))",
		}},
		"lines": {"a.mjs", "/app/a.mjs:6 /app/b.js:3", files{
			"a.mjs": `// ü
				const place = (e) => /\/app.*?:\d+|ü/.exec(e.stack)[0]
				function f() {
					return (
						[1,
						new Error()][1])
				}
				import b from './b.js'
				console.log(place(f()), place(b))`,
			"b.js": "import(\n'fs')\nmodule.exports = new Error()",
		}},
		"TypeScript": {"a.ts", "b c /app", files{
			"tsconfig.json": `{"compilerOptions": {"paths": {"@/*": ["./src/*"]}}}`,
			"a.ts":          "import b from '@/b'; import { c } from './src/c.js'; console.log(b as string, c, __dirname)",
			"src/b.ts":      "export default 'b'", "src/c.ts": "export const c: string = 'c'",
		}},
		"as in tsx": {"a.ts", "ts ts ts ts ts ts ts js", files{
			"a.ts": `for (const name of ['./config', './db', './stale.js', './view.jsx', './pages', '#own', 'member', 'built'])
				console.log(require(name).from)`,
			"config.ts": typed, "config.json": `{"from": "json"}`, "db.ts": typed, "db/index.js": plain,
			"stale.ts": typed, "stale.js": plain, "view.tsx": typed, "pages/index.tsx": typed, "own.ts": typed,
			"package.json":                `{"name": "member", "exports": "./own.js", "imports": {"#own": "./own.js"}}`,
			"node_modules/built/index.js": plain, "node_modules/built/index.ts": typed,
		}},
		"alias of a provided package": {"a.js", "js", files{
			"a.js": "console.log(require('sqlite3').from)", "node_modules/sqlite3/index.js": plain,
			"node_modules/sqlite3/package.json": `{"name": "@libsql/sqlite3"}`,
		}},
		"timers as Next.js groups them": {"a.js", "number first second immediate", files{
			"a.js": `const first = setTimeout(() => { console.log('first'); setImmediate(() => console.log('immediate')) })
				for (const end = Date.now() + 3; Date.now() < end;);
				setTimeout(() => console.log('second'))._idleStart = first._idleStart; console.log(typeof first._idleStart)`,
		}},
		"member of a workspace": {"api/a.js", "/app/api api", files{
			"api/a.js":         "console.log(process.cwd(), process.env.npm_package_name)",
			"api/package.json": `{"name": "api"}`, "pwd": "/app/api",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := runProject(t, asProject(t, c.entry, c.files), c.files); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestProcessStartsInTheDirectoryOfPWD(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		pwd, want string
		follows   bool
	}{
		{"/app/api", "/app/api shop", true}, {"/", "/ shop", true},
		{"/app/api", "/app shop", false}, // a release of version 0.6
		{"/app/none", "PWD names no directory: /app/none; correct it, or list it in mkdir", true},
	} {
		all := files{"api/a.js": "console.log(process.cwd(), process.env.npm_package_name)", "package.json": `{"name": "shop"}`}
		o := asProject(t, "api/a.js", all)
		o.Settings.FollowsPWD = c.follows
		if got := runProject(t, o, files{"pwd": c.pwd}); !strings.HasSuffix(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// pnpm and workspaces install packages as links.
func TestLinkedPackageHasItsRealPath(t *testing.T) {
	t.Parallel()
	all := files{"a.js": "require('p'); require('./p')", "p/index.js": "console.log(__dirname)", "node_modules/other.js": ""}
	o := asProject(t, "a.js", all)
	if err := os.Symlink("../p", filepath.Join(o.Dir, "node_modules", "p")); err != nil {
		t.Fatal(err)
	}
	if got := runProject(t, o, all); got != "/app/p" {
		t.Errorf("got %q", got)
	}
}

func TestPathsOfTypeScriptWorkBesideWhatCannotBeBundled(t *testing.T) {
	t.Parallel()
	const computes = "exports.open = (name) => require('./kinds/' + name)"
	for name, c := range map[string]struct {
		files files
		notes int
	}{
		"script in a package":  {files{"node_modules/p/index.js": computes, "node_modules/p/kinds/a.sh": "true"}, 0},
		"mistake in a package": {files{"node_modules/p/index.js": computes, "node_modules/p/kinds/a.js": "<%= a %>"}, 1},
		"own script":           {files{"node_modules/p/index.js": "", "src/d.js": computes, "src/kinds/a.sh": "true"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			all := files{
				"tsconfig.json": `{"compilerOptions": {"paths": {"@/*": ["./src/*"]}}}`,
				"a.ts":          "import 'p'; import 'node:fs'; import { c } from './src/b'; console.log(c)",
				"src/b.ts":      "import './d.js'; export { c } from '@/c'", "src/c.ts": "export const c: string = 'c'", "src/d.js": "",
			}
			maps.Copy(all, c.files)
			o := asProject(t, "a.ts", all)
			if got, notes := runProject(t, o, all), build(t, o).Notes; got != "c" || len(notes) != c.notes {
				t.Errorf("got %q, and the notes %q", got, notes)
			}
		})
	}
}

// Turbopack, which builds Next.js, asks for a package through a link with a hash in its name.
func TestProvidedPackageIsFoundThroughTheLinkOfTurbopack(t *testing.T) {
	t.Parallel()
	const link = "better-sqlite3-90e2652d1716b047"
	all := files{
		"a.js":                                 "console.log(require(['" + link + "'][0]) === require('better-sqlite3'))",
		"node_modules/better-sqlite3/index.js": "exports.isNative = true",
		"node_modules/better-sqlite3/package.json": `{"name": "better-sqlite3"}`,
	}
	o := asProject(t, "a.js", all)
	if err := os.Symlink("better-sqlite3", filepath.Join(o.Dir, "node_modules", link)); err != nil {
		t.Fatal(err)
	}
	if got := runProject(t, o, all); got != "true" {
		t.Errorf("got %q", got)
	}
}

// The standalone build of Next.js lies within the sources, and lacks files that it never loads.
func TestCheckIgnoresPackagesAboveTheProject(t *testing.T) {
	t.Parallel()
	o := asProject(t, "app/a.js", files{
		"app/a.js": "require('p')", "app/node_modules/p/index.js": "exports.debug = () => require('tools')",
		"node_modules/tools/index.js": "require('./index.js.map')", "node_modules/tools/index.js.map": "{}",
	})
	o.Dir = filepath.Dir(o.Entry)
	if notes := build(t, o).Notes; len(notes) > 0 {
		t.Errorf("the notes are %q", notes)
	}
}

// Version 0.6 refused a project that loads a tool from above it only in development.
func TestImportFromAboveTheProjectIsANote(t *testing.T) {
	t.Parallel()
	o := asProject(t, "app/a.js", files{
		"app/a.js":                    "try { require('../b'), require('tools') } catch (e) { console.log(e.code) }",
		"b.js":                        "",
		"node_modules/tools/index.js": "require('./index.js.map')", "node_modules/tools/index.js.map": "{}",
	})
	o.Dir = filepath.Dir(o.Entry)
	const want = "a.js imports ../b.js, which is outside of the project (the first of 2 such imports)"
	if notes := build(t, o).Notes; len(notes) != 1 || !strings.HasPrefix(notes[0], want) {
		t.Errorf("the notes are %q", notes)
	}
	if got := runProject(t, o, nil); got != "MODULE_NOT_FOUND" {
		t.Errorf("got %q", got)
	}
}

func TestProjectThatCannotStartIsRefused(t *testing.T) {
	for source, want := range map[string]string{"require('express')": "npm install", "let = = 1": "Unexpected"} {
		o := asProject(t, "app/a.js", files{"app/a.js": source, "package.json": `{"dependencies": {"express": "5"}}`})
		o.Dir = filepath.Dir(o.Entry)
		if _, err := jsbuild.Build(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", source, err, want)
		}
	}
}
