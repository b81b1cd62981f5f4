// Package sqlite runs the statements of guests in SQLite.
//
// A [Conn] has no file of its own. It reads its database from a [Source], and hands over the blocks
// that a transaction has changed instead of writing them. It keeps guests inside of that database,
// and limits their memory, CPU time and temporary files.
//
// The package knows nothing about Raft, and doesn't decide whose turn it is to write.
package sqlite
