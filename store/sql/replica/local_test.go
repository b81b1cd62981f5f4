package replica

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
)

const family = `CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT);
	CREATE TABLE posts(user REFERENCES users(id) ON DELETE CASCADE);
	CREATE TABLE likes(user REFERENCES users(id) ON DELETE SET NULL);
	INSERT INTO users VALUES (1, 'a'), (2, 'b'); INSERT INTO posts VALUES (1), (2); INSERT INTO likes VALUES (2)`

// hasFamily checks that all rows of [family] are there, and that foreign keys are enforced.
func (g *guest) hasFamily() {
	g.t.Helper()
	g.want("SELECT id FROM users UNION ALL SELECT user FROM posts UNION ALL SELECT user FROM likes", "1 2 1 2 2")
	g.fails("INSERT INTO posts VALUES (9)", capability.InvalidRequest, "FOREIGN KEY constraint failed")
}

func TestRebuiltTableKeepsTheRowsThatReferToIt(t *testing.T) {
	t.Parallel()
	rebuild := []string{
		"CREATE TABLE `users__temp` (`id` integer,`name` text NOT NULL,PRIMARY KEY (`id`))",
		"INSERT INTO `users__temp`(`id`,`name`) SELECT `id`,`name` FROM `users`",
		"DROP TABLE `users`", "ALTER TABLE `users__temp` RENAME TO `users`",
	}
	script, steps := strings.Join(rebuild, ";\n"), strings.Join(rebuild, "|")
	tests := map[string]func(func() *guest){}
	for name, calls := range map[string]string{
		"GORM alters a column":     "PRAGMA foreign_keys|PRAGMA foreign_keys = OFF|BEGIN|" + steps + "|COMMIT|PRAGMA foreign_keys = ON",
		"GORM adds a constraint":   "BEGIN IMMEDIATE|" + steps + "|COMMIT",
		"GORM in a transaction":    "BEGIN|PRAGMA foreign_keys = OFF|SAVEPOINT sp1|" + steps + "|PRAGMA foreign_keys = ON|COMMIT",
		"goose":                    "BEGIN|PRAGMA foreign_keys=off;|" + steps + "|PRAGMA foreign_keys=on;|COMMIT",
		"goose leaves them off":    "BEGIN|PRAGMA foreign_keys=off;|" + steps + "|COMMIT",
		"golang-migrate":           "BEGIN|PRAGMA foreign_keys=OFF;\n" + script + ";\nPRAGMA foreign_keys=ON;\n|COMMIT",
		"golang-migrate no pragma": "BEGIN|" + script + "|COMMIT",
		"deferred keys":            "BEGIN|PRAGMA defer_foreign_keys = ON|" + steps + "|COMMIT",
		"savepoint":                "SAVEPOINT s|" + steps + "|RELEASE s",
	} {
		tests[name] = func(connect func() *guest) {
			g := connect()
			g.do(family)
			for text := range strings.SplitSeq(calls, "|") {
				g.do(text)
			}
			g.want(`SELECT "notnull" FROM pragma_table_info('users')`, "0 1")
			g.hasFamily()
			connect().hasFamily()
			g.want("DELETE FROM users WHERE id = 1; SELECT user FROM posts", "2")
		}
	}
	alone(t, tests)
}

func TestDropThatWouldLeaveOrphansFails(t *testing.T) {
	t.Parallel()
	tests := map[string]func(func() *guest){}
	for name, c := range map[string]struct{ text, message string }{
		"alone":          {"DROP TABLE users", "DROP TABLE users would leave 3 rows of posts, likes without their parent"},
		"in transaction": {"BEGIN; DROP TABLE IF EXISTS main.USERS; END", "would leave 3 rows"},
		"in savepoint":   {"SAVEPOINT a; SAVEPOINT b; DROP TABLE users; RELEASE b; RELEASE a", "would leave 3 rows"},
		"renamed first":  {"BEGIN; ALTER TABLE users RENAME TO old; DROP TABLE old; COMMIT", "DROP TABLE old would"},
		"rows are lost": {
			"BEGIN; DROP TABLE users; CREATE TABLE users(id INTEGER PRIMARY KEY); INSERT INTO users VALUES (2); COMMIT", "1 rows of posts",
		},
		"key is lost": {"BEGIN; DROP TABLE users; CREATE TABLE users(id); COMMIT", "give its new version the same keys"},
	} {
		tests[name] = func(connect func() *guest) {
			g := connect()
			g.do(family)
			g.fails(c.text, capability.InvalidRequest, c.message)
			g.fails("COMMIT", capability.InvalidRequest, "no transaction is active")
			g.hasFamily()
		}
	}
	alone(t, tests)
}

func TestDropWithoutOrphansWorks(t *testing.T) {
	t.Parallel()
	tests := map[string]func(func() *guest){}
	for name, text := range map[string]string{
		"children first":  "DROP TABLE posts; DROP TABLE likes; DROP TABLE users",
		"parent first":    "BEGIN; DROP TABLE users; DROP TABLE posts; DROP TABLE likes; COMMIT",
		"no rows":         "DELETE FROM users; DROP TABLE users",
		"keys are off":    "PRAGMA foreign_keys = OFF; DROP TABLE users",
		"earlier orphans": "PRAGMA foreign_keys = OFF; DELETE FROM users; PRAGMA foreign_keys = ON; DROP TABLE users",
		"undone":          "BEGIN; SAVEPOINT s; DROP TABLE users; ROLLBACK TO s; COMMIT; ALTER TABLE users RENAME TO people",
	} {
		tests[name] = func(connect func() *guest) {
			g := connect()
			g.do(family)
			g.do(text)
			connect().fails("SELECT * FROM users", capability.InvalidRequest, "no such table")
		}
	}
	alone(t, tests)
}

func TestSettingsStayWithTheirGuest(t *testing.T) {
	t.Parallel()
	tests := map[string]func(func() *guest){}
	for name, c := range map[string]struct{ set, query, own, usual string }{
		"empty value":    {"PRAGMA foreign_keys=''", "PRAGMA foreign_keys", "0", "1"},
		"parentheses":    {`/* c */ pragma "main".[Foreign_Keys]("")`, "PRAGMA foreign_keys", "0", "1"},
		"explained":      {"EXPLAIN PRAGMA foreign_keys = 0", "PRAGMA foreign_keys", "0", "1"},
		"as a table":     {"PRAGMA recursive_triggers = yes", "SELECT * FROM pragma_recursive_triggers", "1", "0"},
		"like":           {"PRAGMA case_sensitive_like = 1", "SELECT 'a' LIKE 'A'", "0", "1"},
		"cache":          {"PRAGMA cache_size = -64000", "PRAGMA cache_size", "-64000", "-2000"},
		"secure delete":  {"PRAGMA secure_delete = FAST", "PRAGMA secure_delete", "2", "0"},
		"in transaction": {"BEGIN; PRAGMA query_only = 1; ROLLBACK", "PRAGMA query_only", "1", "0"},
		"deferred keys":  {"BEGIN; PRAGMA defer_foreign_keys = 1; COMMIT", "PRAGMA defer_foreign_keys", "0", "0"},
		"journal":        {"PRAGMA journal_mode = WAL", "PRAGMA journal_mode", "wal", "delete"},
		"temporary":      {"CREATE TEMP VIEW v AS SELECT 1", "SELECT count(*) FROM temp.sqlite_schema", "1", "0"},
		"trigger": {
			"CREATE TRIGGER temp.g DELETE ON t BEGIN SELECT 1; END", "SELECT count(*) FROM temp.sqlite_schema", "1", "0",
		},
	} {
		tests[name] = func(connect func() *guest) {
			g, other := connect(), connect()
			g.do("CREATE TABLE t(v)")
			g.do(c.set)
			for range 2 {
				other.want(c.query, c.usual)
				g.want(c.query, c.own)
			}
		}
	}
	alone(t, tests)
}

func TestStateCarriesSettingsToAnotherConnection(t *testing.T) {
	t.Parallel()
	n, state := founded(t, 1).leader(), &capability.SQLState{}
	var r capability.Result
	for _, text := range []string{
		"PRAGMA foreign_keys = 0; CREATE TABLE t(v); INSERT INTO t VALUES (1), (2)",
		"SELECT *, changes(), last_insert_rowid() FROM pragma_foreign_keys",
	} {
		g := n.connect(t, "db")
		result, hasState, err := g.Run(t.Context(), newCall(), capability.Statement{Text: text, State: state}, g.limits)
		if r = result; err != nil || hasState {
			t.Fatalf("%s: %v; state on the voter: %t", text, err, hasState)
		}
		g.Close()
	}
	if got := textOf(r); got != "0 2 2" {
		t.Errorf("the second connection has %q", got)
	}
}

func TestTuningPragmasAnswerWithWhatHolds(t *testing.T) {
	t.Parallel()
	g := founded(t, 1).leader().connect(t, "db")
	for _, c := range [][2]string{
		{"journal_mode = WAL", "wal"}, {"journal_mode = OFF", "wal"}, {"wal_checkpoint(TRUNCATE)", "0 0 0"},
		{"main.journal_mode = 'Delete'", "delete"}, {"journal_mode = ''", "delete"}, {"synchronous = OFF", ""}, {"synchronous", "2"},
		{"busy_timeout = 1", "120000"}, {"locking_mode = EXCLUSIVE", "normal"}, {"page_size = 512", ""}, {"page_size", "4096"},
		{"mmap_size = 1000000", ""}, {"writable_schema = ON", ""}, {"writable_schema", "0"}, {"hard_heap_limit = 1", "0"},
	} {
		g.want("PRAGMA "+c[0], c[1])
	}
	g.want("CREATE TABLE t(v); BEGIN; INSERT INTO t VALUES (1); ROLLBACK; SELECT count(*) FROM t", "0")
}

func TestPragmasSeeTheSchemaOnEveryPooledConnection(t *testing.T) {
	t.Parallel()
	tests := map[string]func(func() *guest){}
	for name, c := range map[string]struct{ before, query, want string }{
		"index_list":       {"", "PRAGMA index_list(t)", "0 i 0 c 0"},
		"index_info":       {"", "PRAGMA index_info(i)", "0 0 v"},
		"foreign_key_list": {"", "PRAGMA foreign_key_list(t)", "0 0 old v NULL NO ACTION NO ACTION NONE"},
		"table_list":       {"", "PRAGMA table_list(t)", "main t table 1 0 0"},
		"as a table":       {"", "SELECT name FROM pragma_index_list('t')", "i"},
		"in a transaction": {"", "BEGIN; PRAGMA index_list(t)", "0 i 0 c 0"},
		"own connection":   {"CREATE TEMP TABLE mine(v)", "PRAGMA index_list(t)", "0 i 0 c 0"},
	} {
		tests[name] = func(connect func() *guest) {
			g, other := connect(), connect()
			g.do("CREATE TABLE old(v);" + c.before)
			other.do("BEGIN; SELECT * FROM old")
			g.do(c.query)
			if strings.HasPrefix(c.query, "BEGIN") {
				g.do("COMMIT")
			}
			other.do("CREATE TABLE t(v REFERENCES old); CREATE INDEX i ON t(v); COMMIT")
			other.do("BEGIN") // takes the connection that knows the table
			g.want(c.query, c.want)
		}
	}
	alone(t, tests)
}

func TestDataVersionChangesOnlyWithCommitsOfOthers(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g, other := n.connect(t, "db"), n.connect(t, "db")
	first := g.do("PRAGMA data_version")
	g.want("CREATE TABLE t(v); INSERT INTO t VALUES (1); VACUUM; PRAGMA data_version", first)
	other.do("BEGIN; INSERT INTO t VALUES (2); ROLLBACK; DELETE FROM t WHERE 0")
	g.want("BEGIN; PRAGMA data_version", first)
	other.do("INSERT INTO t VALUES (2)")
	g.want("PRAGMA data_version", first)
	if g.do("COMMIT; PRAGMA data_version") == first {
		t.Error("the commit of another connection has not changed data_version")
	}
}

func TestSearchWorksInViewsAndTriggers(t *testing.T) {
	t.Parallel()
	founded(t, 1).leader().connect(t, "db").want(`CREATE VIRTUAL TABLE words USING fts5(text); CREATE TABLE asked(word, hits);
		CREATE VIEW dogs AS SELECT highlight(words, 0, '[', ']') FROM words WHERE words MATCH 'dog';
		CREATE TRIGGER g AFTER INSERT ON asked
		BEGIN UPDATE asked SET hits = (SELECT count(*) FROM words WHERE words MATCH new.word); END;
		INSERT INTO words VALUES ('a dog'), ('a cat'); INSERT INTO asked(word) VALUES ('a'); SELECT * FROM dogs, asked`, "a [dog] a 2")
}

func TestDumpWithAutoincrementKeepsItsSequence(t *testing.T) {
	t.Parallel()
	g := founded(t, 1).leader().connect(t, "db")
	g.do(`PRAGMA foreign_keys=OFF; BEGIN TRANSACTION; CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO t VALUES(1);
		PRAGMA writable_schema=ON; CREATE TABLE IF NOT EXISTS sqlite_sequence(name,seq); DELETE FROM sqlite_sequence;
		INSERT INTO sqlite_sequence VALUES('t',7); PRAGMA writable_schema=OFF; COMMIT;`)
	g.want("INSERT INTO t DEFAULT VALUES RETURNING id", "8")
	g.fails("PRAGMA writable_schema=ON; DELETE FROM sqlite_schema", capability.InvalidRequest, "may not be modified")
}

// loadForeign loads a file that another program has written, and connects to it.
func loadForeign(t *testing.T, script string) *guest {
	t.Helper()
	path := filepath.Join(t.TempDir(), "foreign.db")
	db, err := sqlite3.Open(path)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(err)
	for _, flag := range []sqlite3.DBConfig{sqlite3.DBCONFIG_DQS_DDL, sqlite3.DBCONFIG_DQS_DML} {
		_, err := db.Config(flag, true)
		check(err)
	}
	check(db.CreateCollation("mine", bytes.Compare))
	check(db.CreateFunction("mine", 1, sqlite3.DETERMINISTIC|sqlite3.INNOCUOUS, func(ctx sqlite3.Context, args ...sqlite3.Value) {
		ctx.ResultValue(args[0])
	}))
	check(db.Exec(script))
	check(db.Close())
	file, err := os.Open(path)
	check(err)
	defer func() { check(file.Close()) }()
	n := founded(t, 1).leader()
	g := n.connect(t, "db")
	check(n.Load(t.Context(), "sql", "db", file, g.limits.Quota))
	return g
}

func TestLoadedSchemaMayHaveStringsInDoubleQuotes(t *testing.T) {
	t.Parallel()
	g := loadForeign(t, `CREATE TABLE t(s CHECK (s <> "bad")); CREATE INDEX i ON t(s) WHERE s = "new"; CREATE TABLE u(a);
		CREATE VIEW v AS SELECT * FROM t WHERE s = "new"`)
	g.do("INSERT INTO t VALUES ('new'); VACUUM; ALTER TABLE u RENAME TO w; ALTER TABLE t ADD b")
	g.fails("INSERT INTO t(s) VALUES ('bad')", capability.InvalidRequest, "CHECK constraint failed")
	g.fails(`SELECT "text"`, capability.InvalidRequest, "no such column")
}

func TestUnknownCollationsAndFunctionsAreNoDamage(t *testing.T) {
	t.Parallel()
	g := loadForeign(t, `CREATE TABLE a(v COLLATE mine UNIQUE); CREATE TABLE b(v CHECK (mine(v))); CREATE INDEX i ON b(mine(v));
		CREATE TABLE c(v PRIMARY KEY COLLATE mine) WITHOUT ROWID; CREATE TABLE d(v, w AS (mine(v)));
		INSERT INTO a VALUES ('x'); INSERT INTO b VALUES (1); INSERT INTO c VALUES ('x'), ('y'); INSERT INTO d VALUES (1)`)
	g.want("SELECT * FROM b", "1")
	g.fails("INSERT INTO a VALUES ('y')", capability.InvalidRequest, "no such collation sequence: mine")
	g.fails("INSERT INTO b VALUES (2)", capability.InvalidRequest, "mine")
}

// numbered joins a format for the numbers from 1 to n.
func numbered(n int, format, separator string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = strings.NewReplacer("#", strconv.Itoa(i+1), "@", strconv.Itoa(i)).Replace(format)
	}
	return strings.Join(all, separator)
}

func TestStatementsWorkUpToTheLimitsOfSQLite(t *testing.T) {
	t.Parallel()
	tests := map[string]func(func() *guest){}
	for name, c := range map[string]struct {
		option, message string
		text            func(n int) string
	}{
		"sum": {"EXPR_DEPTH", "Expression tree is too large", func(n int) string {
			return "SELECT " + numbered(n, "#", "+")
		}},
		"or": {"EXPR_DEPTH", "Expression tree is too large", func(n int) string {
			return "SELECT * FROM t WHERE " + numbered(n-1, "v=#", " OR ")
		}},
		"unary": {"EXPR_DEPTH", "Expression tree is too large", func(n int) string {
			return "SELECT " + strings.Repeat("~", n-1) + "v" + " FROM t"
		}},
		"compound": {"COMPOUND_SELECT", "too many terms in compound", func(n int) string {
			return numbered(n, "SELECT #", " UNION ")
		}},
		"ordered": {"COMPOUND_SELECT", "too many terms in compound", func(n int) string {
			return numbered(n, "SELECT #", " UNION ALL ") + " ORDER BY 1"
		}},
		"columns": {"COLUMN", "too many columns", func(n int) string {
			return "CREATE TABLE w" + strconv.Itoa(n) + "(" + numbered(n, "c#", ",") + ")"
		}},
		"results": {"COLUMN", "too many columns", func(n int) string {
			return "SELECT " + numbered(n, "#", ",")
		}},
		"args": {"FUNCTION_ARG", "too many arguments", func(n int) string {
			return "SELECT max(" + numbered(n, "#", ",") + ")"
		}},
		"vars": {"VARIABLE_NUMBER", "too many SQL variables", func(n int) string {
			return "SELECT 1 IN (" + numbered(n, "?", ",") + ")"
		}},
		"like": {"LIKE_PATTERN_LENGTH", "pattern too complex", func(n int) string {
			return fmt.Sprintf("SELECT '%s' LIKE '%s'", strings.Repeat("a", n), strings.Repeat("%a", n)[:n])
		}},
		"triggers": {"TRIGGER_DEPTH", "triggers nested too deep", func(n int) string {
			return fmt.Sprintf(`PRAGMA recursive_triggers = 1; CREATE TRIGGER IF NOT EXISTS g AFTER INSERT ON t WHEN new.v > 1
				BEGIN INSERT INTO t VALUES (new.v - 1); END; INSERT INTO t VALUES (%d)`, n)
		}},
	} {
		tests[name] = func(connect func() *guest) {
			g := connect()
			limit, err := strconv.Atoi(g.do(`CREATE TABLE t(v UNIQUE ON CONFLICT REPLACE);
				SELECT substr(compile_options, length(?1) + 1) FROM pragma_compile_options WHERE compile_options GLOB ?1 || '*'`,
				"MAX_"+c.option+"="))
			if err != nil {
				g.t.Fatal(err)
			}
			within := c.text(limit)
			if _, err := g.try(g.t.Context(), within, make([]any, strings.Count(within, "?"))...); err != nil {
				g.t.Errorf("at the limit of %d: %.200v", limit, err)
			}
			g.fails(c.text(limit+1), capability.InvalidRequest, c.message)
		}
	}
	alone(t, tests)
}

func TestLongAndDeepStatementsWorkOrNameTheirLimit(t *testing.T) {
	t.Parallel()
	g := founded(t, 1).leader().connect(t, "db")
	g.do("CREATE TABLE t(v); INSERT INTO t VALUES " + numbered(50000, "(#)", ","))
	g.want("SELECT count(*) FROM t WHERE v IN ("+numbered(50000, "#", ",")+")", "50000")
	g.want("SELECT count(*) FROM (VALUES "+numbered(20000, "(abs(#))", ",")+")", "20000")
	g.want("SELECT "+strings.Repeat("abs(", 400)+"1"+strings.Repeat(")", 400), "1")
	g.want("SELECT * FROM "+strings.Repeat("(SELECT * FROM ", 200)+"(SELECT 1)"+strings.Repeat(")", 200), "1")
	g.want("SELECT json_valid(?), length(jsonb(?1)) > 0", "1 1", strings.Repeat("[", 1000)+strings.Repeat("]", 1000))
	g.fails("SELECT "+strings.Repeat("(", 100000)+"1"+strings.Repeat(")", 100000), capability.InvalidRequest, "Recursion limit")
	g.fails("WITH c0 AS (SELECT 1), "+numbered(10000, "c# AS (SELECT * FROM c@)", ",")+" SELECT * FROM c10000",
		capability.InvalidRequest, "nested too deep")
	g.want("SELECT count(*) FROM t", "50000")
}
