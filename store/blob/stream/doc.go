// Package stream lets guests read and write blobs in parts. A [Table] holds the readers and writers
// of one guest, limits their number, and ends them with the guest. Each part is checked against the
// grants at that time, so a transfer can't outlast its permission.
//
// The package knows no engine, and nothing about a guest's memory.
package stream
