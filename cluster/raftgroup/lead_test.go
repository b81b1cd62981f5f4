package raftgroup

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

func TestNewLeaderServesOnlyWhenItIsReady(t *testing.T) {
	t.Parallel()
	a, s := elect(t)
	for _, ready := range []bool{false, true} {
		_, self := a.Leader()
		_, leading := a.Leading()
		confirmed, last := a.Confirm(t.Context(), s), s.Raft.LastIndex()
		if self != ready || (leading == nil) != ready || (confirmed == nil) != ready || (a.LeadsIn() > 0) != ready {
			t.Errorf("ready: %t; it leads: %t, in term %d: %v, %v", ready, self, a.LeadsIn(), leading, confirmed)
		}
		a.makeReady(t.Context(), s)
		if wrote := s.Raft.LastIndex() > last; wrote == ready {
			t.Errorf("ready: %t; it has written a barrier: %t", ready, wrote)
		}
	}
	must(t, s.close())
	if term := a.LeadsIn(); term != 0 {
		t.Errorf("a former leader leads in term %d", term)
	}
	if _, err := a.ask(s, reader, "a"); !errors.Is(err, raft.ErrRaftShutdown) {
		t.Errorf("the question of a closed seat gives %v", err)
	}
}
