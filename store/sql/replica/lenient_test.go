package replica_test

import (
	"fmt"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// integers runs a statement, and returns the values of its rows.
func integers(t *testing.T, c capability.SQLConn, text string, args ...int64) (string, error) {
	t.Helper()
	s := capability.Statement{Text: text}
	for _, n := range args {
		s.Args = s.Args.Append(capability.Value{Kind: capability.Integer, Int: n})
	}
	r, err := c.Run(t.Context(), s)
	var all []int64
	for v := range r.Rows.All() {
		all = append(all, v.Int)
	}
	return fmt.Sprint(all), err
}

func TestLenientSyntaxAcceptsWhatD1DoesAndStaysWithItsConnection(t *testing.T) {
	t.Parallel()
	db := sqltest.Open(t)
	lenient, strict := db.Connect("app", true), db.Connect("app", true)
	defer lenient.Close()
	defer strict.Close()
	if got, err := integers(t, lenient, capability.LenientSyntax+"PRAGMA lenient_syntax"); got != "[1]" {
		t.Fatal(got, err)
	}
	const fresh = `DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS "a ""b"; CREATE TABLE t (n, rowid);
		CREATE TABLE "a ""b" (n, "m m", PRIMARY KEY (n, "m m")) WITHOUT ROWID;
		INSERT INTO t (n) VALUES (1), (2), (3), (4); INSERT INTO "a ""b" VALUES (1, 1), (1, 2), (2, 1)`
	for _, c := range []struct {
		text, want string
		args       []int64
	}{
		{`SELECT length("text")`, "[4]", nil},
		{"DELETE FROM t LIMIT 3; SELECT n FROM t", "[4]", nil},
		{"delete from main.t as x where x.n > ? or 0 -- no limit here\n limit 1 offset 1; SELECT n FROM t", "[1 2 4]", []int64{1}},
		{"DELETE FROM t WHERE n > ? RETURNING n * ? ORDER BY n LIMIT ?", "[30]", []int64{2, 10, 1}},
		{"DELETE FROM t WHERE n > :limit RETURNING n * :limit LIMIT @most", "[6]", []int64{2, 1}},
		{"UPDATE OR FAIL t SET n = (SELECT 9 LIMIT 1), rowid = n IS DISTINCT FROM 1 LIMIT 1; SELECT n FROM t", "[9 2 3 4]", nil},
		{"WITH few(n) AS (VALUES (2), (3)) DELETE FROM t WHERE n IN few RETURNING n ORDER BY n DESC LIMIT 1", "[3]", nil},
		{`DELETE FROM "a ""b" WHERE n = 1 ORDER BY "m m" LIMIT 1; SELECT * FROM "a ""b"`, "[1 2 2 1]", nil},
	} {
		if _, err := integers(t, strict, fresh); err != nil {
			t.Fatal(err)
		}
		if got, err := integers(t, lenient, c.text, c.args...); got != c.want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", c.text, got, err, c.want)
		}
		if got, err := integers(t, strict, c.text, c.args...); err == nil {
			t.Errorf("%s: got %s without the pragma, want an error", c.text, got)
		}
	}
}
