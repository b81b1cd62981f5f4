// Package sqltext finds the ends of SQL statements, and removes the values from them. It also
// quotes names, rewrites a DELETE or UPDATE with a LIMIT, and has the text that starts a database.
//
// It knows only what that takes: quotes, comments and the bodies of triggers and routines. It
// doesn't parse or check statements; the database does.
package sqltext
