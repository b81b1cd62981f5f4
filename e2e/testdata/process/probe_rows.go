package main

import (
	"bytes"
	"database/sql"
	"errors"
	"time"

	"github.com/mattn/go-sqlite3"
)

const wideRows = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < ?) SELECT i, zeroblob(10000) FROM n"

// withRowsTable returns a probe that gets a new database with an empty table t.
func withRowsTable(options string, run func(*sql.DB) string) func() string {
	return func() string {
		db := must(sql.Open("sqlite3", newDir()+"rows.db?_journal_mode=WAL&"+options))
		defer db.Close()
		must(db.Exec("CREATE TABLE t (n, b)"))
		return run(db)
	}
}

// sumOfRows adds up the first of two columns. It calls meanwhile after the first row.
func sumOfRows(rows *sql.Rows, meanwhile func()) string {
	var sum, n int
	for blob := (sql.RawBytes{}); rows.Next(); sum += n {
		if must(0, rows.Scan(&n, &blob)); sum == 0 {
			meanwhile()
		}
	}
	return say(sum, rows.Err())
}

func init() {
	same("rows-large-result", withRowsTable("", func(db *sql.DB) string {
		for range 130 { // more than an app may have open
			must(0, must(db.Query(wideRows, 110)).Close())
		}
		return sumOfRows(must(db.Query(wideRows, 4000)), func() {})
	}))
	same("rows-in-memory", func() string {
		db := must(sql.Open("sqlite3", ":memory:"))
		defer db.Close()
		return sumOfRows(must(db.Query(wideRows, 4000)), func() {})
	})
	same("rows-beside-writes", withRowsTable("", func(db *sql.DB) string {
		must(db.Exec("INSERT INTO t "+wideRows, 300))
		tx := must(db.Begin())
		own := sumOfRows(must(tx.Query("SELECT * FROM t")), func() {
			must(tx.Exec("UPDATE t SET n = 7 WHERE n = 1"))
			sumOfRows(must(tx.Query(wideRows, 200)), func() {})
		})
		return say(own, tx.Commit(), sumOfRows(must(db.Query("SELECT * FROM t")), func() { must(db.Exec("DELETE FROM t")) }))
	}))
	same("rows-large-value", withRowsTable("", func(db *sql.DB) string {
		var got []byte
		value := bytes.Repeat([]byte("abcde"), 4<<20)
		err := db.QueryRow("SELECT ?", value).Scan(&got)
		return say(err, bytes.Equal(got, value))
	}))
	same("busy-timeout", withRowsTable("_busy_timeout=50", func(db *sql.DB) string {
		var timeout int
		must(0, db.QueryRow("PRAGMA busy_timeout").Scan(&timeout))
		tx := must(db.Begin())
		must(tx.Exec("INSERT INTO t (n) VALUES (1)"))
		locked, _ := errors.AsType[sqlite3.Error](errOf(db.Exec("INSERT INTO t (n) VALUES (2)")))
		committed := make(chan error)
		time.AfterFunc(200*time.Millisecond, func() { committed <- tx.Commit() })
		return say(timeout, int(locked.Code), errOf(db.Exec("PRAGMA busy_timeout = 60000; DELETE FROM t")), <-committed)
	}))
}
