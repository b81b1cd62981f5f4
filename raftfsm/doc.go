// Package raftfsm holds the replicated metadata and its snapshots.
//
// The metadata consists of the cluster's nodes, providers and settings. Instances, modules and logs
// are never replicated through Raft: no command can carry them. Agents keep the records of their
// instances.
//
// A command that is unknown, damaged or rejected changes nothing and returns the same error on
// every node. The package doesn't deal with elections, networks or disks.
//
//test:core
package raftfsm
