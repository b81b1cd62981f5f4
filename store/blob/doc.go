// Package blob carries blobs between processes, for the engines below it and for the command line.
//
// A [Client] is a [capability.Blobs] that another node serves, and [ServePut] and [ServeOpen] are
// the other ends of its streams. Contents are read in pieces of [PieceSize], which the reader asks
// for one by one. So it can seek within one stream, and the server keeps the blob open meanwhile.
//
// The package stores nothing, and checks no grants.
package blob
