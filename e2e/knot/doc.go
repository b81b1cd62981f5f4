// Package knot runs Knot DNS for tests: an authoritative server that takes updates by RFC 2136. It
// resolves nothing, and calls no other server.
package knot
