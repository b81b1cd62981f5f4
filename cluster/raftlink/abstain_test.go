package raftlink

import (
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// agreeing returns the transport of a node that answers each request which reaches its Raft.
func agreeing(t *testing.T, id string, abstains bool) *Transport {
	t.Helper()
	return agreeingAs(t, Member{NodeID: id, Abstains: func() bool { return abstains }})
}

func agreeingAs(t *testing.T, member Member) *Transport {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	cfg := &raft.NetworkTransportConfig{Stream: tcpStream{ln}, Timeout: time.Minute, Logger: hclog.NewNullLogger()}
	transport := NewTransport(cfg, member)
	var answering sync.WaitGroup
	answering.Go(func() {
		for {
			select {
			case call := <-transport.Consumer():
				call.Respond(&raft.RequestVoteResponse{RPCHeader: raft.RPCHeader{ID: []byte(member.NodeID)}, Granted: true}, nil)
			case <-t.Context().Done():
				return
			}
		}
	})
	t.Cleanup(func() {
		answering.Wait()
		must(t, transport.Close())
	})
	return transport
}

func TestVotesPassOnlyBetweenNodesThatHaveTheirLogs(t *testing.T) {
	for name, c := range map[string]struct {
		from, to *Transport
		passes   bool
	}{
		"both take part":         {agreeing(t, "a", false), agreeing(t, "b", false), true},
		"the candidate abstains": {agreeing(t, "a", true), agreeing(t, "b", false), false},
		"the voter abstains":     {agreeing(t, "a", false), agreeing(t, "b", true), false},
		"another node answers":   {agreeing(t, "a", false), agreeing(t, "c", false), false},
	} {
		at := c.to.LocalAddr()
		pre := c.from.RequestPreVote("b", at, &raft.RequestPreVoteRequest{RPCHeader: fromLeader}, &raft.RequestPreVoteResponse{})
		vote := c.from.RequestVote("b", at, &raft.RequestVoteRequest{RPCHeader: fromLeader}, &raft.RequestVoteResponse{})
		if (pre == nil) != c.passes || (vote == nil) != c.passes {
			t.Errorf("%s: the pre-vote gives %v, and the vote %v", name, pre, vote)
		}
	}
}

func TestLeaderThatGivesUpStaysSilent(t *testing.T) {
	leader, addr := agreeing(t, "a", false), agreeing(t, "b", false).LocalAddr()
	beat := func(term uint64) error {
		return leader.AppendEntries("b", addr, &raft.AppendEntriesRequest{RPCHeader: fromLeader, Term: term},
			&raft.AppendEntriesResponse{})
	}
	leader.Abandon(1)
	if err := beat(1); !errors.Is(err, errStuck) {
		t.Errorf("a heartbeat of an abandoned term gives %v", err)
	}
	must(t, beat(2))
	leader.stuck.endTerm(2, 0)
	err := leader.RequestPreVote("b", addr, &raft.RequestPreVoteRequest{RPCHeader: fromLeader}, &raft.RequestPreVoteResponse{})
	if !errors.Is(err, errStuck) {
		t.Errorf("a leader that was stuck stands for election at once: %v", err)
	}
}
