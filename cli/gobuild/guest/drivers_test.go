package guest_test

import (
	"database/sql"
	"fmt"
	"testing"

	_ "github.com/wasmatrix/wasmatrix/cli/gobuild/guest/modernc"
	_ "github.com/wasmatrix/wasmatrix/cli/gobuild/guest/ncruces/driver"
	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest/sqlite"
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
