// Package transport gives the [http.Transport] of a process connections under the capability http.
//
// Go's own code dials, reuses connections, keeps the timeouts and decompresses. The node has the
// socket, and does TLS with the program's settings. What the Transport writes is parsed here, and
// reaches the node as requests, so the node checks each one. Settings that this way doesn't support
// need the capability tcp.
//
// Pools and commands use package client instead.
package transport
