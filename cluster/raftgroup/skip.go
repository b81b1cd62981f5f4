package raftgroup

import "github.com/hashicorp/raft"

// skipping returns the store for the snapshot with which a founding begins. That snapshot gets the
// index that [Kind.Skip] chooses, and the log continues after it.
func (k Kind[S]) skipping(store raft.SnapshotStore) raft.SnapshotStore {
	if k.Skip == nil {
		return store
	}
	return skipper{store, k.Skip}
}

type skipper struct {
	raft.SnapshotStore

	skip func(last uint64) uint64
}

// Create implements [raft.SnapshotStore].
func (s skipper) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	return s.SnapshotStore.Create(version, s.skip(index), term, members, membersIndex, t)
}
