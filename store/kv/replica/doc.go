// Package replica replicates keys and values across several nodes, with a Raft group of their own.
//
// A [Group] is this node's membership in that group. Only Raft's log and snapshots are durable. The
// store that serves reads is rebuilt from them at each start, and whenever its file is damaged.
//
// A [Store] holds the keys of one provider and works on the group's leader. On other nodes, calls
// return Unavailable with a [*NotLeader] that names the leader. Each write has a [CallID], which
// lets the group recognize a repetition. So callers can safely retry until they get an answer.
// [Store.Own] lets a follower read its own copy under a lease.
//
// The package knows nothing about gossip, gRPC or grants. DESIGN.md explains how it works.
//
//test:core
package replica
