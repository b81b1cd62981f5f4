package guest_test

import (
	"database/sql"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/sqlite"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmatrixtest"
)

func TestOpenNoticesThatTheFileWasReplacedMeanwhile(t *testing.T) {
	wasmatrixtest.Start(t, wasmatrixtest.Config{Grants: []string{"sql=sql:read,sql:write,sql:database:old,sql:database:new"}})
	defer func() { sqlite.Locate = nil }()
	next := "old"
	sqlite.Locate = func(string, bool) (name string, _ error) {
		name, next = next, "new"
		return name, nil
	}
	db, err := sql.Open("sqlite", "app.db")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	db.SetMaxIdleConns(0)
	for _, text := range []string{"CREATE TABLE t (v)", "INSERT INTO t VALUES (1)"} {
		if _, err := db.Exec(text); err != nil {
			t.Fatal(err)
		}
	}
}
