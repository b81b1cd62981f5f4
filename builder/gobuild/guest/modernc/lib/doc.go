// Package sqlite3 stands in for modernc.org/sqlite/lib, of which programs use the result codes.
package sqlite3
