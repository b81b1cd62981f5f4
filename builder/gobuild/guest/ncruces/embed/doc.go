// Package embed stands in for github.com/ncruces/go-sqlite3/embed. It is empty, since SQLite runs
// on the nodes.
package embed
