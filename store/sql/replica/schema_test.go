package replica

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

const (
	asDriver = "PRAGMA wasmatrix_as_sqlite3;"
	relax    = "UPDATE sqlite_master SET sql = 'CREATE TABLE goods(kind)' WHERE name = 'goods'"
)

func TestEditOfTheSchemaReachesAllConnectionsAndVoters(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	for name, edit := range map[string][]string{
		"alone":          {relax},
		"in-transaction": {"BEGIN", relax, "COMMIT"},
		"by-a-trigger":   {"CREATE TABLE a(n); CREATE TRIGGER b INSERT ON a BEGIN " + relax + "; END", "INSERT INTO a VALUES (1)"},
		"older-version":  {"BEGIN", relax, "PRAGMA schema_version = 1", "COMMIT"},
		"after-a-check":  {"PRAGMA integrity_check", relax},
	} {
		editor, other := c.leader().connect(t, name), c.leader().connect(t, name)
		editor.do(asDriver + "CREATE TABLE goods(kind NOT NULL); PRAGMA writable_schema = ON")
		other.do("CREATE TEMP TABLE mine(v)") // it keeps its connection, with the old schema
		other.fails("INSERT INTO goods VALUES (NULL)", capability.InvalidRequest, "NOT NULL")
		for _, text := range edit {
			editor.do(text)
		}
		other.do("INSERT INTO goods VALUES (NULL)")
		editor.want("PRAGMA writable_schema = RESET; INSERT INTO goods VALUES (NULL); PRAGMA integrity_check", "ok")
		editor.fails(relax, capability.InvalidRequest, "may not be modified")
		c.converged(name)
	}
}

func editOfTheSchemaReachesTheLeader(t *testing.T, s loanScene) {
	t.Helper()
	s.process.do(asDriver + "CREATE TABLE goods(kind NOT NULL); PRAGMA writable_schema = ON")
	s.other.do("CREATE TEMP TABLE mine(v)") // it keeps its connection, with the old schema
	s.other.fails("INSERT INTO goods VALUES (NULL)", capability.InvalidRequest, "NOT NULL")
	editor := s.follower.borrow(t, s.name)
	editor.do(asDriver + "PRAGMA writable_schema = ON;" + relax)
	s.other.want("INSERT INTO goods VALUES (NULL); PRAGMA integrity_check", "ok")
}

func TestOnlyDriversEditTheSchema(t *testing.T) {
	t.Parallel()
	alone(t, map[string]func(func() *guest){
		"the next guest of a connection": func(connect func() *guest) {
			connect().do(asDriver + "CREATE TABLE goods(kind NOT NULL); PRAGMA writable_schema = ON;" + relax)
			g := connect()
			g.fails("PRAGMA writable_schema = ON;"+relax, capability.InvalidRequest, "may not be modified")
			g.fails("PRAGMA schema_version = 9", capability.InvalidRequest, "can't be set")
		},
		"defensive mode": func(connect func() *guest) {
			g := connect()
			g.do(asDriver + "CREATE TABLE goods(kind NOT NULL); PRAGMA writable_schema = ON; BEGIN; PRAGMA wasmatrix_as_defensive")
			g.fails(relax, capability.InvalidRequest, "may not be modified")
			g.do("PRAGMA wasmatrix_as_unsafe;" + relax)
		},
		"a preset in a transaction": func(connect func() *guest) {
			g := connect()
			g.fails("BEGIN;"+asDriver, capability.InvalidRequest, "must precede the transaction")
			g.want("COMMIT; PRAGMA foreign_keys", "1")
		},
		"each repetition": func(connect func() *guest) {
			g := connect()
			g.do(asDriver + "CREATE TABLE goods(kind); PRAGMA writable_schema = ON; CREATE TABLE a(n); BEGIN")
			g.do("INSERT INTO a VALUES (1)")
			g.want("PRAGMA schema_version", "2")
			g.do("CREATE TRIGGER b AFTER INSERT ON a BEGIN " + relax + "; END")
			g.do("INSERT INTO a VALUES (1)")
			g.want("PRAGMA schema_version", "4")
			g.want("PRAGMA schema_version = 20; PRAGMA schema_version", "20")
		},
		"an edit that rolls back": func(connect func() *guest) {
			g := connect()
			g.do(asDriver + "CREATE TABLE goods(kind); PRAGMA writable_schema = ON; CREATE TABLE a(n)")
			g.do("CREATE TRIGGER b AFTER INSERT ON a BEGIN " + relax + "; SELECT raise(ROLLBACK, 'refused'); END")
			g.fails("BEGIN; INSERT INTO a VALUES (1)", capability.InvalidRequest, "refused")
			g.want("PRAGMA schema_version", "3")
		},
		"a dump with a virtual table": func(connect func() *guest) {
			connect().do(asDriver + `BEGIN; PRAGMA writable_schema = ON;
				INSERT INTO sqlite_schema VALUES ('table', 'r', 'r', 0, 'CREATE VIRTUAL TABLE r USING rtree(id, a, b)');
				CREATE TABLE r_rowid(rowid INTEGER PRIMARY KEY, nodeno); CREATE TABLE r_node(nodeno INTEGER PRIMARY KEY, data);
				CREATE TABLE r_parent(nodeno INTEGER PRIMARY KEY, parentnode); INSERT INTO r_node VALUES (1, zeroblob(820));
				PRAGMA writable_schema = OFF; COMMIT`)
			connect().want("INSERT INTO r VALUES (7, 1, 2); SELECT id FROM r WHERE a < 5", "7")
		},
	})
}

func TestNoGuestGetsAConnectionWithAWrongSchema(t *testing.T) {
	t.Parallel()
	alone(t, map[string]func(func() *guest){
		"after a rollback": func(connect func() *guest) {
			editor, other := connect(), connect()
			other.do("CREATE TABLE u(v); CREATE TEMP TABLE mine(v)")
			editor.do(asDriver + "BEGIN; CREATE TABLE ghost(v); PRAGMA writable_schema = RESET; SELECT * FROM u; ROLLBACK")
			other.do("CREATE TABLE kept AS SELECT 42") // it has the version and the page of the other table
			connect().fails("DELETE FROM ghost", capability.InvalidRequest, "no such table")
		},
		"without a malformed entry": func(connect func() *guest) {
			editor := connect()
			editor.do(asDriver + `CREATE TABLE u(v); CREATE UNIQUE INDEX i ON u(v); INSERT INTO u VALUES (1); PRAGMA writable_schema = ON;
				UPDATE sqlite_master SET sql = 'CREATE UNIQUE INDEX i ON u(' WHERE name = 'i'; SELECT * FROM u`)
			connect().fails("INSERT INTO u VALUES (1)", capability.Internal, "malformed database schema")
			editor.do("SELECT * FROM u; PRAGMA writable_schema = OFF")
			editor.fails("INSERT INTO u VALUES (1)", capability.Internal, "malformed database schema")
		},
	})
}

func TestMalformedSchemaHarmsOnlyItsDatabase(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	g := c.leader().connect(t, "broken")
	g.do(asDriver + `CREATE TABLE goods(kind); INSERT INTO goods VALUES (7); PRAGMA writable_schema = ON;
		UPDATE sqlite_master SET sql = 'CREATE NOTHING'; PRAGMA writable_schema = RESET`)
	g.fails("SELECT * FROM goods", capability.Internal, "wasmatrix sql --restore")
	c.converged("broken")
	c.leader().connect(t, "neighbor").want("CREATE TABLE t AS SELECT 1; SELECT * FROM t", "1")
	c.converged("neighbor")

	c.leader().connect(t, "broken").do(asDriver + "PRAGMA writable_schema = ON;" + relax)
	g.want("SELECT * FROM goods", "7")
}

func TestLikeReadsBlobsOnlyForTheDriversThatDo(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	driver, other := n.connect(t, "db"), n.connect(t, "db")
	driver.do(asDriver + "CREATE TABLE t(v); INSERT INTO t VALUES (CAST('abc' AS BLOB)), ('abd'), (NULL), (1)")
	const matches = "SELECT sum(v LIKE '%B%'), sum(v GLOB '*b*'), sum('abc' LIKE v), sum(v NOT LIKE 'a_c' ESCAPE '!') FROM t"
	driver.want(matches, "2 2 1 2")
	other.want(matches, "1 1 0 3")
	driver.want("PRAGMA case_sensitive_like = ON;"+matches, "0 2 1 2")
	driver.want("SELECT typeof(v) FROM t WHERE v LIKE 'abc'", "blob")
}

func TestStoredResultsOfLikeAreTheSameForAllGuests(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	driver, other := n.connect(t, "db"), n.connect(t, "db")
	other.do(`CREATE TABLE t(id, v CHECK (v NOT LIKE 'x%'), alike AS (v LIKE 'a%') STORED);
		CREATE INDEX i ON t(id) WHERE v LIKE 'a%';
		INSERT INTO t VALUES (1, CAST('abc' AS BLOB)), (2, CAST('xyz' AS BLOB))`)
	driver.want(asDriver+"INSERT INTO t VALUES (3, CAST('abc' AS BLOB)); SELECT sum(alike), sum(v LIKE '%b%') FROM t", "0 2")
	driver.want("DELETE FROM t WHERE id = 1; UPDATE t SET id = 4 WHERE v LIKE '%b%'; PRAGMA integrity_check", "ok")
	other.want("PRAGMA integrity_check", "ok")
}
