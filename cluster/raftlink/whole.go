package raftlink

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// CheckWhole returns a [*damage.Error] for dir unless the log has all entries from the newest
// snapshot to its own end. Entries that the snapshot covers may be missing. Raft must be stopped.
func CheckWhole(dir string, log raft.LogStore, snapshots raft.SnapshotStore) error {
	all, err := snapshots.List()
	if err != nil {
		return fmt.Errorf("list the snapshots: %w", err)
	}
	var covered uint64
	if len(all) > 0 {
		covered = all[0].Index
	}
	last, err := log.LastIndex()
	for index := covered + 1; index <= last && err == nil; index++ {
		if err = log.GetLog(index, new(raft.Log)); errors.Is(err, raft.ErrLogNotFound) {
			return damage.Errorf(dir, "neither the log nor a snapshot has entry %d of %d", index, last)
		}
	}
	if err != nil {
		return fmt.Errorf("read the log: %w", err)
	}
	return nil
}
