// Package sqlite3 stands in for github.com/mattn/go-sqlite3. It has the driver and its errors.
package sqlite3
