package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// alone runs tests on one node, each with a database of its own.
func alone(t *testing.T, tests map[string]func(connect func() *guest)) {
	t.Helper()
	n := founded(t, 1).leader()
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			test(func() *guest { return n.connect(t, strings.ReplaceAll(name, " ", "-")) })
		})
	}
}

func TestGuestsHaveAllOfSQLite(t *testing.T) {
	t.Parallel()
	alone(t, map[string]func(func() *guest){
		"all types": func(connect func() *guest) {
			g := connect()
			g.do("CREATE TABLE t(v)")
			g.do("INSERT INTO t VALUES (?), (?), (?), (?), (?), (?), (?)", nil, -1<<63, 1.5, "a\x00ü", "", []byte{0, 1}, []byte{})
			g.want("SELECT v FROM t", "NULL -9223372036854775808 1.50 a\x00ü  x'0001' x''")
			g.want("SELECT substr(typeof(v), 1, 1) || rowid FROM t", "n1 i2 r3 t4 t5 b6 b7")
		},
		"returning and counters": func(connect func() *guest) {
			g, other := connect(), connect()
			g.do("CREATE TABLE t(id INTEGER PRIMARY KEY, at DATETIME)")
			r, err := g.try(g.t.Context(), "INSERT INTO t(at) VALUES (1), (2) RETURNING id")
			if err != nil || textOf(r) != "1 2" || r.Changes != 2 || r.LastInsertID != 2 {
				g.t.Errorf("insert: %+v, %v", r, err)
			}
			other.want("SELECT last_insert_rowid(), changes(), total_changes()", "0 0 0")
			other.do("INSERT INTO t(at) VALUES (3)")
			g.want("SELECT last_insert_rowid(), changes(), total_changes()", "2 2 2")
			r, err = g.try(g.t.Context(), "SELECT at FROM t WHERE 0")
			if err != nil || fmt.Sprint(r.Columns) != "[{at DATETIME}]" || r.Changes != 0 {
				g.t.Errorf("select: %+v, %v", r, err)
			}
		},
		"changes in a trigger after another guest": func(connect func() *guest) {
			g, other := connect(), connect()
			g.do(`CREATE TABLE t(v); CREATE TABLE filled(v); CREATE TABLE log(v);
				CREATE TRIGGER note AFTER INSERT ON t BEGIN INSERT INTO log VALUES (changes()); END; INSERT INTO filled VALUES (1), (2)`)
			other.do("INSERT INTO filled VALUES (1), (2), (3), (4), (5)")
			g.do("INSERT INTO t VALUES (1), (2), (3)")
			g.want("SELECT v FROM log", "2 2 2")
		},
		"foreign keys": func(connect func() *guest) {
			g := connect()
			g.do("CREATE TABLE a(id INTEGER PRIMARY KEY); CREATE TABLE b(a REFERENCES a ON DELETE CASCADE)")
			_, err := g.try(g.t.Context(), "INSERT INTO b VALUES (1)")
			if e := capability.FromError(err); e == nil || e.Code != "787" || e.Message != "FOREIGN KEY constraint failed" {
				g.t.Errorf("insert: %+v", e)
			}
			g.do("PRAGMA foreign_keys = OFF; INSERT INTO b VALUES (1)")
			connect().fails("INSERT INTO b VALUES (2)", capability.InvalidRequest, "FOREIGN KEY")
			g.do("INSERT INTO b VALUES (3)")
		},
		"search and JSON": func(connect func() *guest) {
			g := connect()
			g.do(`CREATE TABLE notes(doc); CREATE VIRTUAL TABLE words USING fts5(text, tokenize = porter);
				CREATE VIRTUAL TABLE boxes USING rtree(id, x0, x1); INSERT INTO boxes VALUES (7, 1, 2);
				CREATE TRIGGER indexed AFTER INSERT ON notes BEGIN INSERT INTO words VALUES (new.doc ->> 'text'); END`)
			g.do("INSERT INTO notes VALUES (?)", `{"text": "running dogs"}`)
			connect().want("SELECT highlight(words, 0, '[', ']') FROM words('run')", "[running] dogs")
			connect().want("SELECT id, sqrt(x1 * 2) FROM boxes WHERE x0 < 2", "7 2.00")
		},
		"transactions": func(connect func() *guest) {
			g, other := connect(), connect()
			g.do("CREATE TABLE t(v UNIQUE)")
			g.do("BEGIN; INSERT INTO t VALUES (1); SAVEPOINT s; INSERT INTO t VALUES (2); ROLLBACK TO s")
			r := g.fails("INSERT INTO t VALUES (3), (1)", capability.InvalidRequest, "UNIQUE constraint failed: t.v")
			if !r.InTransaction {
				g.t.Error("the error has ended the transaction")
			}
			other.want("SELECT count(*) FROM t", "0")
			g.do("COMMIT")
			g.do("BEGIN; DELETE FROM t; ROLLBACK")
			g.fails("INSERT OR FAIL INTO t VALUES (4), (1)", capability.InvalidRequest, "UNIQUE")
			g.do("BEGIN; DELETE FROM t")
			g.Close()
			other.want("INSERT INTO t VALUES (5); SELECT v FROM t", "1 4 5")
		},
		"arguments": func(connect func() *guest) {
			g := connect()
			g.want("SELECT ?2, ?1, ?2", "2 1 2", 1, 2)
			g.want("SELECT $2, $1, $2", "2 1 2", 1, 2)
			g.want("SELECT ?; SELECT :a, @b, :a -- done", "2 3 2", 1, 2, 3)
			g.want("\uFEFF ; /* nothing */", "")
			g.want("\uFEFFselect 1;\r\n", "1")
			g.fails("SELECT ?, :b", capability.InvalidRequest, "no argument for parameter 2 of 2 (:b)", 1)
			g.fails("SELECT ?", capability.InvalidRequest, "1 more arguments than parameters", 1, 2)
			s := statement("SELECT :b, ?, $a", 1, 2, 3)
			s.Names = []string{"a", "b", ""}
			if r, _, err := g.Run(g.t.Context(), newCall(), s, g.limits); err != nil || textOf(r) != "2 3 1" {
				g.t.Errorf("named arguments: %q, %v", textOf(r), err)
			}
		},
		"changed schema": func(connect func() *guest) {
			g, other := connect(), connect()
			g.do("CREATE TABLE t(a); INSERT INTO t VALUES (1); CREATE TEMP TABLE mine(v)")
			g.want("SELECT * FROM t", "1")
			other.do("ALTER TABLE t ADD b DEFAULT 2; PRAGMA user_version = 3")
			g.want("SELECT * FROM t", "1 2")
			g.want("PRAGMA user_version", "3")
			g.want("SELECT count(*) FROM mine", "0")
			g.Close()
			other.fails("SELECT * FROM mine", capability.InvalidRequest, "no such table: mine")
		},
		"large transactions": func(connect func() *guest) {
			g := connect()
			g.do("CREATE TABLE t(v); INSERT INTO t SELECT randomblob(1000) FROM generate_series(1, 6000); CREATE INDEX i ON t(v)")
			g.do("BEGIN; UPDATE t SET v = 1; ROLLBACK")
			g.want("SELECT count(DISTINCT v) FROM t", "6000")
			g.do("DELETE FROM t WHERE rowid > 3; VACUUM; ANALYZE; PRAGMA optimize")
			g.want("PRAGMA integrity_check", "ok")
			if size := g.db.file.State().Size; size > 100<<10 {
				g.t.Errorf("after VACUUM, the database has %d bytes", size)
			}
		},
	})
}

func TestGuestsStayInsideOfTheirDatabase(t *testing.T) {
	t.Parallel()
	alone(t, map[string]func(func() *guest){
		"files": func(connect func() *guest) {
			g := connect()
			file := "file:" + g.t.TempDir() + "/x?vfs=os"
			g.do("CREATE TABLE t(v)")
			for _, text := range []string{
				"ATTACH '" + file + "' AS x", "ATTACH '' AS x", "ATTACH 'a' || 'b' AS x", "VACUUM INTO '" + file + "'",
			} {
				g.fails(text, capability.InvalidRequest, "ATTACH and VACUUM INTO are not available")
			}
			g.fails("SELECT load_extension('x')", capability.InvalidRequest, "extensions can't be loaded")
			for _, pragma := range []string{"Schema_Version=9", "main.max_page_count(1)", "temp_store_directory=''"} {
				g.fails("PRAGMA "+pragma, capability.InvalidRequest, "can't be set")
			}
			g.want("PRAGMA main.locking_mode(exclusive)", "normal")
			g.want("PRAGMA journal_mode = OFF", "delete")
			g.fails("PRAGMA writable_schema = 1; UPDATE sqlite_schema SET sql = ''", capability.InvalidRequest, "may not be modified")
		},
		"read only": func(connect func() *guest) {
			connect().do("CREATE TABLE t(v); INSERT INTO t VALUES (1)")
			g := connect()
			g.readOnly = true
			for _, text := range []string{
				"DELETE FROM t", "WITH x AS (SELECT 1) DELETE FROM t", "SELECT 1; DROP TABLE t", "PRAGMA user_version = 1", "VACUUM",
				"BEGIN IMMEDIATE", "BEGIN; SELECT * FROM t; DELETE FROM t",
			} {
				g.fails(text, capability.PermissionDenied, "sql:write")
			}
			g.want("COMMIT; SELECT v FROM t", "1")
		},
		"quota": func(connect func() *guest) {
			g := connect()
			g.do("CREATE TABLE t(v); INSERT INTO t VALUES (zeroblob(200000))")
			g.limits.Quota = 100 << 10
			g.fails("INSERT INTO t VALUES (zeroblob(10000))", capability.Exhausted, "would exceed its quota of 100 KiB")
			g.fails("INSERT INTO t SELECT zeroblob(4000) FROM generate_series(1, 1e9)", capability.Exhausted, "--set quota=SIZE")
			g.fails("CREATE TEMP TABLE x AS SELECT zeroblob(4000) FROM generate_series(1, 1e9)", capability.Exhausted, "temporary tables")
			g.want("DELETE FROM t; INSERT INTO t VALUES (zeroblob(10000)); SELECT count(*) FROM t", "1")
			g.want("PRAGMA integrity_check", "ok")
		},
		"large results": func(connect func() *guest) {
			g := connect()
			g.do("CREATE TABLE t(v)")
			g.fails("SELECT zeroblob(1e6) FROM generate_series(1, 100)", capability.Exhausted, "read it in parts")
			g.fails("INSERT INTO t SELECT value FROM generate_series(1, 40) RETURNING zeroblob(1e6)", capability.Exhausted, "in parts")
			g.fails("SELECT zeroblob(1e8)", capability.Exhausted, "too large")
			g.want("SELECT count(*) FROM t", "0")
		},
		"memory": func(connect func() *guest) {
			g := connect()
			g.fails("SELECT max("+strings.Repeat("zeroblob(3e7) || random(), ", 20)+"1)", capability.Exhausted, "memory")
			for n := 0; ; n++ { // several connections share the limit
				_, err := connect().try(g.t.Context(), "BEGIN; SELECT length(zeroblob(3e7) || 'x')")
				if e := capability.FromError(err); e != nil && e.Status == capability.Exhausted {
					break
				}
				if err != nil || n > 12 {
					g.t.Fatalf("connection %d: %v", n, err)
				}
			}
			g.want("SELECT 1", "1")
		},
		"deep nesting": func(connect func() *guest) {
			g := connect()
			for _, text := range []string{
				"SELECT " + strings.Repeat("(", 1e5) + "1" + strings.Repeat(")", 1e5), "SELECT 1" + strings.Repeat("+1", 1e5),
				"SELECT json('" + strings.Repeat("[", 1e5) + "')", "SELECT 'a' REGEXP '" + strings.Repeat("(", 1e5) + "'",
				"CREATE TABLE t(v); CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO t VALUES (1); END;" +
					"PRAGMA recursive_triggers = 1; INSERT INTO t VALUES (1)",
			} {
				if _, err := g.try(g.t.Context(), text); err == nil {
					g.t.Errorf("%.40s succeeded", text)
				}
			}
			g.want("SELECT count(*) FROM t", "0")
		},
	})
}

func TestOnlyDeletesWorkOnAFullDisk(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g := n.connect(t, "db")
	g.do("CREATE TABLE t(v); INSERT INTO t VALUES (zeroblob(1e6))")
	n.full.Store(true)
	g.fails("INSERT INTO t VALUES (zeroblob(1e4))", capability.Exhausted, "the disk is full")
	g.want("DELETE FROM t; SELECT count(*) FROM t", "0")
}

func TestSlowStatementBlocksNobodyAndEndsWithItsGuest(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g := n.connect(t, "db")
	g.do("CREATE TABLE t(v); INSERT INTO t VALUES (0)")
	for _, text := range []string{
		"SELECT count(*) FROM t, generate_series(1, 1e15)",
		// One step of this takes days.
		"SELECT instr(printf('%.*c', 2e7 + v, 'a'), printf('%.*c', 1e7, 'a') || 'b') FROM t",
	} {
		slow := n.connect(t, "db")
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			_, err := slow.try(ctx, text)
			ended <- err
		}()
		waitFor(t, "it to run", func() bool { return len(g.db.pool.busy) == 1 })
		for began := time.Now(); time.Since(began) < 2*slowAfter; {
			g.do("UPDATE t SET v = v + 1; SELECT * FROM t")
		}
		stop()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("%s ended with %v", text, err)
		}
		slow.want("SELECT count(*) FROM t", "1")
	}
	all, err := n.List(t.Context())
	if err != nil || len(all) != 1 || !strings.Contains(fmt.Sprint(all[0].Slow), "SELECT instr(") {
		t.Errorf("the databases are %+v, %v", all, err)
	}
}

func TestReaderKeepsItsViewAndCannotWriteOverLaterChanges(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	reader, writer := n.connect(t, "db"), n.connect(t, "db")
	writer.do("CREATE TABLE t(v); INSERT INTO t SELECT printf('%1000d', 1) FROM generate_series(1, 3000)")
	reader.want("BEGIN; SELECT v + 0 FROM t LIMIT 1", "1")
	writer.do("UPDATE t SET v = printf('%1000d', 2); DELETE FROM t WHERE rowid > 10; VACUUM")
	reader.want("SELECT sum(v) FROM t", "3000")
	reader.fails("DELETE FROM t", capability.Conflict, "BEGIN IMMEDIATE")
	for mode, want := range map[string]string{"wal": "517", "delete": "5"} {
		_, err := reader.try(t.Context(), "PRAGMA journal_mode = "+mode+"; DELETE FROM t")
		if got := capability.FromError(err).Code; got != want {
			t.Errorf("in the mode %s, the code is %s", mode, got)
		}
	}
	reader.want("ROLLBACK; BEGIN; SELECT count(*) FROM t; DELETE FROM t; COMMIT; SELECT count(*) FROM t", "0")
}

func TestIdleTransactionMakesWayForAnother(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	idle, other := n.connect(t, "db"), n.connect(t, "db")
	idle.do("CREATE TABLE t(v); BEGIN; INSERT INTO t VALUES (1)")
	other.limits.Patience = 50 * time.Millisecond
	other.do("INSERT INTO t VALUES (2)")
	if r := idle.fails("COMMIT", capability.Conflict, "was idle"); r.InTransaction {
		t.Error("it is still in the transaction")
	}
	idle.want("SELECT v FROM t", "2")
}

func TestGuestsTakeTurnsWithOneOfSQLitesConnections(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g := n.connect(t, "db")
	g.do("CREATE TABLE t(v)")
	first := g.db.pool.idle[0].Conn
	n.connect(t, "db").do("PRAGMA foreign_keys = ON; BEGIN; INSERT INTO t VALUES (1); COMMIT")
	if idle := g.db.pool.idle; len(idle) != 1 || idle[0].Conn != first {
		t.Errorf("the pool has %v, want %p", idle, first)
	}
}

func TestDatabaseThatIsOnlyReadLeavesNothing(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g := n.connect(t, "db")
	g.want("SELECT count(*) FROM sqlite_schema", "0")
	g.Close()
	if len(n.databases) > 0 || len(n.Current().State.stored) > 0 {
		t.Errorf("left %v and %v", n.databases, n.Current().State.stored)
	}
}

func TestReaderCannotWriteOverTheCommitForWhichItHasWaited(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	reader, writer := n.connect(t, "db"), n.connect(t, "db")
	writer.do("CREATE TABLE t(v); BEGIN; INSERT INTO t VALUES (1)")
	reader.do("BEGIN; SELECT * FROM t")
	var waiting sync.WaitGroup
	waiting.Go(func() { reader.fails("INSERT INTO t VALUES (2); COMMIT", capability.Conflict, "it has changed since") })
	waitFor(t, "the reader to want the turn", func() bool { return writer.db.waiting.Load() > 0 })
	writer.do("COMMIT")
	waiting.Wait()
	writer.want("SELECT v FROM t", "1")
}

func TestStatementForALostTemporaryTableSparesTheRealOne(t *testing.T) {
	t.Parallel()
	g := founded(t, 1).leader().connect(t, "db")
	g.do("PRAGMA foreign_keys = OFF; CREATE TABLE t AS SELECT 7; CREATE TEMP TABLE t(v); BEGIN IMMEDIATE")
	g.evict(0)
	g.do("ROLLBACK")
	g.fails("DELETE FROM t", capability.Unavailable, "temporary tables")
	g.want("SELECT * FROM t", "7")
	g.want("PRAGMA foreign_keys", "0")
}
