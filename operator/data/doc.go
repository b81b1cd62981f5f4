// Package data serves the commands that work with the data of guests: `sql`, `blob`, `queue`, and
// the keys, databases and blobs of `operator snapshot`. It also serves the blobs of other nodes'
// guests.
//
// The keys and the databases each have a Raft group, and only its leader has current data. A node
// passes a call on to that leader. A node outside of the group doesn't know it, and asks the leader
// of the metadata, which also founds the group when it is first needed. Nodes pass calls on in
// their own name, so the first one checks the user's role and writes the audit log.
//
// The package stores nothing, and doesn't know the format of snapshot files.
package data
