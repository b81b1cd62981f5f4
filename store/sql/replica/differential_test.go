package replica

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/ext/fts5"

	"github.com/wasmatrix/wasmatrix/capability"
)

var (
	sessions     = flag.Int("sessions", 25, "how many random sessions are compared with a local SQLite file")
	firstSession = flag.Int("first-session", 0, "seed of the first of them")
)

// The statements of random sessions. Braces hold choices, T is a table, and N a number.
var (
	sessionSchema = `CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, v); CREATE VIRTUAL TABLE words USING fts5(v);` +
		`CREATE TABLE b(id INTEGER PRIMARY KEY, v REFERENCES a ON DELETE CASCADE); INSERT INTO a(v) VALUES (1), (2), (3)`
	sessionReads = []string{
		"SELECT * FROM T", "SELECT * FROM {w|a|b}", "SELECT count(*), 'a' LIKE 'A' FROM T WHERE v > N", "SELECT rowid FROM words('N')",
		"SELECT changes(), total_changes(), last_insert_rowid()", "SELECT name, sql FROM {main|temp}.sqlite_schema ORDER BY 1",
		"PRAGMA {table_info|index_list|foreign_key_list|foreign_key_check|table_list}(T)", "PRAGMA index_info({i|j})",
		"SELECT name FROM pragma_{table_info|index_list}('T')", "PRAGMA {user_version|schema_version|data_version}",
		"PRAGMA {foreign_keys|recursive_triggers|query_only|defer_foreign_keys|cache_size|legacy_alter_table|journal_mode}",
		"PRAGMA {foreign_keys|recursive_triggers|case_sensitive_like|reverse_unordered_selects}={ON|0|''|1}",
		"PRAGMA {defer_foreign_keys|ignore_check_constraints|legacy_alter_table|foreign_keys}({yes|off})",
		"PRAGMA query_only={0|0|0|1}",
		"PRAGMA cache_size=-N00", "PRAGMA {journal_mode=WAL|synchronous=NORMAL|busy_timeout=0}",
		"BEGIN", "{COMMIT|END|ROLLBACK}", "COMMIT", "{SAVEPOINT|RELEASE|ROLLBACK TO} {s|r}", "{SAVEPOINT|RELEASE} s",
	}
	sessionWrites = []string{
		"BEGIN IMMEDIATE", "INSERT INTO T(v) VALUES (N)", "INSERT INTO {a|b|words}(v) VALUES (N), (N)",
		"INSERT OR {IGNORE|REPLACE|FAIL|ROLLBACK|ABORT} INTO T(id, v) VALUES (N, N), (N, N)",
		"INSERT INTO T(id, v) VALUES (N, N) ON CONFLICT DO UPDATE SET v = changes() RETURNING *",
		"WITH x AS (SELECT v FROM T ORDER BY id LIMIT 2) INSERT INTO T(v) SELECT v FROM x",
		"UPDATE {OR FAIL|} T SET {id|v} = N WHERE id >= N",
		"DELETE FROM T WHERE id {=|>} N", "DELETE FROM {T|words}", "PRAGMA user_version=N",
	}
	sessionChanges = []string{
		"CREATE TABLE {IF NOT EXISTS|} {a|b|c}(id INTEGER PRIMARY KEY, v {UNIQUE|CHECK (v < 5)|REFERENCES a ON DELETE SET NULL|})",
		"CREATE TABLE {b|c}(id INTEGER PRIMARY KEY, v REFERENCES {a|b|c} {ON UPDATE CASCADE|DEFERRABLE INITIALLY DEFERRED})",
		"CREATE {TEMP TABLE |TABLE temp.}{m|a}(id INTEGER PRIMARY KEY, v)", "CREATE TABLE c AS SELECT * FROM T",
		"CREATE {UNIQUE|} INDEX {i|j} ON T(v)", "CREATE {TEMP|} VIEW w AS SELECT * FROM T",
		"CREATE {TEMP|} TRIGGER g AFTER {INSERT|DELETE} ON T BEGIN " +
			"INSERT INTO T(v) SELECT changes() WHERE changes() > N; END",
		"DROP {INDEX i|INDEX IF EXISTS j|VIEW w|TRIGGER g}", "DROP TABLE {IF EXISTS|} T",
		"ALTER TABLE T {ADD x DEFAULT N|DROP x|RENAME TO c|RENAME TO a}", "{VACUUM|ANALYZE|REINDEX}",
	}
	sessionChoice = regexp.MustCompile(`\{[^}]*\}`)
	sessionBlank  = regexp.MustCompile(`\bT\b|\bN\b|\bN00`)
)

func TestRandomSessionsGiveTheSameAsALocalFile(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	for seed := *firstSession; seed < *firstSession+*sessions; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			s := &session{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0))}
			path := filepath.Join(t.TempDir(), "local.db")
			for range 4 {
				s.twins = append(s.twins, newTwin(t, n.connect(t, fmt.Sprint("db", seed)), path))
			}
			for text := range strings.SplitSeq(sessionSchema, ";") {
				s.compare(s.twins[0], text)
			}
			for range 150 {
				s.step(s.twins[s.random.IntN(3)])
			}
			s.compareContents()
		})
	}
}

// twin has a connection to a replicated database, and one to a local file.
type twin struct {
	ours  *guest
	local *sqlite3.Conn

	versions  [2]string // the last answers to PRAGMA data_version
	suspended bool      // the transaction has turned foreign keys off
}

func newTwin(t *testing.T, ours *guest, path string) *twin {
	t.Helper()
	local, err := sqlite3.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = local.Close() })
	err = errors.Join(fts5.Register(local), local.BusyTimeout(0),
		local.Exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF; PRAGMA foreign_keys=ON; PRAGMA trusted_schema=ON"))
	if err != nil {
		t.Fatal(err)
	}
	ours.do("PRAGMA journal_mode=WAL")
	return &twin{ours: ours, local: local}
}

// seen is what a program sees of a statement.
type seen struct {
	columns, rows, failure string
	inTransaction          bool
}

func (w *twin) askOurs(text string) seen {
	r, err := w.ours.try(w.ours.t.Context(), text)
	a := seen{inTransaction: r.InTransaction, rows: textOf(r)}
	for _, c := range r.Columns {
		a.columns += c.Name + " " + c.Type + ","
	}
	if e := capability.FromError(err); e != nil && e.Status == capability.Conflict {
		a.failure = "conflict"
	} else if e != nil {
		a.failure = e.Code + " " + e.Message
	}
	return a
}

func (w *twin) askLocal(text string) (a seen) {
	stmt, _, err := w.local.Prepare(text)
	if err == nil {
		var values []string
		for stmt.Step() {
			for n := range stmt.ColumnCount() {
				if stmt.ColumnType(n) == sqlite3.NULL {
					values = append(values, "NULL")
				} else {
					values = append(values, stmt.ColumnText(n))
				}
			}
		}
		for n := range stmt.ColumnCount() {
			a.columns += stmt.ColumnName(n) + " " + stmt.ColumnDeclType(n) + ","
		}
		a.rows, err = strings.Join(values, " "), cmp.Or(stmt.Err(), stmt.Close())
	}
	var code sqlite3.ExtendedErrorCode
	if errors.Is(err, sqlite3.BUSY) {
		a = seen{failure: "conflict"}
	} else if errors.As(err, &code) {
		message := strings.TrimPrefix(strings.TrimPrefix(err.Error(), code.Error()+": "), "sqlite3: ")
		a = seen{failure: fmt.Sprint(int(code), " ", message)}
	}
	a.inTransaction = !w.local.GetAutocommit()
	return a
}

// session sends statements to twins, one at a time.
type session struct {
	t      *testing.T
	random *rand.Rand
	twins  []*twin
	log    []string
}

func (s *session) pick(all ...string) string { return all[s.random.IntN(len(all))] }

// step sends a random statement that needn't wait for another connection.
func (s *session) step(w *twin) {
	others := func(have func(*twin) bool) bool {
		return slices.ContainsFunc(s.twins, func(o *twin) bool { return o != w && have(o) })
	}
	kinds := [][]string{sessionReads}
	if !others(func(o *twin) bool { return o.ours.txn.hasTurn || o.local.TxnState("main") == sqlite3.TXN_WRITE }) {
		kinds = append(kinds, sessionWrites, sessionWrites)
		// What SQLite answers with an outdated schema depends on which statements are prepared already.
		if !others(func(o *twin) bool { return !o.local.GetAutocommit() && o.local.TxnState("main") == sqlite3.TXN_NONE }) {
			kinds = append(kinds, sessionChanges)
		}
	}
	text := sessionChoice.ReplaceAllStringFunc(s.pick(kinds[s.random.IntN(len(kinds))]...), func(choice string) string {
		return s.pick(strings.Split(strings.Trim(choice, "{}"), "|")...)
	})
	s.compare(w, sessionBlank.ReplaceAllStringFunc(text, func(blank string) string {
		if blank == "T" {
			return s.pick("a", "a", "b", "b", "c", "m")
		}
		return strconv.Itoa(1+s.random.IntN(6)) + blank[1:]
	}))
}

// compare sends a statement to both sides. Its cases are all intended differences.
func (s *session) compare(w *twin, text string) {
	s.log = append(s.log, fmt.Sprint(slices.Index(s.twins, w), ": ", text))
	inTransaction := !w.local.GetAutocommit()
	if !inTransaction { // a local connection may answer from an outdated schema, and ours never does
		w.askLocal("SELECT 1 FROM main.sqlite_schema")
	}
	ours := w.askOurs(text)
	var local seen
	switch {
	case strings.HasPrefix(text, "PRAGMA synchronous="), strings.HasPrefix(text, "PRAGMA busy_timeout="),
		text == "PRAGMA journal_mode=WAL":
		local = ours // tuning has no effect, and never fails
		local.failure, local.inTransaction = "", inTransaction
	case text == "PRAGMA data_version": // only its changes have a meaning
		local = w.askLocal(text)
		last := w.versions
		w.versions = [2]string{ours.rows, local.rows}
		ours.rows, local.rows = fmt.Sprint(ours.rows == last[0]), fmt.Sprint(local.rows == last[1])
	case inTransaction && strings.HasPrefix(text, "PRAGMA foreign_keys") && text != "PRAGMA foreign_keys":
		local = w.askLocal(text) // ours turns them off until the transaction ends, and SQLite ignores that
		if w.suspended || w.enforces() {
			w.suspended = !slices.Contains([]string{"=ON", "=1", "(yes)"}, strings.TrimPrefix(text, "PRAGMA foreign_keys"))
			w.enforce(!w.suspended)
		}
	case strings.HasPrefix(text, "DROP TABLE") && w.enforces() && w.isParent(text[len(text)-1:]): // ours doesn't cascade
		local = w.dropLocal(text, ours)
	case inTransaction && refusesOrphans(ours):
		local = w.undoLocal(text, ours)
	default:
		local = w.askLocal(text)
		// A statement that is prepared already meets the conflict before it notices the new schema.
		if ours.failure == "conflict" && strings.HasPrefix(local.failure, "1 ") && w.local.TxnState("main") == sqlite3.TXN_READ {
			local.failure = w.askLocal("PRAGMA user_version=0").failure
		}
	}
	if w.suspended && !local.inTransaction {
		w.suspended = false
		w.enforce(true)
	}
	if ours != local {
		s.t.Fatalf("%s\nours:  %+v\nlocal: %+v", strings.Join(s.log, "\n"), ours, local)
	}
}

func (w *twin) enforces() bool { return w.askLocal("PRAGMA foreign_keys").rows == "1" }

func (w *twin) isParent(name string) bool {
	return w.askLocal("SELECT 1 FROM temp.sqlite_schema WHERE name = '"+name+"'").rows == "" &&
		w.askLocal(`SELECT 1 FROM main.sqlite_schema, pragma_foreign_key_list(name, 'main') WHERE "table" = '`+name+"'").rows != ""
}

func (w *twin) enforce(on bool) {
	if _, err := w.local.Config(sqlite3.DBCONFIG_ENABLE_FKEY, on); err != nil {
		w.ours.t.Fatal(err)
	}
}

func refusesOrphans(a seen) bool {
	return strings.Contains(a.failure, "and the transaction was rolled back")
}

// dropLocal drops a table without touching those that refer to it.
func (w *twin) dropLocal(text string, ours seen) seen {
	if stmt, _, err := w.local.Prepare(text); cmp.Or(err, stmt.Close()) != nil {
		return w.askLocal(text)
	}
	w.enforce(false)
	defer w.enforce(true)
	if !refusesOrphans(ours) {
		return w.askLocal(text)
	}
	w.askLocal("BEGIN")
	w.askLocal(text)
	return w.undoLocal("COMMIT", ours)
}

// undoLocal rolls back what ours has refused to commit, and agrees if that has orphans.
func (w *twin) undoLocal(commit string, ours seen) seen {
	orphans := w.askLocal("SELECT * FROM pragma_foreign_key_check(NULL, 'main')")
	w.local.CommitHook(func() bool { return false })
	w.askLocal(commit)
	w.local.CommitHook(nil)
	if w.askLocal("ROLLBACK"); orphans.rows == "" && orphans.failure == "" {
		return seen{}
	}
	return ours
}

// compareContents ends all transactions, and reads all tables on a connection that was not used.
func (s *session) compareContents() {
	for _, w := range s.twins {
		s.compare(w, "COMMIT")
		s.compare(w, "ROLLBACK")
	}
	w := s.twins[len(s.twins)-1]
	s.compare(w, "SELECT type, name, sql FROM sqlite_schema ORDER BY 2")
	s.compare(w, "PRAGMA integrity_check")
	tables := w.askLocal("SELECT name FROM sqlite_schema WHERE name IN ('a', 'b', 'c', 'words', 'sqlite_sequence')")
	for name := range strings.FieldsSeq(tables.rows) {
		s.compare(w, "SELECT * FROM "+name)
	}
}
