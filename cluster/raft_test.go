package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestRefusedCommandIsNotAcknowledged(t *testing.T) {
	t.Parallel()
	if idleLeader(t).Apply(t.Context(), raftfsm.PutSetting("", "without a key")) == nil {
		t.Error("the command has succeeded")
	}
}

// The entries that a leader hasn't applied may have the cluster's id, or its least voters.
func TestLeaderDecidesNothingBeforeItHasAppliedItsLog(t *testing.T) {
	t.Parallel()
	silent := idle(t, "silent")
	silent.stream.Cut()
	n := idleLeader(t, silent)
	must(t, n.Apply(t.Context(), raftfsm.PutSetting(raftfsm.SettingLeastVoters, "5"))) // the leader would lower that
	must(t, n.voters.takeStep(voterChange{Promote: silent.cfg.NodeID}))
	s, ctx := n.seats.current(), endedContext(t)
	index := s.raft.LastIndex()
	if n.Barrier(ctx) == nil || n.founder.nameCluster(ctx) == nil {
		t.Error("a barrier succeeds without a majority")
	}
	must(t, n.voters.run(ctx, time.Now()))

	s.raft.Apply([]byte("the end"), 0)
	var entry raft.Log
	waitFor(t, "the next command", func() string {
		for ; s.bolt.GetLog(index+1, &entry) == nil; index++ {
			if entry.Type == raft.LogCommand {
				return ""
			}
		}
		return "none"
	})
	if string(entry.Data) != "the end" {
		t.Errorf("the leader has written %q", entry.Data)
	}
}
