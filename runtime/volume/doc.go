// Package volume stores the files of a process in a replicated database and a bucket of blobs. So
// they are copied, healed and backed up like all other data.
//
// Names and small contents are rows, and each mebibyte of a large file is a blob. The process's
// node collects changes in memory, and stores all of them in one transaction. So after a crash, a
// volume is as it was at one moment. One writer has it at a time: see writer.go. An append
// changes only its own bytes in the database: see append.go.
//
// The writer enforces the volume's size, and the quotas of the providers don't apply. It also
// refuses a write for which the disks have no room: see room.go.
//
// SQLite's files are not in the volume. Each is a database of its own, which a [Catalog] finds.
// A note in the volume keeps both in step during a rename: see rename.go.
// It also records which release steps have left their set-up unfinished: see setup.go.
// Package files decides what paths mean.
//
//test:core
package volume
