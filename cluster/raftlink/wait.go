package raftlink

import (
	"context"

	"github.com/hashicorp/raft"
)

// Wait waits for a Raft future until ctx ends, or gone is closed because Raft stops. A stopped Raft
// doesn't complete the futures of entries that were committed but not applied.
func Wait(ctx context.Context, f raft.Future, gone <-chan struct{}) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }() // leaks if a stopped Raft doesn't complete the future
	select {
	case err := <-done:
		return err
	case <-gone:
		return raft.ErrRaftShutdown
	case <-ctx.Done():
		return ctx.Err()
	}
}
