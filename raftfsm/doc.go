// Package raftfsm holds the replicated metadata and its snapshots.
//
// The metadata consists of the cluster's nodes, providers and settings. Instances, modules and logs
// are never replicated through Raft: no command can carry them. Agents keep the records of their
// instances.
//
// Each kind of setting has a row in table.go, with its type and its rules for backups and restores.
// Many settings are messages, which the getters return as copies.
//
// A command that is unknown, damaged or rejected changes nothing and returns the same error on
// every node. The package doesn't deal with elections, networks or disks.
//
//test:core
package raftfsm
