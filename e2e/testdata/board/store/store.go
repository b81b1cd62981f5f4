// Package store uses its database while the program is initialized.
package store

import (
	"database/sql"
	"errors"
	"log"

	mattn "github.com/mattn/go-sqlite3"
	modernc "modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"
)

// Mattn and Modernc open the same file.
var (
	Mattn   = open("sqlite3", "./board.db?_foreign_keys=on&_journal_mode=WAL")
	Modernc = open("sqlite", "file:/board.db?_pragma=busy_timeout(5000)")
)

func open(driver, name string) *sql.DB {
	db, err := sql.Open(driver, name)
	if err == nil {
		err = db.Ping()
	}
	if err != nil {
		log.Fatal(err)
	}
	return db
}

// Describe says what an error of either driver means.
func Describe(err error) string {
	if e, ok := err.(mattn.Error); ok && e.Code == mattn.ErrConstraint {
		return map[error]string{mattn.ErrConstraintUnique: "duplicate", mattn.ErrConstraintForeignKey: "orphan"}[e.ExtendedCode]
	}
	if e := new(modernc.Error); errors.As(err, &e) && e.Code() == codes.SQLITE_CONSTRAINT_UNIQUE {
		return "duplicate"
	}
	if err != nil {
		return err.Error()
	}
	return "stored"
}
