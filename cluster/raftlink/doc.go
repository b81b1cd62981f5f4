// Package raftlink guards the connections between the members of a Raft group.
//
// A [Gate] accepts connections only from nodes of the same [Founding] of the group. It also answers
// peers that ask for this node's term and newest log entry, and passes their calls to a [Handler].
// Both happen outside of Raft's protocol.
//
// [Bolt] and [Snapshots] add checksums to Raft's stores, and [CheckWhole] checks that they fit
// together. They report damage, but don't heal it. A [Watchdog] wraps the log. While a write hangs
// or fails, it cuts the node's connections, so that the others elect a new leader.
//
// A [Transport] keeps requests from Raft that would make it panic, lose entries or apply the wrong
// ones.
//
// The package knows nothing about what the group replicates. The cluster's metadata, the keys and
// the databases all use it.
//
//test:core
package raftlink
