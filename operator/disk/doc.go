// Package disk decides what may take the disk of a node.
//
// The last tenth, the reserve, is room to recover: for the logs of Raft, for transactions that
// delete, and for the module of a fix. Keys and rows may take all the rest. Blobs leave a second
// reserve, so that they can't crowd out keys and rows. The histories only borrow room, and return
// it when data needs it.
//
// The package asks the operating system, so the files of other programs count. It deletes nothing
// itself, and doesn't know other nodes.
package disk
