//go:build all

package external

import (
	"strconv"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// With transaction pooling, a guest got the session that another one had just used, with its
// settings.
func TestGuestsBehindAPoolerShareNoSession(t *testing.T) {
	r := newRig(t, capability.Postgres)
	url := r.PgBouncer(t, "transaction").URL(sqlserver.Database)
	r.once(r.provider(), "CREATE OR REPLACE FUNCTION hides(v text) RETURNS text RETURN set_config('app.tenant', v, false)")
	for _, query := range []string{"", "?pgbouncer=true"} {
		s := r.open(url + query)
		for do, shows := range map[string]string{
			"SET app.tenant = 'a'":                        tenant,
			"SELECT set_config('app.tenant', 'a', false)": tenant,
			"CREATE TEMPORARY TABLE t AS SELECT 1":        "SELECT count(*) FROM t",
			"SELECT 1; PREPARE p AS SELECT 1":             "SELECT count(*) FROM pg_prepared_statements",
			"SELECT pg_advisory_lock(1)":                  "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'",
		} {
			first, other := r.guest(s), r.reader(s)
			clean := shown(other.must(shows).Rows)
			first.must(do)
			if shown(first.must(shows).Rows) == clean {
				t.Errorf("%s hasn't lasted, though nobody else has used the session", do)
			}
			other.gets(clean, shows)
			if first.fails(capability.Unavailable, "pool_mode = session", write).InTransaction {
				t.Error("a transaction is left")
			}
			first.gets(clean, shows)
			first.Close()
			other.Close()
		}
	}
	s := r.open(url)
	var guests sync.WaitGroup
	for n := range 4 {
		guests.Go(func() {
			g, own := r.guest(s), strconv.Itoa(n)
			defer g.Close()
			for range 10 {
				g.must("SELECT hides(?)", own)
				if got := shown(g.must(tenant).Rows); got != "''" && got != "'"+own+"'" {
					t.Errorf("guest %s has the tenant %s", own, got)
				}
				g.must("BEGIN")
				g.must("SELECT set_config('app.tenant', ?, true)", own)
				g.must("INSERT INTO t (v) " + tenant)
				g.must("COMMIT")
			}
		})
	}
	guests.Wait()
	r.guest(s).gets("10 10 10 10", "SELECT count(*) FROM t GROUP BY v")
}

func TestAPoolerThatKeepsSessionsChangesNothing(t *testing.T) {
	r := newRig(t, capability.Postgres)
	s := r.open(r.PgBouncer(t, "session").URL(sqlserver.Database) + "?pgbouncer=true")
	g, other := r.guest(s), r.reader(s)
	other.must("SELECT set_config('app.tenant', 'b', false)")
	g.must("CREATE TEMPORARY TABLE own (b bytea)")
	commits := "DO $a$ BEGIN " + write + "; COMMIT; END $a$"
	for _, text := range []string{"RESET ALL", "SET app.tenant = 'a'", "VACUUM t;", "", commits} {
		g.must(text)
	}
	g.must("INSERT INTO own VALUES (?)", []byte{1})
	for _, text := range []string{"SELEC", "SELECT 1; SELEC", "SELECT 1; SELECT 1 / 0", "COPY t FROM STDIN"} {
		if g.fails(capability.InvalidRequest, "", text).InTransaction {
			t.Errorf("%s has left a transaction", text)
		}
	}
	if g.fails(capability.InvalidRequest, "syntax", "SELEC ?", []byte{1}).InTransaction {
		t.Error("a transaction is left")
	}
	g.gets("x'01' 'a'", "SELECT 1; SELECT b, current_setting('app.tenant') FROM own")
	other.gets("'b' 1 'wasmatrix'", tenant+", count(*), current_setting('application_name') FROM t")
	g.must("DISCARD ALL")
	g.gets("''", tenant)
}

// Prisma writes schema=public into its URLs.
func TestSchemaAppliesBehindAPooler(t *testing.T) {
	r := newRig(t, capability.Postgres)
	for _, mode := range []string{"transaction", "session"} {
		g := r.guest(r.open(r.PgBouncer(t, mode).URL(sqlserver.Database) + "?pgbouncer=true&schema=pg_catalog"))
		for range 2 {
			g.gets("'pg_catalog'", "SELECT current_setting('search_path')")
		}
	}
}
