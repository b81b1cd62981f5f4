package sqlite3

import (
	"database/sql"
	"errors"
	"fmt"
	"runtime/debug"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmatrixtest"
)

// An app that pinned 1.10 got strings in place of bytes, and its Scanner dropped its sessions.
func TestEachVersionReturnsItsOwnTypes(t *testing.T) {
	wasmatrixtest.Start(t, wasmatrixtest.Config{Grants: []string{"sql=sql:read,sql:write"}})
	modules := sqlite.Modules
	defer func() { sqlite.Locate, sqlite.Modules = nil, modules }()
	sqlite.Locate = func(string, bool) (string, error) { return "", nil }
	const (
		module = "github.com/mattn/go-sqlite3"
		bytes  = "[]uint8 <nil> <nil> true,true"
		middle = "string []uint8 <nil> true,true"
		newest = "string []uint8 sql.NullString true,true"
	)
	for _, c := range []struct {
		version string
		replace *debug.Module
		want    string
	}{
		{"v1.10.0", nil, bytes},
		{"v1.11.0", nil, middle},
		{"v2.0.3+incompatible", nil, middle},
		{"v1.14.9", nil, "string []uint8 <nil> false,false"},
		{"v1.14.10", nil, newest},
		{"v0.0.0", &debug.Module{Path: "./added/" + module}, newest},
		{"v1.14.32", &debug.Module{Path: "./added/" + module + "/v1.10.0"}, bytes},
		{"v2.0.3+incompatible", &debug.Module{Path: module, Version: "v1.14.32"}, newest},
	} {
		sqlite.Modules = func() []*debug.Module { return []*debug.Module{{Path: module, Version: c.version, Replace: c.replace}} }
		if got, err := typesOfRow(); got != c.want || err != nil {
			t.Errorf("%s, replaced by %v: got %q, %v; want %q", c.version, c.replace, got, err, c.want)
		}
	}
}

// typesOfRow returns the types of a text and an empty blob, and what the text's column reports.
func typesOfRow() (string, error) {
	db, err := sql.Open("sqlite3", "app.db")
	if err != nil {
		return "", err
	}
	defer db.Close()
	if _, err := db.Exec("CREATE TABLE IF NOT EXISTS t (s TEXT, b BLOB); INSERT INTO t VALUES ('red', x'')"); err != nil {
		return "", err
	}
	rows, err := db.Query("SELECT s, b FROM t")
	if err != nil {
		return "", err
	}
	defer rows.Close()
	columns, err := rows.ColumnTypes()
	if err != nil || !rows.Next() {
		return "", errors.Join(err, rows.Err())
	}
	var text, blob any
	err = rows.Scan(&text, &blob)
	nullable, ok := columns[0].Nullable()
	return fmt.Sprintf("%T %T %v %v,%v", text, blob, columns[0].ScanType(), nullable, ok), err
}
