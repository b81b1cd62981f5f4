// Package database finds replicated databases, and copies them to and from the cluster as SQLite
// files. `wasmatrix sql` and snapshots use it.
//
// It runs no statements: package sqlshell does.
package database
