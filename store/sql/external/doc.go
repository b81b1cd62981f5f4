// Package external provides the databases of a PostgreSQL or MySQL server.
//
// A guest's connection borrows a link from the node's pool at its first statement, and keeps it
// until it is closed. The link is then reset, or closed if that can't be done. So settings, locks
// and temporary tables work as usual, and never reach another guest. Behind a pooler for
// PostgreSQL, a link may change sessions, so each transaction checks whose session it has.
//
// After a switchover, the pool gives up its links once the URL leads to a server that takes writes.
//
// A read-only statement must pass two checks. It must begin with a word that reads or controls a
// transaction, and the server runs it in a read-only transaction. The package doesn't parse SQL
// beyond that, and doesn't keep guests apart within the server: they all are the URL's user there.
package external
