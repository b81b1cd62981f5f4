// Package sqlite3 stands in for github.com/ncruces/go-sqlite3. It has only the errors: programs use
// the database through database/sql.
package sqlite3
