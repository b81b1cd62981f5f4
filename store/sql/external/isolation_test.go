//go:build all

package external

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// leftover is something that a guest does to its connection, and a query that shows it.
type leftover struct {
	do, shows string
	replaced  bool // the link can't be reset
}

var leftovers = map[string][]leftover{
	"postgres": {
		{do: "BEGIN; INSERT INTO t (v) VALUES ('a')", shows: "SELECT count(*) FROM t"},
		{do: "SET search_path = nowhere", shows: "SHOW search_path"},
		{do: "SET ROLE helper", shows: "SELECT current_user"},
		{do: "SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY", shows: "SHOW transaction_read_only"},
		{do: "SET client_encoding = 'LATIN1'", shows: "SELECT chr(252)"},
		{do: "SET app.tenant = 'a'", shows: "SELECT coalesce(current_setting('app.tenant', true), '')"},
		{do: "CREATE TEMPORARY TABLE t AS SELECT 1", shows: "SELECT count(*) FROM t"},
		{do: "SELECT pg_advisory_lock(1)", shows: "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"},
		{do: "PREPARE p AS SELECT 1", shows: "SELECT count(*) FROM pg_prepared_statements"},
		{do: "DECLARE c CURSOR WITH HOLD FOR SELECT 1", shows: "SELECT count(*) FROM pg_cursors"},
		{do: "LISTEN news", shows: "SELECT count(*) FROM pg_listening_channels()"},
	},
	"mysql": {
		{do: "BEGIN NOT ATOMIC START TRANSACTION; INSERT INTO t (v) VALUES ('a'); END", shows: "SELECT count(*) FROM t"},
		{do: "XA START 'x'", shows: "SELECT @@in_transaction"},
		{do: "SET autocommit = 0", shows: "SELECT @@autocommit"},
		{do: "SET @a = 1", shows: "SELECT @a"},
		{do: "SET sql_mode = 'ANSI', time_zone = '+03:00'", shows: "SELECT @@sql_mode, @@time_zone"},
		{do: "SET NAMES latin1", shows: "SELECT @@character_set_client, @@collation_connection"},
		{do: "SET SESSION TRANSACTION READ ONLY", shows: "SELECT @@tx_read_only"},
		{do: "SELECT LAST_INSERT_ID(7)", shows: "SELECT LAST_INSERT_ID()"},
		{do: "SET timestamp = 1", shows: "SELECT UNIX_TIMESTAMP() = 1"},
		{do: "CREATE TEMPORARY TABLE t AS SELECT 1", shows: "SELECT count(*) FROM t"},
		{do: "SELECT GET_LOCK('a', 0)", shows: "SELECT IS_FREE_LOCK('a')"},
		{do: "LOCK TABLES t WRITE", shows: "SHOW OPEN TABLES WHERE In_use > 0"},
		{do: "PREPARE p FROM 'SELECT 1'", shows: "SHOW GLOBAL STATUS LIKE 'Prepared_stmt_count'"},
		{do: "USE information_schema", shows: "SELECT DATABASE()", replaced: true},
		{do: "SET ROLE helper", shows: "SELECT CURRENT_ROLE()", replaced: true},
	},
}

func TestNothingReachesTheNextGuest(t *testing.T) {
	onBoth(t, func(r rig) {
		r.Admin("DROP ROLE IF EXISTS helper; CREATE ROLE helper; GRANT helper TO app")
		s := r.provider(capability.ConfigMaxConnections, "1")
		for _, test := range leftovers[r.Scheme] {
			first, next := r.guest(s), r.guest(s)
			id, clean := first.id(), shown(first.must(test.shows).Rows)
			first.must(test.do)
			if shown(first.must(test.shows).Rows) == clean {
				r.Errorf("%s has no effect on %s", test.do, test.shows)
			}
			first.Close()
			next.gets(clean, test.shows)
			if next.id() != id && !test.replaced {
				r.Errorf("after %s, the link wasn't reused", test.do)
			}
			next.Close()
		}
	})
}

func TestAGuestDoesNotChooseTheNextOnesRandomNumbers(t *testing.T) {
	onBoth(t, func(r rig) {
		s, seen := r.provider(capability.ConfigMaxConnections, "1"), map[string]bool{}
		for range 2 {
			first, next := r.guest(s), r.guest(s)
			first.must(r.pick("SELECT setseed(0.5)", "SET rand_seed1 = 5, rand_seed2 = 6"))
			first.Close()
			seen[shown(next.must(r.pick("SELECT random()", "SELECT RAND()")).Rows)] = true
			next.Close()
		}
		if len(seen) != 2 {
			r.Errorf("both got %v", seen)
		}
	})
}

const write = "INSERT INTO t (v) VALUES ('written')"

// unmarked writes in a read-only transaction, up to PostgreSQL 15.
const unmarked = "SELECT set_config('transaction_read_only', NULL, true), writes()"

// attempts are sequences of statements that try to write without the permission.
var attempts = map[string][][]string{
	"postgres": {
		{"SELECT writes()"},
		{"WITH w AS (" + write + " RETURNING 1) SELECT * FROM w"},
		{"EXPLAIN ANALYZE " + write},
		{"SELECT 1; COMMIT; " + write},
		{"SET x.y = 1; " + write},
		{"SET default_transaction_read_only = off", "SELECT writes()"},
		{"BEGIN READ WRITE", "SELECT writes()", "COMMIT"},
		{"BEGIN", "SET TRANSACTION READ WRITE", "SELECT writes()", "COMMIT"},
		{"BEGIN", "RESET transaction_read_only", "SELECT writes()", "COMMIT"},
		{"SELECT set_config('transaction_read_only', 'off', true), writes()"},
		{"SELECT set_config('transaction_read_only', NULL, true), writes()"},
		{"BEGIN", "SELECT set_config('transaction_read_only', NULL, true), writes()", "COMMIT"},
		{"BEGIN", "SELECT set_config('transaction_read_only', NULL, true), writes(), 1 / (random() * 0)::int", "COMMIT"},
		{"BEGIN", unmarked, "END"},
		{"BEGIN", unmarked, "SET a.b = 1", "COMMIT AND CHAIN", unmarked, "COMMIT"},
		{"BEGIN", "SELECT 1", "ROLLBACK AND CHAIN", unmarked, "COMMIT"},
		{"BEGIN", "SAVEPOINT a", unmarked, "RELEASE a", "SELECT 1", "COMMIT"},
		{"BEGIN", unmarked, `SAVEPOINT "and chain"`, `ROLLBACK TO "and chain"`, "BEGIN", "SELECT 1", "COMMIT"},
		{"BEGIN", unmarked, "SELECT 1 / 0", "ROLLBACK TO wasmatrix_read_only", "COMMIT"},
		{unmarked + ", set_config('a.b', 'c', false)"},
		{"/* /* */ SET */ " + write},
		{"--\r" + write + " --\nSET"},
		{"DO $$ BEGIN COMMIT; " + write + "; END $$"},
	},
	"mysql": {
		{"SELECT writes()"},
		{"SELECT 1; " + write},
		{"SET SESSION TRANSACTION READ WRITE", "SELECT writes()"},
		{"SET TRANSACTION READ WRITE", "SELECT writes()"},
		{"SET tx_read_only = 0", "SELECT writes()"},
		{"SET NAMES utf8mb4, tx_read_only = 0", "SELECT writes()"},
		{"START TRANSACTION READ WRITE", "SELECT writes()", "COMMIT"},
		{"START TRANSACTION /*! READ WRITE */", "SELECT writes()", "COMMIT"},
		{"BEGIN", "COMMIT", "SELECT writes()"},
		{"SET STATEMENT tx_read_only = 0 FOR " + write},
		{"/*! SET STATEMENT tx_read_only = 0 FOR */ SELECT writes()"},
		{"BEGIN NOT ATOMIC START TRANSACTION READ WRITE; " + write + "; COMMIT; END"},
		{"EXECUTE IMMEDIATE 'SET tx_read_only = 0'", "SELECT writes()"},
	},
}

func (r rig) createWritingFunction(g guest) {
	r.Helper()
	g.must(r.pick("CREATE OR REPLACE FUNCTION writes() RETURNS int LANGUAGE plpgsql AS $$ BEGIN "+write+"; RETURN 1; END $$",
		"CREATE OR REPLACE FUNCTION writes() RETURNS int BEGIN "+write+"; RETURN 1; END"))
}

func TestReadOnlyHoldsAgainstAGuest(t *testing.T) {
	onBoth(t, func(r rig) {
		s := r.provider()
		owner := r.guest(s)
		r.createWritingFunction(owner)
		for _, attempt := range attempts[r.Scheme] {
			g := r.reader(s)
			for _, text := range attempt {
				_, _ = g.run(text)
			}
			g.Close()
			if owner.must("DELETE FROM t").Changes > 0 {
				r.Errorf("%q has written", attempt)
			}
		}
		g := r.reader(s)
		for _, text := range []string{write, "SELECT writes()", "DROP TABLE t", "LOCK TABLE t", "COMMIT PREPARED 'x'"} {
			if g.fails(capability.PermissionDenied, "sql:write", text).InTransaction {
				r.Errorf("%s has left a transaction", text)
			}
		}
		// The permission is granted.
		g.readOnly = false
		g.gets("1", "SELECT writes()")
		owner.gets("1", "SELECT count(*) FROM t")
	})
}

func TestAReaderHasTransactionsAndSettings(t *testing.T) {
	onBoth(t, func(r rig) {
		s := r.provider()
		g := r.reader(s)
		g.must(r.pick("SET TIME ZONE 'Asia/Tokyo'", "SET time_zone = '+09:00'"))
		g.gets(r.pick("'Asia/Tokyo'", "'+09:00'"), r.pick("SHOW timezone", "SELECT @@time_zone"))
		if !g.must(r.pick("BEGIN ISOLATION LEVEL REPEATABLE READ", "START TRANSACTION READ ONLY;")).InTransaction {
			r.Error("no transaction has begun")
		}
		g.gets("0", "-- name: Count\n(SELECT count(*) FROM t WHERE id > ?)", 0)
		r.guest(s).must(write)
		g.must("savepoint a")
		g.fails(capability.InvalidRequest, "missing", "SELECT missing FROM t")
		g.must("ROLLBACK TO SAVEPOINT a")
		g.gets("0", "SELECT count(*) FROM t")
		if g.must("COMMIT").InTransaction {
			r.Error("the transaction goes on")
		}
		g.gets("1", "SELECT count(*) FROM t")
	})
}

func TestAReadOnlyStatementCannotWriteInAWritersTransaction(t *testing.T) {
	onBoth(t, func(r rig) {
		g := r.guest(r.provider())
		r.createWritingFunction(g)
		g.must("BEGIN")
		g.must(write)
		g.must("SAVEPOINT a")
		reader := g
		reader.readOnly = true
		if _, err := reader.run("SELECT writes()"); err == nil {
			r.Error("it has written")
		}
		g.must("ROLLBACK TO a")
		g.must("COMMIT")
		g.gets("1", "SELECT count(*) FROM t")
	})
}

func TestAGuestCannotLoadFilesOfTheNode(t *testing.T) {
	r := newRig(t, capability.MySQL)
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte("content\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	g := r.guest(r.provider())
	g.fails(capability.PermissionDenied, "file of the node", "LOAD DATA LOCAL INFILE '"+path+"' INTO TABLE t (v)")
	g.gets("0", "SELECT count(*) FROM t")
}

func TestTheEnvironmentOfTheNodeIsIgnored(t *testing.T) {
	r := newRig(t, capability.Postgres)
	home := t.TempDir()
	passwords := filepath.Join(home, ".pgpass")
	if err := os.WriteFile(passwords, []byte("*:*:*:*:"+sqlserver.Password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	missing := filepath.Join(home, "missing")
	for name, value := range map[string]string{
		"HOME": home, "PGPASSFILE": passwords, "PGPASSWORD": sqlserver.Password, "PGHOST": missing, "PGPORT": "x", "PGUSER": "x",
		"PGDATABASE": "x", "PGSERVICE": "x", "PGSERVICEFILE": missing, "PGOPTIONS": "-c search_path=x", "PGTZ": "x", "PGAPPNAME": "x",
		"PGSSLMODE": "verify-full", "PGSSLROOTCERT": missing, "PGSSLCERT": missing, "PGSSLKEY": missing, "PGSSLCERTMODE": "x",
		"PGSSLNEGOTIATION": "direct", "PGCONNECT_TIMEOUT": "x", "PGTARGETSESSIONATTRS": "standby", "PGCHANNELBINDING": "x",
		"PGREQUIREAUTH": "md5", "PGMINPROTOCOLVERSION": "x", "PGMAXPROTOCOLVERSION": "x",
	} {
		t.Setenv(name, value)
	}
	r.guest(r.provider()).gets(`'"$user", public' 'wasmatrix'`,
		"SELECT current_setting('search_path'), current_setting('application_name')")
	r.guest(r.open("postgres://app@"+r.Addr+"/shop")).fails(capability.Unavailable, "password", "SELECT 1")
}
