// Package raftgroup runs a Raft group for the data of guests, beside that of the cluster's
// metadata.
//
// A [Group] is this node's membership in such a group. Its voters follow the voters of the
// metadata, whose leader announces them in a ReplicaGroup message. The groups share nothing else,
// so the data of guests never enters the metadata's log. A [Kind] describes what a group
// replicates.
//
// The package knows nothing about keys, databases, gossip or gRPC. DESIGN.md explains how it works.
//
//test:core
package raftgroup
