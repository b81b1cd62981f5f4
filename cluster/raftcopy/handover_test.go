package raftcopy

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// Owners prepare the transfer when they are asked about an heir.
func TestFollowerChoosesNoHeir(t *testing.T) {
	a, b := pair(t, stateless{})
	promote(t, a, b)
	heir := ""
	err := b.HandOver(t.Context(), func(id string) bool { heir = id; return true })
	if !errors.Is(err, raft.ErrNotLeader) || heir != "" {
		t.Errorf("got the heir %q, and %v", heir, err)
	}
}
