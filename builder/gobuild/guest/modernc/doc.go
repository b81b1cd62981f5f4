// Package sqlite stands in for modernc.org/sqlite, and for its fork github.com/glebarez/go-sqlite.
// It has the driver and its errors.
package sqlite
