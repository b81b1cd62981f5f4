// Package tcp opens the TCP connections of guests, from their own node.
//
// It limits their number, and checks their addresses with package egress. Sessions of package
// capability check hosts and ports, and end connections whose permission is revoked.
package tcp
