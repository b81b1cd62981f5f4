// Package live connects a node with a guest that runs all the time, and never blocks on the node.
//
// The node tells the guest what has happened through one queue of events: a new connection, bytes
// on a connection, the end of a call, or the order to stop. So the guest waits for one descriptor,
// however many clients it has. Each connection has its own bounded buffers, so a slow client holds
// up no other.
//
// The package knows no WebAssembly. Package runtime offers it to guests, and package agent decides
// when they start and stop.
//
//test:core
package live
