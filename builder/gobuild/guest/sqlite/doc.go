// Package sqlite is a driver for database/sql that takes the name of an SQLite file, and opens the
// instance's replicated database instead.
package sqlite
