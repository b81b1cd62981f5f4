// Package sockets provides the TCP connections of guests, for all versions of WASI.
//
// A guest has one thread, and may wait for many things at once. So no method here blocks:
// goroutines of the host move the bytes between small buffers and the network, and notify the guest
// of each change. Package capability decides where connections may go.
package sockets
