// Package replica stores blobs on the voters: the backend raft:.
//
// The name of a blob is a key in the replicated keys, which says what the blob's hash, size and
// metadata are. Its content is a file on each voter and on the standby, and passes through no log.
//
// An upload streams the content to all of them, claims the hash in the name, has them sync and
// place their files, and commits the name when most voters have done so. Each voter regularly
// compares its files with the names. It fetches those that it lacks, and deletes those that no name
// has or claims. DESIGN.md explains why that never deletes a content that is needed.
//
// If the operator wishes, the leader of the keys copies the contents to S3. The files are then a
// cache, and a catalog in the keys maps each content to its S3 object.
//
// The package checks no grants, so only nodes that may vote can use it.
//
//test:core
package replica
