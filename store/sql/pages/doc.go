// Package pages stores the files of databases in blocks of 4 KiB.
//
// A [File] is a database on disk. It changes only by whole transactions, and a [View] keeps showing
// it as it was, without blocking them. [Changes] holds what a transaction has written so far. Views
// and changes move to temporary files when they grow, so memory doesn't depend on their size.
// A [Branch] takes transactions on top of a view, and leaves the file as it is.
//
// A file keeps the checksum of each block in memory, and checks every read. Once a block is bad,
// all reads return a [*DamageError], while transactions are still applied. The file's owner stores
// the checksums, gets good blocks for [File.Mend], and calls [File.Recover].
//
// A [Dir] keeps few files open, however many it has. A file that isn't open has no block in memory.
//
// The package doesn't interpret the blocks, and knows nothing about SQLite or Raft.
package pages
