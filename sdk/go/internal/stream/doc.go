// Package stream turns a descriptor of the node into a [net.Conn], for TCP connections and
// WebSockets. It doesn't open connections.
package stream
