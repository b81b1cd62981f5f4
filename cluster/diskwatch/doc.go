// Package diskwatch detects when a node's disk hangs or fails.
//
// A disk is bad from the moment that a write hangs or fails. The Raft groups report their own
// writes. A small probe covers idle groups, and nodes without a vote.
//
// The disk is good again when no write is stuck and a probe is fast. So a disk that stays slow
// doesn't switch back and forth. After a relapse, the probes must be fast for half a minute.
//
// The package only reports, and its readers never wait for the disk. cluster/DESIGN.md lists who
// acts on the state.
package diskwatch
