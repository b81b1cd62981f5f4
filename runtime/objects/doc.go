// Package objects runs Durable Objects, and carries the calls to them and to the entrypoints of
// other scripts.
//
// An object lives on the node that leads the replicated databases. The term of that leadership is
// its fence, so it has no record and no lease. It has a [Guest] while it is used, and may have
// WebSockets without one. All that leaves it waits for its gate: until its writes are replicated,
// and the leadership is confirmed.
//
// The call of an entrypoint gets a guest without a database, which ends with the call.
//
// The package knows no JavaScript. Calls and replies are a [Message], which only guests read.
package objects
