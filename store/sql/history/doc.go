// Package history keeps the changes of databases, and builds a database as it was at any time.
//
// A change is a delta: the XOR of blocks before and after a commit. Deltas can be applied in any
// order, and applying one again undoes it. [Log.Undo] applies them to the present database to go
// back. A [Replay] applies them to the images in a backup to go forward. Both compare the result
// with the sum of checksums that the database had.
//
// A [Log] holds the changes of all databases, by the index of their entries in Raft's log. It
// consists of segments, which are written once. The newest is only in memory, because Raft applies
// its entries again after a restart. A segment that is missing or damaged is a hole, which another
// replica can fill.
//
// A log that lacks room is thinned: previews and the apps that have most lose their oldest changes.
// A segment then has a cutoff for such an app, and is a hole only for readers who need that app.
//
// The restore of an app reads the log once: a [Rewind] gathers the deltas of all its databases.
//
// The replicated keys have a Log, too. A [Key] is a bucket there, and a delta is what a key was
// before a write.
//
// history.proto has the formats. The package knows nothing about SQLite, Raft or the network.
package history
