// Package ledger keeps what a node knows of each instance, and decides what follows from news.
//
// A [Ledger] has one entry per instance id, with a [State]. An entry has two parts:
//
//   - Facts come from nodes: the record that counts, duplicates on other nodes, and the record that
//     counts again if a node gives up a start. Every voter has them, and they outlive leaders.
//   - Plans come from this node while it leads: a reservation, a start or stop in progress, and
//     orders without an answer. A [Term] makes them, and they all end with it.
//
// A reservation never replaces a fact. It only counts instead of it, so nothing that runs can be
// forgotten when a reservation ends, in whatever way.
//
// Each exported method that changes something is named after what happened, and is one transition
// under one lock. The methods of Ledger are news from nodes, and those of Term are the leader's
// work. After each change, file brings the indexes up to date.
//
//   - node.go: nodes report instances, answer orders, and forget instances
//   - entry.go: the states, and what a record changes in an entry
//   - loss.go: nodes are lost, and their instances start elsewhere
//   - start.go, move.go, stop.go: the leader starts, moves and stops instances
//   - once.go: instances that must not run twice wait for each other
//   - disk.go: the copies and cron jobs of a process stay on one node
//   - update.go, fork.go: which instances an update has replaced, so that they can be stopped
//   - query.go: what users and the leader ask
//
// For most of these files, package instances has one of the same purpose that sends the orders:
// relocate.go for loss.go, drain.go for move.go, replace.go for update.go, start.go and stop.go.
//
// The package does no I/O and starts no goroutines. It doesn't choose nodes: callers pass a
// [Choose] function, which runs under the lock, so that no two starts use the same capacity.
package ledger
