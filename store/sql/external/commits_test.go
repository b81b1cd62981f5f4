//go:build all

package external

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// inSession is a connection behind a session, which keeps track of the guest's transaction.
type inSession struct {
	*capability.Session

	server *Server
}

func (r rig) session(s *Server) guest {
	c := &inSession{server: s}
	grant := &capability.Grant{
		CapabilityId: "sql", ProviderType: capability.TypeSQL, Permissions: []string{capability.SQLRead, capability.SQLWrite},
	}
	c.Session = capability.NewSession(capability.Caller{Name: "guest"}, []*capability.Grant{grant}, c, unobserved{})
	r.Cleanup(c.Close)
	return guest{SQLConn: c, r: r}
}

func (c *inSession) Find(capability.Call) (any, error) { return c.server, nil }

func (c *inSession) Run(ctx context.Context, st capability.Statement) (capability.Result, error) {
	return c.Session.Run(ctx, capability.Connection{CapabilityID: "sql"}, st)
}

type unobserved struct{ capability.Observer }

func (unobserved) Calling(ctx context.Context, _, _ string) context.Context { return ctx }

func (unobserved) Called(context.Context, string, string, string, capability.Status, time.Duration) {}

// direct returns a connection of the usual driver for MySQL.
func (r rig) direct() *sql.DB {
	config := mysql.NewConfig()
	config.User, config.Passwd, config.Addr, config.DBName = sqlserver.User, sqlserver.Password, r.Addr, sqlserver.Database
	connector, err := mysql.NewConnector(config)
	if err != nil {
		r.Fatal(err)
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1)
	r.Cleanup(func() { _ = db.Close() })
	return db
}

// A TRUNCATE that had waited in vain for its lock was reported as "rolled back; try it again",
// though MySQL had committed the rows before it. After other DDL, the driver for Go refused to go
// on.
func TestImplicitCommitsAreAsWithTheUsualDriver(t *testing.T) {
	r := newRig(t, capability.MySQL)
	s, db := r.provider(), r.direct()
	holder := r.guest(s)
	holder.must("CREATE OR REPLACE TABLE locked (id int)")
	holder.must("CREATE OR REPLACE PROCEDURE replaces() CREATE OR REPLACE TABLE u (id int)")
	holder.must("BEGIN")
	holder.must("SELECT * FROM locked")
	for _, text := range []string{
		"CREATE OR REPLACE TABLE u (id int)", "CREATE TABLE t (id int)", "CREATE TABLE", "CREATE OR REPLACE TEMPORARY TABLE w (id int)",
		"TRUNCATE u", "TRUNCATE missing", "TRUNCATE locked", "# why\nALTER TABLE locked ADD v int", "ANALYZE TABLE t",
		"LOCK TABLES t WRITE",
		"CALL replaces()", "/*! CREATE OR REPLACE TABLE u */ SELECT 1", "EXECUTE IMMEDIATE 'TRUNCATE locked'", "BEGIN", "SET @a = 1",
		"INSERT IGNORE INTO t VALUES (1, '')", "UPDATE t SET v = 'w'",
	} {
		for _, end := range []string{"COMMIT", "ROLLBACK"} {
			g := r.session(s)
			script := []string{"SET lock_wait_timeout = 0", "BEGIN", write, text, write, "SELECT missing", end, "UNLOCK TABLES"}
			outcome := func(run func(n int, text string) string) (all []string) {
				r.mustExec(db, "DELETE FROM t")
				r.mustExec(db, "ALTER TABLE t AUTO_INCREMENT = 1")
				for n, text := range script {
					all = append(all, run(n, text))
				}
				return append(all, shown(r.once(s, "SELECT id FROM t").Rows))
			}
			want := outcome(func(_ int, text string) string {
				result, err := db.ExecContext(t.Context(), text)
				if err != nil {
					return "error " + code(err)
				}
				id, _ := result.LastInsertId()
				return fmt.Sprint(id)
			})
			got := outcome(func(n int, text string) string {
				result, err := g.run(text)
				if result.InTransaction != (n > 0 && n < 6) {
					t.Errorf("%q: in a transaction after %s: %t", script, text, result.InTransaction)
				}
				if e := capability.FromError(err); e != nil {
					r.isError(e, capability.InvalidRequest, "", text)
					return "error " + e.Code
				}
				return fmt.Sprint(result.LastInsertID)
			})
			if strings.Join(got, ", ") != strings.Join(want, ", ") {
				t.Errorf("%q: got %q, want %q", script, got, want)
			}
			g.Close()
		}
	}
}

func (r rig) mustExec(db *sql.DB, text string) {
	r.Helper()
	if _, err := db.ExecContext(r.Context(), text); err != nil {
		r.Fatal(err)
	}
}

// once runs a statement as a guest of its own.
func (r rig) once(s *Server, text string) capability.Result {
	r.Helper()
	g := r.guest(s)
	defer g.Close()
	return g.must(text)
}

func (r rig) kill(id string) {
	r.Helper()
	r.Admin(r.pick("SELECT pg_terminate_backend("+id+")", "KILL "+id))
	r.until("the session has ended", func() bool {
		return r.Admin(r.pick("SELECT count(*) FROM pg_stat_activity WHERE pid = ",
			"SELECT count(*) FROM information_schema.processlist WHERE id = ")+id) == "0"
	})
}

// endsInDoubt checks that nothing tells a guest to repeat its transaction, of which one row is
// committed.
func (g guest) endsInDoubt(end string) {
	g.r.Helper()
	if !g.fails(capability.Timeout, "may be committed", write).InTransaction {
		g.r.Error("the rest of the transaction would be committed")
	}
	g.fails(capability.Timeout, "may be committed", end)
	g.gets("1", "SELECT count(*) FROM t")
	g.must("DELETE FROM t")
}

func TestAStatementThatEndsAfterItsCommitIsNoRollback(t *testing.T) {
	onBoth(t, func(r rig) {
		s := r.provider()
		text := r.pick("SELECT 1; COMMIT; SELECT pg_sleep(600), 'after'",
			"CREATE OR REPLACE TABLE u SELECT seq, 'after' FROM seq_1_to_100000000000 WHERE seq + RAND() < 0")
		for _, killed := range []bool{true, false} {
			g := r.session(s)
			id := g.id()
			g.must("BEGIN")
			g.must(write)
			ctx, cancel := context.WithCancel(r.Context())
			wait := g.begin(ctx, text)
			r.until("the row is committed", func() bool { return shown(r.once(s, "SELECT count(*) FROM t").Rows) == "1" })
			if killed {
				r.kill(id)
			}
			cancel()
			r.isError(wait(), capability.Timeout, "committed", text)
			g.endsInDoubt(map[bool]string{true: "COMMIT", false: "ROLLBACK"}[killed])
		}
	})
}

func TestFailuresAfterAnImplicitCommitAreNoRollback(t *testing.T) {
	r := newRig(t, capability.MySQL)
	s := r.provider()
	g, holder := r.session(s), r.guest(s)
	id := g.id()
	g.must("BEGIN")
	g.must(write)
	g.fails(capability.InvalidRequest, "may be committed", "DROP TABLE missing")
	holder.must("BEGIN")
	holder.must("SELECT * FROM t FOR UPDATE")
	const conflict = "SELECT * FROM t FOR UPDATE NOWAIT"
	g.fails(capability.InvalidRequest, "has committed earlier statements", conflict)
	r.kill(id)
	g.fails(capability.Timeout, "has committed earlier statements", write)
	holder.must("COMMIT")
	g.endsInDoubt("COMMIT")

	// The next transaction is an ordinary one, and DDL that was never sent commits nothing.
	id = g.id()
	g.must("BEGIN")
	g.must(write)
	r.kill(id)
	g.fails(capability.Unavailable, "before the statement", "DROP TABLE t")
	g.fails(capability.Conflict, "rolled back", "COMMIT")
	g.gets("0", "SELECT count(*) FROM t")
}

func TestADeadlockIsARollbackUnlessAProcedureMayHaveCommitted(t *testing.T) {
	r := newRig(t, capability.MySQL)
	s := r.provider()
	r.once(s, "INSERT INTO t VALUES (1, ''), (2, ''), (3, ''), (4, '')")
	r.once(s, "CREATE OR REPLACE PROCEDURE changes() UPDATE t SET v = 'b' WHERE id = 2")
	for text, want := range map[string]capability.Status{
		"# why\nUPDATE t SET v = ';' WHERE id = 2": capability.Conflict, "CALL changes()": capability.Timeout,
	} {
		victim, other := r.session(s), r.guest(s)
		victim.must("BEGIN")
		victim.must("UPDATE t SET v = 'a' WHERE id = 1")
		other.must("BEGIN")
		other.must("UPDATE t SET v = 'a' WHERE id > 1") // the smaller transaction is rolled back
		wait := other.begin(t.Context(), "UPDATE t SET v = 'b' WHERE id = 1")
		victim.fails(want, "Deadlock", text)
		victim.fails(want, "Deadlock", "COMMIT")
		if err := wait(); err != nil {
			t.Error(err)
		}
		other.Close()
	}
}
