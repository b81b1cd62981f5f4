// Package replica replicates SQLite databases across the voters, with a Raft group of their own.
//
// A [Group] is this node's membership in that group. Statements run on its leader, through a
// [Conn]. What enters the log are the blocks that a transaction has changed, so all voters have the
// same files whatever the statements compute. On other nodes, calls return an error that wraps
// [ErrAgain]. Each call has an id, by which a new leader recognizes a repetition.
//
// Followers answer queries with [Group.Read], while they have a lease of the database. With
// [Group.ConnectHere], they also run transactions, for which they borrow the writer's turn.
// With [EarlyCommits], a process continues while its commits are stored.
//
// A [Sandbox] runs transactions on top of a replica's files, and keeps them out of the log.
//
// Each block has a checksum. A replica serves nothing from a damaged database, and gets the bad
// blocks from the other replicas.
//
// The package knows nothing about gossip, gRPC or grants. DESIGN.md explains how it works.
//
//test:core
package replica
