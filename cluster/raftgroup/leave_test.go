package raftgroup

import (
	"context"
	"testing"
	"time"
)

func TestLeaveFailsIfNoNodeCanTakeTheVote(t *testing.T) {
	t.Parallel()
	a, _ := elect(t)
	a.timing.Election = 0
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := a.Leave(ctx); err == nil || ctx.Err() != nil {
		t.Errorf("got %v", err)
	}
}
