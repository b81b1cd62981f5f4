package sqlite3

import (
	"testing"

	nodes "github.com/ncruces/go-sqlite3"
)

func TestVersionIsThatOfTheNodes(t *testing.T) {
	db, err := nodes.Open(":memory:")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	row, _, err := db.Prepare("SELECT sqlite_version() || ' ' || sqlite_source_id()")
	if err != nil {
		t.Fatal(err)
	}
	defer row.Close()
	if text, _, source := Version(); !row.Step() || row.ColumnText(0) != text+" "+source {
		t.Errorf("Version returns %s %s, want %s", text, source, row.ColumnText(0))
	}
}
