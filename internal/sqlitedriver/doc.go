// Package sqlitedriver holds the defaults of the SQLite drivers that we stand in for.
//
// Each real driver compiles its own SQLite, with its own options. All stand-ins share one SQLite,
// so each of their connections begins with the settings that give the same behavior. Other guests
// and the command line keep the defaults of package sqlite, which also implements the settings.
//
// The tests compare the table with the answers of the real drivers.
package sqlitedriver
