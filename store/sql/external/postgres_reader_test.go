//go:build all

package external

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

const tenant = "SELECT coalesce(current_setting('app.tenant', true), '')"

// Each statement of a reader was rolled back at once, and its settings and locks with it.
func TestAReadersLocalSettingsAndLocksLastForItsTransaction(t *testing.T) {
	r := newRig(t, capability.Postgres)
	s := r.provider()
	owner, g := r.guest(s), r.reader(s)
	owner.must(`INSERT INTO t (v) VALUES ('a'), ('b'), ('b'); ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
		CREATE POLICY tenants ON t USING (v = current_setting('app.tenant', true))`)
	for _, end := range []string{"COMMIT", "ROLLBACK"} {
		g.must("BEGIN")
		g.must("SELECT set_config('app.tenant', ?, true), pg_advisory_xact_lock(7)", "b")
		g.gets("2", "SELECT count(*) FROM t")
		g.must("SAVEPOINT s")
		g.must("SET LOCAL app.tenant = 'a'")
		g.gets("1", "SELECT count(*) FROM t")
		g.must("ROLLBACK TO s")
		g.gets("2", "SELECT count(*) FROM t")
		owner.gets("false", "SELECT pg_try_advisory_xact_lock(7)")
		g.must(end)
		g.gets("0", "SELECT count(*) FROM t")
		owner.gets("true", "SELECT pg_try_advisory_xact_lock(7)")
	}
}

func TestAReaderHasTheSameSettingsAsAWriter(t *testing.T) {
	r := newRig(t, capability.Postgres)
	s := r.provider()
	const setA = "SELECT set_config('app.tenant', lower(concat('A', ',)')), false)"
	for _, script := range [][]string{
		{setA},
		{"SELECT set_config('app.tenant', 'a', true)"},
		{setA + ", 1 / (random() * 0)::int"},
		{"BEGIN", setA, "COMMIT"},
		{"BEGIN", setA, "ROLLBACK"},
		{"BEGIN", setA, "SELECT 1 / 0", "COMMIT"},
		{"BEGIN", "SELECT 1", "SET app.tenant = 'b'", "SET LOCAL app.tenant = 'c'", "COMMIT AND CHAIN", setA, "ROLLBACK"},
		{"BEGIN", setA, "SAVEPOINT s", "SET app.tenant = 'b'", "SELECT 1 / 0", "ROLLBACK TO s", "RELEASE s", "END"},
		{setA, "BEGIN ISOLATION LEVEL SERIALIZABLE", "SELECT 1", "RESET ALL", "COMMIT"},
	} {
		writer, reader := r.guest(s), r.reader(s)
		for _, text := range script {
			var seen [2]string
			for n, g := range []guest{writer, reader} {
				_, err := g.run(text)
				if seen[n] = "failed"; err == nil {
					seen[n] = shown(g.must(tenant).Rows)
				}
			}
			if seen[0] != seen[1] {
				t.Errorf("%q: after %s, the reader has %s, want %s", script, text, seen[1], seen[0])
			}
		}
		writer.Close()
		reader.Close()
	}
	g := r.reader(s)
	g.must("SELECT set_config(?, ?, ?)", "app.tenant", "d", false)
	g.gets("'d'", tenant)
}

func TestAReaderCannotCommitPastTheNodesSavepoint(t *testing.T) {
	r := newRig(t, capability.Postgres)
	s := r.provider()
	g := r.reader(s)
	r.createWritingFunction(r.guest(s))
	g.must("BEGIN")
	_, _ = g.run(unmarked) // later versions refuse it
	guard := g.SQLConn.(*conn).link.session.(*postgres).reader.guard
	g.fails(capability.InvalidRequest, "plain one", "SAVEPOINT "+guard)
	g.fails(capability.InvalidRequest, "plain one", `SAVEPOINT U&"\0077`+guard[1:]+`"`)
	_, _ = g.run("RELEASE " + guard)
	if g.fails(capability.InvalidRequest, "", "COMMIT").InTransaction {
		t.Error("the transaction goes on")
	}
	g.gets("0", "SELECT count(*) FROM t")

	g.must("BEGIN")
	g.must("SELECT 1")
	for range maxRedo/stepCost + 1 {
		g.must("SET app.tenant = 'a'")
	}
	g.fails(capability.Exhausted, "SET LOCAL", "COMMIT")
	g.gets("''", tenant)
}
