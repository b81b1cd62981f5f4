//go:build all

package jsbuild_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

//test:large
func TestLargeRealForksGetTheProvidedPackage(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("it installs packages; set WASMATRIX_TEST_LARGE=1")
	}
	all := files{"a.mjs": `import vscode from '@vscode/sqlite3'; import louislam from '@louislam/sqlite3';
		import appthreat from 'sqlite3'; import sqlcipher from '@journeyapps/sqlcipher'; import original from 'original';
		import Ciphers from 'better-sqlite3-multiple-ciphers'; import Signal from '@signalapp/better-sqlite3';
		import native from 'native'; import pure from 'pure'; import older from 'older'; import rust from 'rust';
		for (const { Database } of [vscode, louislam, appthreat, sqlcipher, original]) {
			console.log(await new Promise((done) => new Database(':memory:').get('SELECT 1 AS ok', (_, row) => done(row.ok))));
		}
		for (const Database of [Ciphers, Signal]) console.log(new Database(':memory:').prepare('SELECT 1').pluck().get());
		console.log(+pure.compareSync('a', native.hashSync('a', 4)), +rust.verifySync(await older.hash('a'), 'a'))`}
	o := asProject(t, "a.mjs", all)
	install := exec.CommandContext(t.Context(), "npm", "install", "--ignore-scripts", "--omit=optional", "--no-bin-links",
		"@vscode/sqlite3@5.1.2", "@louislam/sqlite3@15.1.6", "sqlite3@npm:@appthreat/sqlite3@8.0.1", "@journeyapps/sqlcipher@6.0.0",
		"original@npm:sqlite3@6.0.1", "better-sqlite3-multiple-ciphers@12.11.1", "@signalapp/better-sqlite3@9.0.13",
		"native@npm:bcrypt@5.1.1", "pure@npm:bcryptjs@3.0.3", "older@npm:argon2@0.31.2", "rust@npm:@node-rs/argon2@2.2.2")
	install.Dir, install.Stderr = o.Dir, t.Output()
	must(t, install.Run())
	inBothForms(t, o, all, func(t *testing.T, output string, notes []string) {
		t.Helper()
		if got := strings.Join(strings.Fields(output), ""); got != strings.Repeat("1", 9) {
			t.Errorf("got %s", output)
		}
		all := strings.Join(notes, "\n")
		if strings.Count(all, "gets the node's own version") != 11 || strings.Contains(all, "add-on") {
			t.Errorf("the notes are\n%s", all)
		}
	})
}
