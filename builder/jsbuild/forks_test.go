package jsbuild_test

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

// forks has packages in the shapes of real forks and aliases, by the directories that they are in.
var forks = map[string]files{
	"node_modules/@editor/store": {
		"package.json":           `{"name": "@editor/store", "main": "./lib/sqlite3"}`,
		"lib/sqlite3.js":         "module.exports = require('./sqlite3-binding.js')",
		"lib/sqlite3-binding.js": "module.exports = require('../build/Release/store.node')",
	},
	"node_modules/sqlite3": {
		"package.json":           `{"name": "@modern/sqlite3", "main": "./lib/sqlite3.js", "type": "module"}`,
		"lib/sqlite3.js":         "export { default } from './sqlite3-binding.js'",
		"lib/sqlite3-binding.js": "import load from 'node-gyp-build'; export default load()",
	},
	"vendor/ciphers": {
		"package.json":    `{"name": "with-ciphers", "main": "lib/index.js"}`,
		"lib/index.js":    "module.exports = require('./database')",
		"lib/database.js": "module.exports = require('bindings')('better_sqlite3.node')",
	},
	"node_modules/portable": {
		"package.json":    `{"name": "portable", "main": "lib/index.js"}`,
		"lib/index.js":    "module.exports = require('./database')",
		"lib/database.js": "exports.from = 'js'",
	},
	"node_modules/hasher": {
		"package.json": `{"name": "prebuilt-bcrypt", "main": "./bcrypt"}`,
		"bcrypt.js":    "exports.salt = () => bindings.gen_salt_sync()",
	},
	"node_modules/own-argon2": {
		"package.json": `{"name": "own-argon2", "version": "0.1.0", "main": "argon2.cjs"}`,
		"argon2.cjs":   "exports.hash = () => bindingsHash()",
	},
	"node_modules/bcrypt": {"package.json": `{"name": "bcryptjs", "version": "2.4.3"}`, "index.js": ""},
	"node_modules/newer":  {"package.json": `{"name": "bcryptjs", "version": "3.0.3", "type": "module"}`, "index.js": ""},
}

func withForks(source string) files {
	all := files{"a.mjs": source}
	for dir, own := range forks {
		for name, content := range own {
			all[dir+"/"+name] = content
		}
	}
	return all
}

// inBothForms calls a function with the output and the notes of a project, and of its bundle.
func inBothForms(t *testing.T, o jsbuild.Options, all files, check func(t *testing.T, output string, notes []string)) {
	t.Helper()
	t.Run("project", func(t *testing.T) {
		t.Parallel()
		check(t, projectOutput(t, o, all), build(t, o).Notes)
	})
	t.Run("bundle", func(t *testing.T) {
		t.Parallel()
		bundled := o
		bundled.Settings.Project = false
		result := build(t, bundled)
		_, output := jstest.OpenProviders(t, true).RunProcess(t.Context(), t, jstest.App{Script: result.Script})
		check(t, output, result.Notes)
	})
}

func TestForksAndAliasesGetTheProvidedPackage(t *testing.T) {
	t.Parallel()
	all := withForks(`import store from '@editor/store'; import modern, { Database } from 'sqlite3';
		import Ciphers from './vendor/ciphers/lib/index.js'; import portable from 'portable';
		import hasher from 'hasher'; import argon2 from 'own-argon2'; import older from 'bcrypt'; import { genSaltSync } from 'newer';
		const variant = (salt) => salt.slice(1, 3);
		console.log(store === modern && Database === store.Database, new Ciphers(':memory:').prepare('SELECT 7').pluck().get(),
			portable.from, variant(hasher.genSaltSync()), argon2.defaults.memoryCost,
			variant(older.genSaltSync()), variant(genSaltSync()))`)
	inBothForms(t, asProject(t, "a.mjs", all), all, func(t *testing.T, output string, notes []string) {
		t.Helper()
		if want := "true 7 js 2b 65536 2a 2b\n"; output != want {
			t.Errorf("got %q, want %q", output, want)
		}
		const note = "@editor/store gets the node's own version of sqlite3, whose files are replicated databases"
		if !slices.Contains(notes, note) || strings.Contains(strings.Join(notes, ""), "add-on") {
			t.Errorf("the notes are %q", notes)
		}
	})
}

func TestProvidesKnowsForks(t *testing.T) {
	t.Parallel()
	top := dirOf(project(t, withForks("")))
	for dir := range maps.Keys(forks) {
		if got := jsbuild.Provides("other", filepath.Join(top, dir)); got != (dir != "node_modules/portable") {
			t.Errorf("%s: got %t", dir, got)
		}
	}
}

func TestForksThatEncryptRefuseEveryKey(t *testing.T) {
	t.Parallel()
	all := withForks(`import store from '@editor/store'; import Ciphers from './vendor/ciphers/lib/index.js';
		const db = new Ciphers(':memory:'), key = Buffer.from('secret');
		const call = (work) => new Promise((resolve, reject) => work((error) => (error ? reject(error) : resolve())));
		for (const ask of [
			() => db.key(key), () => db.rekey(key), () => db.pragma("key = 'secret'"), () => db.pragma("cipher = 'sqlcipher'"),
			() => db.exec("SELECT 1; PRAGMA main.HEXKEY('00')"), () => db.prepare("PRAGMA rekey = 'secret'").run(),
			() => new Ciphers('file:a.db?cipher=aes256cbc&key=secret'), () => new Ciphers('file::memory:?%68exkey=00'),
			() => call((done) => new store.Database(':memory:').run("PRAGMA key = 'secret'", done)),
			() => call((done) => new store.Database('file:a.db?key=secret', done)),
		]) console.log(await (async () => ask())().then(() => 'accepted', (error) => error.message))`)
	inBothForms(t, asProject(t, "a.mjs", all), all, func(t *testing.T, output string, _ []string) {
		t.Helper()
		if strings.Count(output, "encryption") != 10 || strings.Contains(output, "secret") {
			t.Errorf("each call must name encryption, and not the key:\n%s", output)
		}
	})
}
