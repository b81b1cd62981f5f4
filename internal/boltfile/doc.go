// Package boltfile keeps the process alive when bbolt can't read a file.
//
// bbolt maps its file into memory. If the disk fails or the file is cut off, a read ends the
// process with SIGBUS. [Catch] returns an error instead, and [Abandon] lets the file be opened
// again.
//
// The package doesn't check the content of a file, and doesn't decide whether it is damaged.
package boltfile
