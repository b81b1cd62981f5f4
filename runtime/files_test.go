//go:build all

//test:norace

package runtime

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// packed packs a directory.
func packed(tb testing.TB, dir string) *files.Image {
	tb.Helper()
	var to bytes.Buffer
	if _, err := new(files.Packing).Pack(&to, dir, 256*mib); err != nil {
		tb.Fatal(err)
	}
	image, err := files.Open(bytes.NewReader(to.Bytes()), int64(to.Len()))
	if err != nil {
		tb.Fatal(err)
	}
	return image
}

// A program in C uses files as it would on Linux.
func TestGuestUsesFiles(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(
		os.WriteFile(filepath.Join(dir, "greeting"), []byte("hello\n"), 0o600),
		os.Symlink("greeting", filepath.Join(dir, "link")),
		os.Symlink("/etc/passwd", filepath.Join(dir, "outside")),
	); err != nil {
		t.Fatal(err)
	}
	e := newEngine(t)
	spec := Spec{Files: []files.Mount{{Path: "/data", Image: packed(t, dir)}}, Scratch: 8 * mib}
	m := compile(t, e, guest.C(t, "testdata/files.c"))
	for range 2 { // nothing remains of the first run
		if exit, out := run(t, e, m, spec); exit != (Exit{HasCode: true}) || out != "done\n" {
			t.Errorf("%+v\n%s", exit, out)
		}
	}
}

// A loop that rewrote each file of a directory with a rename never ended.
func TestProcessResolvesPathsAndListsAsOnLinux(t *testing.T) {
	e, module := newEngine(t), guest.C(t, "testdata/paths.c")
	for _, path := range []string{module, guest.Component(t, module)} {
		s := launchServer(t, e, compile(t, e, path), Spec{Scratch: 32 * mib})
		if exit := <-s.ended; exit != (Exit{HasCode: true}) || s.said.String() != "done\n" {
			t.Errorf("%s: %+v\n%s", path, exit, &s.said)
		}
	}
}

// The commits of a Flask app's sqlite3 vanished after each request, and only the log said so.
func TestOwnSQLiteCommitsOnlyWhereItsRowsAreMeantToBe(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Server(t, true))
	for _, mode := range []string{"DELETE", "WAL", "MEMORY", "OFF"} {
		var refused []string
		spec := Spec{Files: []files.Mount{{Path: "/data", Image: packed(t, t.TempDir())}}, Scratch: 64 * mib}
		spec.RefusesCommit = func(name string) { refused = append(refused, name) }
		spec.Env = map[string]string{"PRAGMAS": "ATTACH '/tmp/cache.db' AS cache; PRAGMA locking_mode = EXCLUSIVE; " +
			"CREATE TABLE cache.t (a); PRAGMA main.journal_mode = " + mode}
		s := launchServer(t, e, m, spec, "sql", "SELECT 1")
		if exit := <-s.ended; exit.Code != 1 || !slices.Equal(slices.Compact(refused), []string{"items.db"}) {
			t.Errorf("%s: it has refused %q: %+v\n%s", mode, refused, exit, &s.said)
		}
	}
}

// This version of SQLite doesn't need the size that temporary files show, but must tolerate it.
// files.c checks what older versions need.
func TestOwnSQLiteHasTemporaryFiles(t *testing.T) {
	const script = `PRAGMA cache_size = 1; CREATE TABLE t (a);
		WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000)
			INSERT INTO t SELECT hex(randomblob(500)) FROM n;
		CREATE INDEX sorted ON t (a); CREATE TEMP TABLE copy AS SELECT * FROM t;
		BEGIN; DELETE FROM t WHERE rowid > 2000; SAVEPOINT s; UPDATE t SET a = ''; ROLLBACK TO s; COMMIT; VACUUM`
	const check = `SELECT (SELECT * FROM pragma_integrity_check) || ' ' || count(*) FROM copy WHERE a IN (SELECT a FROM t)`
	e := newEngine(t)
	spec := Spec{Files: []files.Mount{{Path: "/data", Image: packed(t, t.TempDir())}}, Scratch: 64 * mib}
	spec.Env = map[string]string{"PRAGMAS": script}
	s := launchServer(t, e, compile(t, e, guest.Server(t, true)), spec, "sql", check)
	if exit := <-s.ended; exit != (Exit{HasCode: true}) || s.said.String() != "ok 2000\n" {
		t.Errorf("%+v\n%s", exit, &s.said)
	}
}
