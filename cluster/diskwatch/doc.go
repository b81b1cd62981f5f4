// Package diskwatch measures a node's disk.
//
// Package disktime times the node's real reads, writes and syncs. A small probe covers an idle
// node. Package health scores these times.
//
// The watch also knows whether a write is stuck at present: the Raft groups report their own, and
// so does the probe. That is a fact without a memory, for those who must not wait for the disk.
//
// The package only reports, and its readers never wait for the disk. cluster/DESIGN.md lists who
// acts on the state.
package diskwatch
