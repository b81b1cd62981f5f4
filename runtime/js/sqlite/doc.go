// Package sqlite has node:sqlite, and what the bundler puts in place of better-sqlite3 and sqlite3.
//
// As for Go programs, each file of a process is a replicated database, and all files of other
// scripts are the app's database. Statements run on the voters, and return all their rows at once.
package sqlite
