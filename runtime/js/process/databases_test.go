package process_test

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestDatabasesAreCopiedAndRenamedLikeFiles(t *testing.T) {
	t.Parallel()
	_, output := jstest.OpenProviders(t, true).RunProcess(t.Context(), t, jstest.App{
		Source: `import fs from 'node:fs'; import { DatabaseSync } from 'node:sqlite';
			const words = (db) => db.prepare('SELECT group_concat(word) AS w FROM t').get().w;
			fs.mkdirSync('/d');
			const [db, unused] = [new DatabaseSync('/d/a.db'), new DatabaseSync('/d/a.db')];
			db.exec("CREATE TABLE t (word); INSERT INTO t VALUES ('saved'), ('deleted'); DELETE FROM t WHERE rowid = 2");
			db.prepare('VACUUM INTO ?').run('backup');
			try { db.exec("vacuum main into '/backup';"); } catch (error) { console.log(error.message); }
			db.exec("INSERT INTO t VALUES ('later')");
			console.log(fs.readFileSync('/backup').includes('deleted'));
			fs.renameSync('/d', '/old');
			fs.mkdirSync('/d');
			fs.copyFileSync('/backup', '/d/a.db');
			const restored = new DatabaseSync('/d/a.db');
			console.log(words(restored), words(db), words(unused));
			fs.copyFileSync('/old/a.db', '/d/a.db');
			fs.rmSync('/old', { recursive: true });
			console.log(words(restored), words(new DatabaseSync('/backup', { readOnly: true })));`,
	})
	//nolint:dupword // the rows of several databases
	if want := "output file already exists\nfalse\nsaved saved,later saved,later\nsaved,later saved\n"; output != want {
		t.Errorf("got %q, want %q", output, want)
	}
}
