package replica_test

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// The statements share one of SQLite's connections, so a zone must not outlast its guest.
func TestLocalTimeIsInTheZoneOfTheGuest(t *testing.T) {
	t.Parallel()
	conn := sqltest.Open(t).Connect("app", true)
	defer conn.Close()
	const text = `SELECT concat_ws(', ', datetime('2026-06-30 22:30:05', 'localtime'), datetime('2050-12-31 23:30', 'localtime'),
		time('2026-01-01 12:00', 'utc'))`
	for _, c := range []struct{ zone, want string }{
		{"Europe/Berlin", "2026-07-01 00:30:05, 2051-01-01 00:30:00, 11:00:00"},
		{"Nowhere", "2026-06-30 22:30:05, 2050-12-31 23:30:00, 12:00:00"},
		{"CET-1CEST,M3.5.0,M10.5.0/3", "2026-07-01 00:30:05, 2051-01-01 00:30:00, 11:00:00"},
		{"CST-8", "2026-07-01 06:30:05, 2051-01-01 07:30:00, 04:00:00"},
		{"Asia/Kolkata", "2026-07-01 04:00:05, 2051-01-01 05:00:00, 06:30:00"},
		{"UTC", "2026-06-30 22:30:05, 2050-12-31 23:30:00, 12:00:00"},
	} {
		sent := (&capability.SQLState{Zone: c.zone}).Message()
		r, err := conn.Run(t.Context(), capability.Statement{Text: text, State: capability.SQLStateOf(sent)})
		got := string(r.Rows)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("in %s: got %q, want %q", c.zone, got, c.want)
		}
	}
}

// Drivers prepare statements with EXPLAIN, which waited for the turn of the writers.
func TestExplainingAWriteOnlyReads(t *testing.T) {
	t.Parallel()
	db := sqltest.Open(t)
	writer, other := db.Connect("app", true), db.Connect("app", true)
	defer writer.Close()
	defer other.Close()
	if _, err := integers(t, writer, "CREATE TABLE t (n); BEGIN IMMEDIATE"); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"EXPLAIN QUERY PLAN INSERT INTO t VALUES (1)", "EXPLAIN DROP TABLE t"} {
		if _, err := other.Run(t.Context(), capability.Statement{Text: text, ReadOnly: true}); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	if got, err := integers(t, writer, "COMMIT; SELECT count(*) FROM t"); got != "[0]" || err != nil {
		t.Errorf("got %s, %v; want no rows", got, err)
	}
}
