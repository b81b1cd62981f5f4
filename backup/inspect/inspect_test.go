package inspect

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// database returns the database that some statements make, or nil without any.
func database(t *testing.T, statements string) pages.Reader {
	t.Helper()
	if statements == "" {
		return nil
	}
	path, content := filepath.Join(t.TempDir(), "db"), pages.NewChanges(nil, t.TempDir())
	db, err := sqlite3.Open(path)
	must(t, err)
	must(t, cmp.Or(db.Exec("PRAGMA synchronous = OFF; "+statements), db.Close()))
	raw, err := os.ReadFile(path)
	must(t, err)
	_, err = content.WriteAt(raw, 0)
	must(t, err)
	return content
}

func table(name string, rows, size int) string {
	return fmt.Sprintf(
		"CREATE TABLE %s AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d) SELECT zeroblob(%d) FROM n;",
		quoted(name), rows, size)
}

const photos = `CREATE TABLE names (dir, name, file); CREATE TABLE files (file, kind, size, modified);
	INSERT INTO names VALUES (1, 'my photos', 2), (2, 'a', 3), (2, 'b', 4), (1, 'same', 5);
	INSERT INTO files VALUES (2, 1, 0, 0), (3, 0, 1, 1), (4, 0, 1, 1), (5, 0, 1, 1);`

func TestDetailsSayWhatChanges(t *testing.T) {
	for _, c := range []struct{ name, now, then, want string }{
		{
			"shop", table("a", 1, 0) + table("b", 12_000, 0) + table(`"new`, 0, 0) + table("wasmatrix_jobs", 1, 0),
			table("a", 1, 0) + table("b", 2, 0) + table("old\xff", 3, 0),
			`tables: [{name: '"new' now {}}, {name: "b" now {rows: 12000} then {rows: 2}}, {name: "old\uFFFD" then {rows: 3}},
				{name: "a" now {rows: 1} then {rows: 1}}]`,
		},
		{
			"shop.huge", table("a", 30_000, 200) + table("b", 2, 0), "",
			`tables: [{name: "a" now {rows: 10000 at_least: true}}, {name: "b" now {rows: 2}}]`,
		},
		{"shop.named.o", "", "CREATE VIEW _cf_NAME AS SELECT 'lobby' AS name", `label: "lobby"`},
		{"shop.unnamed.o", table("t", 1, 0), "", `tables {name: "t" now {rows: 1}}`},
		{
			"shop.web.volume", photos + "UPDATE names SET name = 'c' WHERE file = 3; UPDATE files SET modified = 2 WHERE file IN (2, 4)",
			photos, `files {returned {first: "my photos/a" count: 1} replaced {first: "my photos/b" count: 1}
				deleted {first: "my photos/c" count: 1}}`,
		},
	} {
		i, got, want := New(t.TempDir()), &pb.DatabaseComparison{ProviderId: "sql", Name: c.name}, &pb.DatabaseComparison{}
		i.blocks = 0
		must(t, prototext.Unmarshal([]byte(c.want), want))
		must(t, i.Describe(t.Context(), got, database(t, c.now), database(t, c.then)))
		if want.ProviderId, want.Name = "sql", c.name; !proto.Equal(got, want) {
			t.Errorf("got %v\nwant %v", got, want)
		}
	}
}

func TestListsHaveTheFirstNamesAndCountAll(t *testing.T) {
	changes := &pb.NameChanges{}
	for n := 99; n >= 10; n-- {
		AddName(changes, fmt.Sprint(n, strings.Repeat("ä", 1000)), true, false)
	}
	raw, err := proto.Marshal(changes)
	if l := changes.GetDeleted(); err != nil || len(raw) > 3000 || l.GetCount() != 90 || l.GetFirst()[mostNames-1][:2] != "19" {
		t.Errorf("got %v, %v", l, err)
	}
}
