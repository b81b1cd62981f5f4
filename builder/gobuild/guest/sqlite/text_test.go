package sqlite

import (
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
)

func FuzzStatementsAndParametersAreThoseOfSQLite(f *testing.F) {
	for _, text := range []string{
		"SELECT $2, $1, $2, ?, ?7, ?, :a, @a, $a, :a, :3, ?1",
		"; SELECT ?, 'it''s ?;', 1 \"?\", 2 `:a`, 3 [@b;], 4 a$1 -- ?;\n, 5-?/?/* ; $1 */;; SELECT :é -- end",
		"create temp /**/ trigger x after insert on t begin select case when 1 then 2 end; select ';end'; /**/ end; SELECT ?",
		"\uFEFFBEGIN; END; EXPLAIN SELECT ?2 /* open",
	} {
		f.Add(text)
	}
	db, err := sqlite3.Open(":memory:")
	if err != nil {
		f.Fatal(err)
	}
	defer db.Close()
	if err := db.Exec("CREATE TABLE t (a)"); err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, s := range split(text) {
			want, tail, err := db.Prepare(text)
			if err != nil || strings.ContainsAny(text, "\x00\v#(") { // Tcl has further kinds of parameters
				t.Skip(err)
			}
			defer want.Close()
			if want == nil || want.BindCount() != s.Parameters {
				t.Fatalf("%q begins with %+v", text, s)
			}
			for n := 1; n <= s.Parameters; n++ {
				if s.Name(n) != want.BindName(n) {
					t.Errorf("parameter %d of %q is %q, want %q", n, text, s.Name(n), want.BindName(n))
				}
			}
			text = tail
		}
		if skipGap(text) != "" {
			t.Errorf("%q is left", text)
		}
	})
}
