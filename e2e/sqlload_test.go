//go:build all

package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestLoadNamesWhatCannotWork(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	file := filepath.Join(t.TempDir(), "old.db")
	sqlite3(t, file, `CREATE TABLE fine(a, b AS (a + 1)); CREATE VIEW good AS SELECT * FROM fine;
		CREATE VIRTUAL TABLE found USING fts5(a); CREATE VIRTUAL TABLE search USING fts4(a);
		CREATE VIEW quoted AS SELECT * FROM fine WHERE a = "new"; CREATE VIEW hashed AS SELECT sha3(a) FROM fine;
		CREATE TABLE logged(a); CREATE TRIGGER g AFTER DELETE ON logged BEGIN SELECT "gone"; END;
		CREATE TABLE "it's"(a COLLATE nocase UNIQUE);
		PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, 'nocase', 'localized')`)
	r := n.CLI("sql", "--load", "old", file)
	notes := []string{
		`table "search": no such module: fts4; copy the rows`, `view "quoted": no such column: "new"`,
		`view "hashed": no such function: sha3`, `DELETE fails on table "logged": no such column: "gone"`,
		`table "it's": no such collation sequence: localized`,
	}
	for _, note := range notes {
		if !strings.Contains(r.Stderr, note) {
			t.Errorf("no note has %q", note)
		}
	}
	if r.Code != 0 || strings.Count(r.Stderr, "note:") != len(notes) {
		t.Errorf("exit code %d, with %s", r.Code, r.Stderr)
	}
}

func TestDumpWithVirtualTablesPointsToLoad(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	file := filepath.Join(t.TempDir(), "old.db")
	sqlite3(t, file, "CREATE VIRTUAL TABLE found USING fts5(a); INSERT INTO found VALUES ('word')")
	mustRefuse(t, n, "wasmatrix sql --load", "sql", "old", sqlite3(t, file, ".dump"))
	wantRows(t, n, "old", "SELECT count(*) FROM sqlite_schema", "[[0]]")
}
