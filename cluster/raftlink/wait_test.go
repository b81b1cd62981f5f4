package raftlink

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// forgotten is a future that Raft doesn't complete.
type forgotten chan error

func (f forgotten) Error() error { return <-f }

func TestWaitEndsWhenRaftStops(t *testing.T) {
	f, gone := make(forgotten), make(chan struct{})
	defer close(f)
	close(gone)
	if err := Wait(t.Context(), f, gone); !errors.Is(err, raft.ErrRaftShutdown) {
		t.Errorf("Wait returned %v", err)
	}
}
