package guest_test

import (
	"database/sql"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmatrixtest"
)

// A pool wrote the SDK's format, and a process that of its driver. After a change of `process`,
// equal times differed, and those of ncruces's driver sorted after all others of their day.
func TestPoolsAndProcessesWriteTheTimesOfTheirDatabase(t *testing.T) {
	env := wasmatrixtest.Start(t, wasmatrixtest.Config{Grants: []string{"sql=sql:read,sql:write"}})
	defer func() { sqlite.Locate = nil }()
	const (
		modernc, ncruces = "2025-03-01 12:00:00.5 +0000 UTC", "2025-03-01T12:00:00.5Z"
		plain, offset    = "2025-03-01 12:00:00.5", "2025-03-01 12:00:00.5+00:00"
	)
	noon := time.Date(2025, 3, 1, 12, 0, 0, 5e8, time.UTC)
	for name, c := range map[string]struct {
		driver, options, view string
		rows                  []string // of two columns
		pool, process         string
	}{
		"modernc":            {"sqlite", "", "", nil, modernc, modernc},
		"ncruces":            {"sqlite3", "", "", nil, ncruces, ncruces},
		"former pool":        {"sqlite", "", "sqlite", []string{plain, ""}, plain, plain},
		"its other driver":   {"sqlite3", "", "sqlite", []string{plain, ""}, plain, plain},
		"with mattn's rows":  {"sqlite", "", "offset", []string{offset, ""}, "", offset},
		"view of a cron job": {"sqlite", "", "sqlite", []string{modernc, "2025-03-01 12:00:00"}, modernc, modernc},
		"text of a visitor":  {"sqlite3", "", "sqlite", []string{plain, ncruces}, plain, plain},
		"mixed already":      {"sqlite", "", "sqlite", []string{modernc, "", plain, ""}, plain, modernc},
		"column of text":     {"sqlite", "", "sqlite", slices.Repeat([]string{"", modernc}, 10), modernc, modernc},
		"option":             {"sqlite", "_time_format=sqlite", "", nil, offset, offset},
		"fitting option":     {"sqlite", "_time_format=sqlite", "offset", nil, offset, offset},
		"other option":       {"sqlite", "_time_integer_format=unix", "sqlite", nil, plain, "1740830400"},
		"later format":       {"sqlite", "", "unknown", nil, "a later wasmatrix", "a later wasmatrix"},
	} {
		for _, isProcess := range []bool{false, true} {
			want := c.pool
			sqlite.Locate = nil
			if isProcess {
				want, sqlite.Locate = c.process, func(string, bool) (string, error) { return "", nil }
			}
			if want == "" { // the SDK remembers the view of the other cases for a second
				continue
			}
			seed := "DROP VIEW IF EXISTS wasmatrix_times; DROP TABLE IF EXISTS t; CREATE TABLE t (at DATETIME, other);"
			if c.view != "" {
				seed += "CREATE VIEW wasmatrix_times AS SELECT '" + c.view + "' AS format;"
			}
			for n := 0; n < len(c.rows); n += 2 {
				seed += "INSERT INTO t VALUES ('" + c.rows[n] + "', '" + c.rows[n+1] + "');"
			}
			if _, err := env.DB("sql").Exec(seed); err != nil {
				t.Fatal(err)
			}
			db, err := sql.Open(c.driver, "app.db?"+c.options)
			if err != nil {
				t.Fatal(err)
			}
			var got []byte
			err = db.QueryRow("INSERT INTO t (at) VALUES (?) RETURNING CAST(at AS BLOB)", noon).Scan(&got)
			err = errors.Join(err, db.Close())
			if err == nil && string(got) != want || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s, as a process %t: got %q and %v, want %q", name, isProcess, got, err, want)
			}
		}
	}
}
