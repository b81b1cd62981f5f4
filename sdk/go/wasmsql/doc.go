// Package wasmsql is the driver "wasmatrix" for package database/sql, with which a guest uses the
// capability sql.
//
//	import _ "github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
//
//	db, err := sql.Open("wasmatrix", "sql")
//
// The second argument is the id of a provider, for the instance's own database. "sql/NAME" opens
// another one. Statements are in the provider's dialect: that of SQLite, PostgreSQL or MySQL.
//
// SQLite compares times as text, so the driver passes them in the format that the database's rows
// have. "sql?times=FORMAT" chooses one, and [ConvertTimes] changes the rows to SQLite's own.
//
// Failed statements return an [*Error]. Neither the driver nor database/sql repeats a statement.
//
// A guest has a single thread, so other goroutines don't run during a statement. The deadline of a
// context ends it. docs/reference/sql-drivers.md describes types and transactions.
package wasmsql
