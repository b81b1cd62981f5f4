//go:build !wasip1

package wasmatrixtest

import (
	"database/sql"
	"fmt"
	"go/build"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

// These are tests of package wasmsql, whose own tests may import only the standard library. Package
// runtime tests the mix with a real guest of release bf415049.

var noon = time.Date(2025, 3, 1, 12, 0, 0, 0, time.UTC)

// oldNoon is noon as the SDK of that release writes it.
const oldNoon = "'2025-03-01T12:00:00.000000000Z'"

// manyRows makes the table t (at DATETIME, note TEXT) too large to be searched quickly.
const manyRows = "INSERT INTO t (note) SELECT hex(zeroblob(500)) FROM generate_series(1, 400);"

// seeded returns a new database of the guest, after the test has run statements in it.
func seeded(t *testing.T, env *Env, name, statements string) *sql.DB {
	t.Helper()
	must(env.DB("sql/" + name).Exec(statements))
	return open(t, "sql/"+name)
}

func wantRecord(t *testing.T, db *sql.DB, want string) {
	t.Helper()
	if want == "" {
		wantValue(t, db, "0", "SELECT count(*) FROM sqlite_schema WHERE name = 'wasmatrix_times'")
		return
	}
	wantValue(t, db, want, "SELECT format FROM wasmatrix_times")
}

func TestTimesCompareWithTheRowsOfTheirDatabase(t *testing.T) {
	env := Start(t, onlySQL)
	for name, c := range map[string]struct{ value, format string }{
		"sqlite": {"datetime('2025-03-01 12:00')", "sqlite"},
		"mattn":  {"'2025-03-01 12:00:00+00:00'", "offset"},
		"old":    {oldNoon, "rfc3339"},
	} {
		db := seeded(t, env, name, "CREATE TABLE t (at DATETIME); INSERT INTO t VALUES ("+c.value+")")
		const compare = "SELECT (at > ?1) || (at >= ?1) || (at = ?1) || (at < ?1) FROM t WHERE rowid = 1"
		wantValue(t, db, "1100", compare, noon.Add(-time.Hour))
		wantValue(t, db, "1100", compare, noon.Add(-time.Nanosecond))
		wantValue(t, db, "0110", compare, noon.In(time.FixedZone("", -5*3600)))
		wantValue(t, db, "0001", compare, sql.NullTime{Time: noon.Add(time.Nanosecond), Valid: true})
		wantRecord(t, db, "")
		for _, later := range []time.Duration{time.Second, 500 * time.Millisecond, 50 * time.Millisecond, 550 * time.Millisecond} {
			must(db.Exec("INSERT INTO t VALUES (?)", noon.Add(later)))
		}
		wantValue(t, db, "1,4,3,5,2", "SELECT group_concat(rowid ORDER BY at) FROM t")
		wantValue(t, db, "2025-03-01 12:00:00.05 +0000 UTC", "SELECT at FROM t WHERE rowid = 4")
		wantRecord(t, db, c.format)
	}
}

// A user's note once chose the format, and a cleanup then deleted live sessions.
func TestTextOfUsersChoosesNoFormat(t *testing.T) {
	env := Start(t, onlySQL)
	for name, evening := range map[string]string{"sqlite": "2025-03-01 18:00:00", "mattn": "2025-03-01 18:00:00+00:00"} {
		db := seeded(t, env, name, "CREATE TABLE t (at DATETIME, note); INSERT INTO t VALUES ('"+evening+"', '2025-05-05T10:00:00Z')")
		wantValue(t, db, "0", "SELECT count(*) FROM t WHERE at < ?", noon)
	}
}

func TestOldTimesAreFoundAnywhere(t *testing.T) {
	env := Start(t, onlySQL)
	var wide []string
	for n := range 1500 {
		wide = append(wide, "c"+strconv.Itoa(n))
	}
	for name, statements := range map[string]string{
		"sparse": "CREATE TABLE t (at DATETIME, note TEXT);" + manyRows + "UPDATE t SET at = " + oldNoon + " WHERE rowid = 200",
		"names":  `CREATE TABLE "a ""b' c" ("order" TEXT PRIMARY KEY) WITHOUT ROWID; INSERT INTO "a ""b' c" VALUES (` + oldNoon + ")",
		"wide":   "CREATE TABLE t (" + strings.Join(wide, ",") + "); INSERT INTO t (c1499) VALUES (" + oldNoon + ")",
		"js":     "CREATE TABLE t (at TEXT) STRICT; INSERT INTO t VALUES ('2025-03-01T12:00:00.000Z')",
	} {
		db := seeded(t, env, name, statements+"; CREATE VIRTUAL TABLE words USING fts5 (word); CREATE VIEW v AS SELECT * FROM gone")
		wantValue(t, db, "1", "SELECT ? = "+oldNoon, noon)
	}
}

func TestFormatIsRecordedWithoutATrace(t *testing.T) {
	env := Start(t, onlySQL)
	db := seeded(t, env, "a", "CREATE TABLE t (at DATETIME, note TEXT)")
	tx := must(db.Begin())
	must(tx.Exec("INSERT INTO t (rowid) VALUES (6), (7)"))
	wantValue(t, tx, "2 7", "SELECT changes() || ' ' || last_insert_rowid() WHERE ? > ''", noon)
	must(0, tx.Rollback())
	wantRecord(t, db, "")
	must(db.Exec("INSERT INTO t (at) VALUES (?)", noon))
	wantRecord(t, db, "sqlite")

	// The driver's own reads must not begin a snapshot that the first write conflicts with.
	db = seeded(t, env, "b", "CREATE TABLE t (at DATETIME)")
	db.SetMaxOpenConns(1)
	must(db.Exec("BEGIN"))
	wantValue(t, db, "2025-03-01 12:00:00", "SELECT ?", noon)
	must(env.DB("sql/b").Exec("INSERT INTO t VALUES (NULL)"))
	must(db.Exec("INSERT INTO t VALUES (?); COMMIT", noon))
	wantRecord(t, db, "sqlite")
}

func TestReadersRecordTheFormatOfLargeDatabasesIfTheyMay(t *testing.T) {
	env := Start(t, Config{Grants: []string{"sql=sql:read,sql:database:*"}})
	db := seeded(t, env, "a", "CREATE TABLE t (at DATETIME, note TEXT); INSERT INTO t (at) VALUES ("+oldNoon+");"+manyRows)
	const query = "SELECT count(*) FROM t WHERE at = ?"
	tx := must(db.Begin())
	wantError(t, failure(tx.Exec("DELETE FROM t WHERE at = ?", noon)), wasmatrix.ErrPermissionDenied, "")
	wantValue(t, tx, "1", query, noon)
	must(0, tx.Commit())
	wantValue(t, db, "1", query, noon)
	wantRecord(t, db, "")

	writer, recorded := env.DB("sql/a"), false
	for deadline := time.Now().Add(patience); !recorded && time.Now().Before(deadline); { // a reader doesn't wait for a slow disk
		wantValue(t, writer, "1", query, noon)
		recorded = writer.QueryRow("SELECT * FROM wasmatrix_times").Scan(new(string)) == nil
	}
	wantRecord(t, db, "rfc3339")
}

func TestDataSourceNameChoosesTheFormat(t *testing.T) {
	Start(t, onlySQL)
	must(db.Exec("CREATE TABLE t (at DATETIME); INSERT INTO t VALUES (" + oldNoon + ")"))
	for name, want := range map[string]string{
		"sql?times=sqlite": "2025-03-01 12:00:00", "sql/test?Times=Offset": "2025-03-01 12:00:00+00:00",
		"sql/empty?times=rfc3339": strings.Trim(oldNoon, "'"),
	} {
		wantValue(t, open(t, name), want, "SELECT ?", noon)
	}
	for _, name := range []string{"sql?times=unix", "sql?sqlite", "sql?_journal=WAL"} {
		wantError(t, open(t, name).Ping(), wasmatrix.ErrInvalidRequest, "times=sqlite, times=offset or times=rfc3339")
	}
	must(db.Exec("CREATE VIEW wasmatrix_times AS SELECT 'future' AS format"))
	wantError(t, failure(db.Exec("SELECT ?", noon)), wasmatrix.ErrInvalidRequest, "names no format")
}

func TestOnlyColumnsOfTimesCanCauseTheErrorOfAMix(t *testing.T) {
	env := Start(t, onlySQL)
	const schema = "CREATE VIEW wasmatrix_times AS SELECT 'sqlite' AS format; CREATE TABLE t (at timestamp(3), comment TEXT);"
	wantValue(t, seeded(t, env, "comment", schema+"INSERT INTO t (comment) VALUES ("+oldNoon+")"), "1", "SELECT ? > ''", noon)
	db := seeded(t, env, "mixed", schema+"INSERT INTO t (at) VALUES ("+oldNoon+")")
	wantError(t, failure(db.Exec("SELECT ?", noon)), wasmatrix.ErrInvalidRequest, `table "t" has times with a T`)
	wantValue(t, db, "1", "SELECT count(*) FROM t")
}

// formats has the same time as SQLite and the usual drivers write it.
var formats = map[string]string{
	"'2025-03-01 12:00:00'":                                  "12:00:00",
	"'2025-03-01 12:00:00.250'":                              "12:00:00.25",
	"'2025-03-01 13:30:00.999999999+01:30'":                  "12:00:00.999999999",
	"'2025-03-01 12:00:00Z'":                                 "12:00:00",
	"'2025-03-01T12:00:00.000000600Z'":                       "12:00:00.0000006",
	"'2025-02-28T23:00:10-13:00'":                            "12:00:10",
	"'2025-03-01T12:00:00'":                                  "12:00:00",
	"'2025-03-01 12:00:00 +0000 UTC'":                        "12:00:00",
	"'2025-03-01 09:00:00.5 -0300 -03'":                      "12:00:00.5",
	"'2025-03-01 13:00:00.123456789 +0100 CET m=+0.0012345'": "12:00:00.123456789",
}

func TestTimesOfOtherDriversAreRead(t *testing.T) {
	Start(t, onlySQL)
	must(db.Exec("CREATE TABLE t (at DATETIME)"))
	all := map[string]string{
		"'2025-03-01'": "00:00:00", "'2025-03-01 12:00'": "12:00:00", "'2025-03-01T13:00+01:00'": "12:00:00",
		"1740830400": "12:00:00", "1740830400.25": "12:00:00.25", "1740830400123": "12:00:00.123",
		"1740830400123456": "12:00:00.123456", "1740830400123456789": "12:00:00.123456789",
		"julianday('2025-03-01 12:00')": "12:00:00", "julianday('2025-03-01 03:04:05.678')": "03:04:05.678",
	}
	maps.Copy(all, formats)
	for value, want := range all {
		var got time.Time
		err := db.QueryRow("INSERT INTO t VALUES (" + value + "); SELECT at FROM t ORDER BY rowid DESC").Scan(&got)
		if text := got.UTC().Format("2006-01-02 15:04:05.999999999"); err != nil || text != "2025-03-01 "+want {
			t.Errorf("%s: got %s and error %v, want %s", value, text, err, want)
		}
	}
	for value, want := range map[string]string{
		"0": "1970-01-01 00:00:00 +0000 UTC", "-62135596800": time.Time{}.String(),
		"9e999": "+Inf", "'in a day or two'": "in a day or two",
	} {
		wantValue(t, db, want, "UPDATE t SET at = "+value+"; SELECT at FROM t")
	}

	// Programs that convert such numbers themselves keep working.
	var (
		number   int64
		optional sql.NullInt64
		at       sql.NullTime
	)
	numbers := "at, t.at"
	if !slices.Contains(build.Default.ReleaseTags, "go1.27") { // earlier drivers don't see what they scan into
		numbers = "at + 0, t.at + 0"
	}
	err := db.QueryRow("UPDATE t SET at = 1740830400; SELECT "+numbers+", at FROM t").Scan(&number, &optional, &at)
	if err != nil || number != noon.Unix() || optional.Int64 != number || !at.Time.Equal(noon) {
		t.Errorf("got %v, %v, %v and error %v", number, optional, at, err)
	}
}

func TestConvertTimesChangesOnlyTimes(t *testing.T) {
	Start(t, onlySQL)
	must(db.Exec(`CREATE TABLE t (at DATETIME, note TEXT, want TEXT);
		CREATE TABLE days (day TEXT PRIMARY KEY, until DATETIME, CHECK (day <= until)) WITHOUT ROWID;
		CREATE TABLE shifts (day REFERENCES days ON UPDATE SET NULL, year AS (substr(day, 1, 4)));
		CREATE TRIGGER "touch it" AFTER UPDATE ON t BEGIN INSERT INTO shifts VALUES (NULL); END;
		INSERT INTO t (at) VALUES (1740830400), ('2025-03-01'), ('2025-13-01T12:00:00.000000000Z'), (NULL);
		INSERT INTO days VALUES (?1, ?1);
		INSERT INTO shifts VALUES (?1)`, strings.Trim(oldNoon, "'"), strings.Trim(oldNoon, "'")))
	for value, want := range formats {
		must(db.Exec("INSERT INTO t VALUES (" + value + ", '2025-03-01T12:00:00Z', '2025-03-01 " + want + "')"))
	}
	must(db.Exec("DELETE FROM t WHERE at = ?", noon.Add(time.Hour)))
	wantRecord(t, db, "rfc3339")

	for _, want := range []int{len(formats) - 1 + 2, 0} {
		if rows, err := wasmsql.ConvertTimes(t.Context(), db); err != nil || rows != int64(want) {
			t.Fatalf("converted %d rows with error %v, want %d", rows, err, want)
		}
	}
	wantRecord(t, db, "sqlite")
	wantValue(t, db, fmt.Sprint(len(formats)), "SELECT count(*) FROM t WHERE at = want AND note = '2025-03-01T12:00:00Z'")
	wantValue(t, db, "1740830400,2025-03-01,2025-13-01T12:00:00.000000000Z", "SELECT group_concat(at) FROM t WHERE want IS NULL")
	must(db.Exec("DELETE FROM t WHERE want IS NULL"))
	wantValue(t, db, "1", "SELECT count(*) FROM shifts JOIN days USING (day) WHERE until = ?", noon)
	wantValue(t, db, "2", "UPDATE t SET note = '' WHERE rowid = 5; SELECT count(*) FROM shifts") // the trigger fires only now
	wantError(t, failure(db.Exec("INSERT INTO shifts VALUES ('never')")), wasmatrix.ErrInvalidRequest, "FOREIGN KEY")
}

func TestFailedConversionChangesNothing(t *testing.T) {
	Start(t, onlySQL)
	must(db.Exec(`CREATE TABLE a (at); CREATE TABLE t (at DATETIME UNIQUE ON CONFLICT REPLACE);
		CREATE TRIGGER kept AFTER DELETE ON a BEGIN SELECT 1; END;
		INSERT INTO a VALUES (` + oldNoon + "); INSERT INTO t VALUES ('2025-03-01 12:00:00'), (" + oldNoon + ")"))
	wantError(t, failure(wasmsql.ConvertTimes(t.Context(), db)), wasmatrix.ErrInvalidRequest, `convert times: table "t": `)
	wantValue(t, db, "2", "SELECT count(*) FROM t, a, sqlite_schema WHERE a.at = ? AND name = 'kept'", noon)
}
