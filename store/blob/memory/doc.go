// Package memory keeps blobs in memory, for the unit tests of guests and of the host's functions.
// No node uses it.
package memory
