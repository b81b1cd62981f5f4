// Package sqlitedriver holds the defaults of the SQLite drivers that we stand in for.
//
// Each real driver compiles its own SQLite, with its own options. All stand-ins share one SQLite,
// so they begin each connection with the pragmas that give the same behavior. Other guests and the
// command line keep the defaults of package sqlite.
package sqlitedriver
