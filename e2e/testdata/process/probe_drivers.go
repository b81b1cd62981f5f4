package main

import (
	"database/sql"
	"fmt"
	"os"
)

// withTable gives a probe a new database with the table t.
func withTable(options string, run func(*sql.DB) string) func() string {
	return func() string {
		db := must(sql.Open("sqlite3", newDir()+"driver.db"+options))
		defer db.Close()
		must(db.Exec("CREATE TABLE t (id integer PRIMARY KEY, a VarChar(9)); INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)"))
		return say(run(db), firstValue(db, "SELECT group_concat(id || '=' || quote(a)) FROM t"))
	}
}

func firstValue(db *sql.DB, text string, args ...any) (v any) {
	if err := db.QueryRow(text, args...).Scan(&v); err != nil {
		return err
	}
	return v
}

func affected(r sql.Result, err error) string {
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint([]int64{must(r.RowsAffected()), must(r.LastInsertId())})
}

func init() {
	same("driver-parameters", withTable("", func(db *sql.DB) string {
		return say(affected(db.Exec("UPDATE t SET a = $2 WHERE id = $1", 2, 1)),
			firstValue(db, "SELECT $1 || $3 || ?1 || ?", "a", "b", "c"), firstValue(db, "SELECT ?2 || '12:00?'", 1, 2, 3),
			firstValue(db, "SELECT :a || ? || quote(@b)", sql.Named("a", 1), 2, sql.Named("c", 3)),
			firstValue(db, "SELECT ?, ?", 1), firstValue(db, "SELECT nope, ?"))
	}))
	same("driver-several-statements", withTable("", func(db *sql.DB) string {
		return say(affected(db.Exec("UPDATE t SET a = $1; UPDATE t SET a = $1 WHERE id = 2 -- the last", "x", "y", "surplus")),
			affected(db.Exec("INSERT INTO t (a) VALUES (?); INSERT INTO t (a) VALUES (?)", "only the first")),
			affected(db.Exec("CREATE TRIGGER x AFTER DELETE ON t BEGIN SELECT 1; END; DELETE FROM t WHERE id = ?", 3)),
			affected(db.Exec("CREATE TABLE u (a)")), firstValue(db, "SELECT ?; SELECT ?", 1, 2), firstValue(db, "-- nothing"))
	}))
	same("driver-prepare", withTable("", func(db *sql.DB) string {
		tx := must(db.Begin())
		must(tx.Exec("ALTER TABLE t ADD b"))
		insert := must(db.Prepare("INSERT INTO t (a) VALUES (?); DELETE FROM t")) // it must not wait for the writer
		return say(errOf(tx.Prepare("SELECT b FROM t")), tx.Rollback(), errOf(db.Prepare("SELECT b FROM t")),
			errOf(db.Prepare("SELEC")), errOf(db.Prepare("CREATE TABLE t (a)")), errOf(db.Prepare("DROP TABLE t")),
			affected(insert.Exec(1, 2)), affected(insert.Exec("new")))
	}))
	same("driver-columns", withTable("", func(db *sql.DB) (all string) {
		rows := must(db.Query("SELECT *, 1 FROM t"))
		defer rows.Close()
		for _, c := range must(rows.ColumnTypes()) {
			all += say(c.DatabaseTypeName(), c.ScanType(), say(c.Nullable()), ";")
		}
		return all
	}))
	same("driver-parameter-as-column", withTable("", func(db *sql.DB) string {
		rows := must(db.Query("SELECT $2, $1 || a, :b FROM t", 1, 2, sql.Named("b", 3)))
		defer rows.Close()
		return say(rows.Columns())
	}))
	same("driver-options", withTable("?_foreign_keys=0&_fk=1&_cache_size=77&mode=ro&_pragma=query_only(1)", func(db *sql.DB) string {
		return say(firstValue(db, "PRAGMA foreign_keys"), firstValue(db, "PRAGMA cache_size"),
			must(sql.Open("sqlite3", ":memory:?_fk=maybe")).Ping() != nil)
	}))
	differs("driver-locking-mode", probe{Why: "the log names the option", Here: "normal", Log: "the option _locking of"},
		withTable("?_locking=exclusive", func(db *sql.DB) string { return say(firstValue(db, "PRAGMA locking_mode")) }))
	same("driver-file-name", withTable("", func(db *sql.DB) string {
		return say(errOf(os.Stat(say(firstValue(db, "SELECT file FROM pragma_database_list")))))
	}))
	same("driver-local-time", withTable("", func(db *sql.DB) string {
		return say(firstValue(db, "SELECT datetime(1750017600, 'unixepoch', 'localtime') || time('12:00', 'utc')"))
	}))
}
