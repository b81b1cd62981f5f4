package jsbuild_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

// output returns what the handler scheduled of a bundle prints in a real guest.
func output(t *testing.T, result *jsbuild.Result) string {
	t.Helper()
	var printed bytes.Buffer
	guests := jstest.Start(t, jstest.App{Script: result.Script, Spec: runtime.Spec{Stdout: &printed, Stderr: &printed}})
	if exit := guests.Run(t.Context(), nil); !exit.HasCode {
		t.Fatalf("%+v\n%s", exit, &printed)
	}
	return strings.TrimSpace(printed.String())
}

// prints returns a module that prints some values, after its other lines.
func prints(lines, values string) string {
	return lines + "\nexport default { async scheduled() { console.log(JSON.stringify([" + values + "])) } }"
}

func TestAppsAreBundledAsByWrangler(t *testing.T) {
	t.Parallel()
	o := project(t, files{
		"src/index.ts": prints(`import page from '@/page'; import platform from 'platform'; import other from 'replaced';
			import sql from './a.sql'; import bin from './a.bin'; import notes from './deep/a.md'; import json from './a.json';
			class Self { static make() { return new Self() } }
			let closed = false; { using _ = { [Symbol.dispose ?? Symbol.for('Symbol.dispose')]() { closed = true } } }`,
			`page, platform, other, sql, bin instanceof ArrayBuffer && [...new Uint8Array(bin)], notes, json,
			VERSION, process.env.NODE_ENV, Self.make().constructor.name, closed, (await import('./later')).default`),
		"tsconfig.json": `{"compilerOptions": {"jsx": "react-jsx", "jsxImportSource": "view", "paths": {"@/*": ["./src/*"]}}}`,
		"src/page.tsx":  "export default <b>hi</b>",
		"src/a.sql":     "SELECT 'ü'", "src/a.bin": "\x00\xff", "src/deep/a.md": "# a", "src/a.json": `{"a": 1}`,
		"src/later.ts": "export default await Promise.resolve('later')", "stand-in.js": "export default 'stand-in'",

		"node_modules/view/jsx-runtime.js":   "export const jsx = (tag, { children }) => `<${tag}>${children}`",
		"node_modules/platform/package.json": `{"exports": {"node": "./node.js", "workerd": "./workerd.js", "default": "./node.js"}}`,
		"node_modules/platform/workerd.js":   "export default 'workerd'",
	})
	o.Define, o.Alias = map[string]string{"VERSION": `"1.2"`}, map[string]string{"replaced": "./stand-in.js"}
	o.Rules = []jsbuild.Rule{{Type: "ESModule", Globs: []string{"**/*.js"}}, {Type: "Text", Globs: []string{"*/src/**/*.md"}}}
	const want = `["<b>hi","workerd","stand-in","SELECT 'ü'",[0,255],"# a",{"a":1},"1.2","production","Self",true,"later"]`
	if got := output(t, build(t, o)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestModulesOfNodeAreImportedInEveryWay(t *testing.T) {
	t.Parallel()
	result := build(t, project(t, files{
		"src/index.ts": prints(`import Emitter, { EventEmitter } from 'node:events'; import * as path from 'path';
			import required from 'old';`,
			`Emitter === EventEmitter && required === Emitter, path.join('a', 'b'), (await import('node:util')).format('%d', 1),
			Buffer.from('a').toString('hex'), typeof process.getBuiltinModule('node:async_hooks').AsyncLocalStorage`),
		"node_modules/old/index.js": "module.exports = require('events')",
	}))
	if got, want := output(t, result), `[true,"a/b","1","61","function"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	want := []string{"node:async_hooks", "node:events", "node:path", "node:util"}
	if got := result.Script.Settings.Modules; !slices.Equal(got, want) {
		t.Errorf("the modules are %q, want %q", got, want)
	}
}

func TestAPackageWinsOverAModuleOfNodeOnlyWithoutTheFlag(t *testing.T) {
	t.Parallel()
	o := project(t, files{
		"src/index.ts":               prints("import { sep } from 'path'", "sep, typeof Buffer"),
		"node_modules/path/index.js": "export const sep = 'own'",
	})
	for flag, want := range map[bool]string{false: `["own","undefined"]`, true: `["/","function"]`} {
		o.Settings.Node = flag
		if got := output(t, build(t, o)); got != want {
			t.Errorf("with nodejs_compat %t: got %s, want %s", flag, got, want)
		}
	}
}

func TestUnenvStandsInForWhatNodesLack(t *testing.T) {
	t.Parallel()
	const unenv = "node_modules/wrangler/node_modules/unenv/"
	result := build(t, project(t, files{
		"src/index.ts": prints("import { EOL } from 'node:os'; import { sep, win32 } from 'path'; import old from 'old'; import 'util'",
			"EOL, sep, win32, old"),
		"node_modules/old/index.js":          "module.exports = require('os')",
		"node_modules/wrangler/package.json": "{}",
		unenv + "package.json":               `{"sideEffects": false, "exports": {"./*": "./dist/runtime/*.mjs"}}`,
		unenv + "dist/runtime/node/os.mjs":   "export const EOL = 'eol'; export default 'os'",
		unenv + "dist/runtime/node/path.mjs": "import p from 'node:path'; export const sep = '?', win32 = p.join('win32')",
		unenv + "dist/runtime/node/util.mjs": "export const unused = 1",
	}))
	if got, want := output(t, result), `["eol","/","win32","os"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if len(result.Notes) != 1 || !strings.Contains(result.Notes[0], "stands in for node:os, parts of node:path;") {
		t.Errorf("the notes are %q", result.Notes)
	}
}

func TestAScriptWithoutExportsHasAsyncLocalStorage(t *testing.T) {
	t.Parallel()
	got := output(t, build(t, project(t, files{"src/index.ts": `import { AsyncLocalStorage } from 'node:async_hooks';
		const storage = new AsyncLocalStorage();
		addEventListener('scheduled', (event) => event.waitUntil(
			storage.run('kept', async () => console.log(await 'export{a};', storage.getStore()))));`})))
	if got != "export{a}; kept" {
		t.Errorf("got %s", got)
	}
}

// unenv's node:events failed to load, and through2 took every function for an async one.
func TestAppsWithAsyncLocalStorageFindThePrototypesOfAsyncFunctions(t *testing.T) {
	t.Parallel()
	got := output(t, build(t, project(t, files{"src/index.ts": prints("import 'node:async_hooks'",
		`Symbol.asyncIterator in Object.getPrototypeOf(Object.getPrototypeOf(async function* () {}).prototype),
		(async () => {}).constructor.name, async function* () {}.constructor.name`)})))
	if want := `[true,"AsyncFunction","AsyncGeneratorFunction"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The node once took the user's app.js for the bundle, and mapped each place twice.
func TestAFileMayHaveTheNameOfTheBundle(t *testing.T) {
	t.Parallel()
	o := project(t, files{
		"src/index.ts": "import { fail } from '../app.js'; export default { scheduled() { fail() } }",
		"app.js":       "export function fail() { throw new Error('here') }",
	})
	if got := output(t, build(t, o)); !strings.Contains(got, "at fail (./app.js:1:36)") {
		t.Errorf("got %s", got)
	}
}

func TestAsyncLocalStorageKeepsItsValueAcrossAwait(t *testing.T) {
	t.Parallel()
	got := output(t, build(t, project(t, files{"src/index.ts": `#!/usr/bin/env node
		import { AsyncLocalStorage } from 'node:async_hooks';
		import { setTimeout as sleep } from 'node:timers/promises';
		const storage = await Promise.resolve(new AsyncLocalStorage());
		const get = () => storage.getStore();
		const query = { then: (resolve) => resolve(get()) };
		async function* stream() { await sleep(1); yield get(); yield get() }
		async function work(delay: number) {
			const seen = [await sleep(delay).then(get), get(), await query, await Promise.resolve().then(() => query)];
			for (const later of [setTimeout, setImmediate, queueMicrotask, process.nextTick]) {
				seen.push(await new Promise((resolve) => later(() => resolve(get()))));
			}
			for await (const value of stream()) seen.push(value);
			await Promise.reject().catch(() => seen.push(get())).finally(() => seen.push(get()));
			const restore = AsyncLocalStorage.snapshot();
			seen.push(await storage.run('-', async () => { await null; return get() + restore(get) }), get());
			return seen.join('');
		}
		export const named = 1;
		export default { async scheduled() {
			console.log(...await Promise.all([storage.run('a', work, 5), storage.run('b', work, 1)]), get());
			throw new Error('here');
		} }`})))
	for _, want := range []string{"aaaaaaaaaaaa-aa bbbbbbbbbbbb-bb undefined\n", "src/index.ts:22:"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in\n%s", want, got)
		}
	}
}
