package raftlink

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestBarredNodeNeitherLeadsNorGetsVotes(t *testing.T) {
	bars := func(nodeID string) bool { return nodeID == string(fromLeader.ID) }
	leader, voter := Member{NodeID: string(fromLeader.ID)}, Member{NodeID: "b"}
	knowingLeader, knowingVoter := leader, voter
	knowingLeader.Barred, knowingVoter.Barred = bars, bars
	for name, c := range map[string]struct {
		from, to        Member
		leads, getsVote bool
	}{
		"nobody is barred": {from: leader, to: voter, leads: true, getsVote: true},
		"the voter knows":  {from: leader, to: knowingVoter},
		"the leader knows": {from: knowingLeader, to: voter, getsVote: true}, // it asks only after a pre-vote
	} {
		from, to := agreeingAs(t, c.from), agreeingAs(t, c.to)
		to.SetHeartbeatHandler(nil)
		at, heartbeat := to.LocalAddr(), &raft.AppendEntriesRequest{RPCHeader: fromLeader, Term: 1}
		heartbeat.Addr = []byte(from.LocalAddr())
		entries := &raft.AppendEntriesRequest{RPCHeader: heartbeat.RPCHeader, Term: 1, LeaderCommitIndex: 1}
		preVote := &raft.RequestPreVoteRequest{RPCHeader: fromLeader}
		for what, err := range map[string]error{
			"a heartbeat": from.AppendEntries("b", at, heartbeat, &raft.AppendEntriesResponse{}),
			"a commit":    from.AppendEntries("b", at, entries, &raft.AppendEntriesResponse{}),
			"a pre-vote":  from.RequestPreVote("b", at, preVote, &raft.RequestPreVoteResponse{}),
		} {
			if (err == nil) != c.leads {
				t.Errorf("%s: %s gives %v", name, what, err)
			}
		}
		err := from.RequestVote("b", at, &raft.RequestVoteRequest{RPCHeader: fromLeader}, &raft.RequestVoteResponse{})
		if (err == nil) != c.getsVote {
			t.Errorf("%s: a vote gives %v", name, err)
		}
	}
}
