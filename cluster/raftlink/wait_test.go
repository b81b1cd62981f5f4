package raftlink

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A stopped Raft may still accept a barrier, which it never completes. The schedule 2007011 of the
// data simulation left a goroutine behind that waited for one. synctest fails if one is left.
func TestWaitLeavesNothingBehindWhenRaftHasStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, store := raft.DefaultConfig(), raft.NewInmemStore()
		cfg.LocalID, cfg.Logger, cfg.BatchApplyCh = "only", hclog.NewNullLogger(), true
		_, transport := raft.NewInmemTransport("only")
		r, err := raft.NewRaft(cfg, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		gone := make(chan struct{})
		close(gone)
		for range 30 { // Raft refuses about half of them
			if err := Wait(t.Context(), r.Barrier(0), gone); !errors.Is(err, raft.ErrRaftShutdown) {
				t.Errorf("Wait returned %v", err)
			}
		}
	})
}
