package guest_test

import (
	"database/sql"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	_ "github.com/wasmatrix/wasmatrix/builder/gobuild/guest/modernc"
	_ "github.com/wasmatrix/wasmatrix/builder/gobuild/guest/ncruces/driver"
	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmatrixtest"
)

// The probes of processes compare mattn's driver with the real one.
func TestEachDriverBindsInItsOwnWay(t *testing.T) {
	wasmatrixtest.Start(t, wasmatrixtest.Config{Grants: []string{"sql=sql:read,sql:write"}})
	defer func() { sqlite.Locate = nil }()
	for _, c := range []struct {
		text                   string
		args                   []any
		modernc, ncruces, pool string
	}{
		{"SELECT $2 || $1", []any{"a", "b"}, "ba", "ab", "ba"},
		{"SELECT :x", []any{"a"}, `missing named argument "x"`, "a", "a"},
		{"SELECT :x || ?", []any{sql.Named("x", "a"), "b"}, "ab", "ab", "ab"},
		{"SELECT ?", []any{"a", "b"}, "a", "sql: expected 1 arguments, got 2", "a"},
		{"SELECT ?; SELECT ?", []any{"a", "b"}, "a", "sqlite3: multiple statements", "b"},
		{"SELECT x", nil, "SQL logic error: no such column: x (1)", "sqlite3: SQL logic error: no such column: x",
			"no such column: x (1)"},
	} {
		check := func(name, driver, want string) {
			db, err := sql.Open(driver, "app.db")
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			var got string
			if err := db.QueryRow(c.text, c.args...).Scan(&got); err != nil {
				got = fmt.Sprint(err)
			}
			if got != want {
				t.Errorf("%s: %s: got %q, want %q", name, c.text, got, want)
			}
		}
		sqlite.Locate = nil
		check("pool", "sqlite", c.pool)
		sqlite.Locate = func(string, bool) (string, error) { return "", nil }
		check("modernc", "sqlite", c.modernc)
		check("ncruces", "sqlite3", c.ncruces)
	}
}

// With ncruces's driver, a program took the id of an earlier row for that of an ignored one.
func TestProcessGetsTheIDsAndColumnsOfTheRealDriver(t *testing.T) {
	wasmatrixtest.Start(t, wasmatrixtest.Config{Grants: []string{"sql=sql:read,sql:write"}})
	defer func() { sqlite.Locate = nil }()
	sqlite.Locate = func(string, bool) (string, error) { return "", nil }
	db, err := sql.Open("sqlite3", "app.db")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var ids []int64
	for _, text := range []string{
		"CREATE TABLE t (v UNIQUE)", "INSERT INTO t VALUES (1)", "INSERT OR IGNORE INTO t VALUES (1)", "UPDATE t SET v = 2",
		"DELETE FROM t WHERE v = 0; INSERT INTO t VALUES (3)",
	} {
		r, err := db.Exec(text)
		if err != nil {
			t.Fatal(err)
		}
		id, _ := r.LastInsertId()
		ids = append(ids, id)
	}
	rows, err := db.Query("SELECT $2, $1 + 1", 1, 2)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	names, err := rows.Columns()
	if got, want := fmt.Sprint(ids, names, err), "[0 1 0 0 2] [$2 $1 + 1] <nil>"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A pool went on with a note, and then bound other arguments, or wrote times in another format.
func TestPoolFailsInsteadOfGivingAnotherResult(t *testing.T) {
	wasmatrixtest.Start(t, wasmatrixtest.Config{Grants: []string{"sql=sql:read,sql:write"}})
	for _, c := range []struct{ driver, name, want string }{
		{"sqlite3", "app.db", "write ?2"},
		{"sqlite", "app.db?_time_format=other", "_time_format=other"},
		{"sqlite", "app.db?_auth&_auth_user=admin&_auth_pass=secret", "the option _auth;"},
		{"sqlite3", "file:app.db?vfs=adiantum", "the option vfs;"},
		{"sqlite", "app.db?_foreign_keys=maybe", "invalid _foreign_keys"},
	} {
		db, err := sql.Open(c.driver, c.name)
		if err == nil {
			_, err = db.Exec("SELECT $2 || $1", "a", "b")
			err = errors.Join(err, db.Close())
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// A pool ignored these options, without a word.
func TestPoolFollowsTheOptionsThatProtectData(t *testing.T) {
	wasmatrixtest.Start(t, wasmatrixtest.Config{Grants: []string{"sql=sql:read,sql:write"}})
	for options, c := range map[string]struct{ text, want string }{
		"immutable=1":                         {"CREATE TABLE t (v)", "readonly"},
		"_defensive=1":                        {"PRAGMA schema_version = 7", "schema_version"},
		"_dqs=0":                              {`SELECT "misspelled"`, "no such column"},
		"_journal_mode=wal&_auto_vacuum=full": {"SELECT nothing_else", "no such column"},
	} {
		db, err := sql.Open("sqlite", "file:app.db?"+options)
		if err == nil {
			_, err = db.Exec(c.text)
			err = errors.Join(err, db.Close())
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", options, err, c.want)
		}
	}
}

func TestOptionsOfLaterVersionsHaveNoEffect(t *testing.T) {
	wasmatrixtest.Start(t, wasmatrixtest.Config{Grants: []string{"sql=sql:read,sql:write"}})
	modules := sqlite.Modules
	defer func() { sqlite.Locate, sqlite.Modules = nil, modules }()
	sqlite.Locate = func(string, bool) (string, error) { return "", nil }
	for _, c := range []struct{ version, option, want string }{
		{"v1.38.2", "_time_integer_format=unix", "string 1970-01-01 00:01:00 +0000 UTC"},
		{"v1.39.0", "_time_integer_format=unix", "int64 60"},
		{"v1.53.0", "_texttotime=1", "string 1970-01-01 00:01:00 +0000 UTC"},
		{"v1.54.0", "_texttotime=1", "time.Time 1970-01-01 00:01:00 +0000 UTC"},
	} {
		sqlite.Modules = func() []*debug.Module { return []*debug.Module{{Path: "modernc.org/sqlite", Version: c.version}} }
		db, err := sql.Open("sqlite", "app.db?"+c.option)
		if err != nil {
			t.Fatal(err)
		}
		var value any
		err = errors.Join(db.QueryRow("SELECT ?", time.Unix(60, 0).UTC()).Scan(&value), db.Close())
		if got := fmt.Sprintf("%T %[1]v", value); got != c.want || err != nil {
			t.Errorf("%s with %s: got %q, %v; want %q", c.version, c.option, got, err, c.want)
		}
	}
}
