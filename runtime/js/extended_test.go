package js_test

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// Node's own tests, and real packages, check much more of these modules: see make large.
func TestModulesThatNeedTheHost(t *testing.T) {
	t.Parallel()
	app := jstest.App{Session: jstest.OpenProviders(t, true).Session, Spec: runtime.Spec{Scratch: 4 << 20}}
	app.Settings = script.Settings{Node: true, NewKinds: true, Bindings: []script.Binding{
		{Name: "DB", Kind: script.D1}, {Name: "LIMITER", Kind: script.RateLimit, Target: "2 60 a"},
		{Name: "IMAGES", Kind: script.Absent, Target: "Cloudflare Images"},
	}}
	for _, part := range []string{"fs/testdata/fs", "sqlite/testdata/sqlite", "nodehttp/testdata/http", "compression/testdata/zlib",
		"crypto/testdata/bcrypt", "bindings/testdata/app", "nodehttp/testdata/server", "nodehttp/testdata/client",
		"net/testdata/local"} {
		jstest.Suite(t, part+".js", app)
	}
}

// Work that a run had left in these queues blocked all later runs of its guest.
func TestQueuesOfProvidedPackagesGoOnInAReusedGuest(t *testing.T) {
	t.Parallel()
	app := scheduled(`import sqlite3 from 'wasmatrix:sqlite3'; import packageOf from 'wasmatrix:argon2';
		import { AsyncLocalStorage } from 'node:async_hooks';
		const argon2 = packageOf('argon2', 0), local = new AsyncLocalStorage(); let db;`,
		`db ??= new sqlite3.Database('a.db');
		await argon2.hash('a', { memoryCost: 64 });
		argon2.hash('a', { memoryCost: 8192 });
		const context = (name) => local.run(name, () => new Promise((done) => db.get('SELECT 1', () => done(local.getStore()))));
		console.log(...await Promise.all([context('a'), context('b')]))`)
	app.Session, app.Spec.Reuse = jstest.OpenProviders(t, true).Session, true
	app.Settings = script.Settings{Node: true, Modules: []string{script.AsyncHooks, script.SQLite3}}
	guests := jstest.Start(t, app)
	for range 3 {
		if exit, output := run(t.Context(), guests); exit != succeeded || strings.TrimSpace(output) != "a b" {
			t.Fatalf("got %+v and %q", exit, output)
		}
	}
}
