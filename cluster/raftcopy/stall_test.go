package raftcopy

import (
	"testing"
)

func TestLeaderThatAbandonsItsTermNamesNoLeader(t *testing.T) {
	a, _ := pair(t, stateless{})
	before := a.Leader()
	a.transport.Abandon(a.Raft.CurrentTerm())
	if before != "a" || a.Leader() != "" || a.Leads() {
		t.Errorf("the leader was %q, and is %q", before, a.Leader())
	}
}
