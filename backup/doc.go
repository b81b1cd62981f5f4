// Package backup writes the continuous backup of a cluster, and turns it into a snapshot file
// again.
//
// A backup is a chain of entries. A base has everything, and an increment has what has changed
// since its parent. The [Service] writes them while its node leads, from that node's own copies. It
// queues nothing: after a failure, it reads from the copies what the storage lacks.
//
// A day has up to 21,600 increments. So once a day, the writer adds a checkpoint beside an
// increment: a base if that is worthwhile, and otherwise a rollup with the changes since the last
// checkpoint. Readers take the checkpoints, and the increments where one is damaged.
//
// Entries are encrypted for a key that the cluster doesn't have. So all that a writer must know is
// in the names of objects. Each backup has a directory of its own. claim.go explains how it stays
// that, even if the cluster's disks are copied.
//
// [Read] needs only the storage and the key. The package doesn't restore a cluster.
package backup
