// Package content stores the contents of blobs on one node, in files that are named after their
// SHA-256 hash.
//
// A file has the content, and then a checksum for each piece. Each checksum also covers the hash
// and the piece's number, so a file with another name or a moved piece fails, too. A file is
// complete and synced before it gets its name, and never changes afterwards.
//
// The package doesn't know which contents are in use, and calls no other node.
package content
