// Package websocket watches over the connection to a WebSocket client (RFC 6455).
//
// Guests speak the protocol with their own libraries, so a [Conn] passes frames on unchanged, in
// both directions. It reads only their headers. That lets it enforce limits, and add pings and
// close frames between the guest's frames. Each node that a connection passes through has a Conn.
//
// A connection that was upgraded to another protocol is an opaque Conn, so that it is counted and
// drained like a WebSocket.
//
// The package doesn't decompress messages, and doesn't check that text is UTF-8.
package websocket
