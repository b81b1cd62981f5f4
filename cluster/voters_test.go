package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"

	"github.com/hashicorp/raft"
)

// votersInLog returns how many voters each configuration in a node's log has.
func votersInLog(t *testing.T, n *testNode) (counts []int) {
	t.Helper()
	log := n.seats.current().bolt
	first, err := log.FirstIndex()
	last, err2 := log.LastIndex()
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	for index := first; index <= last; index++ {
		entry := &raft.Log{}
		if err := log.GetLog(index, entry); err != nil {
			t.Fatal(err)
		}
		if entry.Type == raft.LogConfiguration {
			servers := raft.DecodeConfiguration(entry.Data).Servers
			counts = append(counts, len(slices.DeleteFunc(servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })))
		}
	}
	return counts
}

// Two voters fail twice as often as one. A cluster stayed at two if the third node that gossip saw
// could not be reached.
func TestUnreachableNodeDoesNotLeaveTwoVoters(t *testing.T) {
	t.Parallel()
	const id = "00000000-0000-4000-8000-00000000000"
	first := start(t, config(t, "n0"))
	second, third := config(t, "n1", gossipAddr(first.cfg)), config(t, "n2", gossipAddr(first.cfg))
	second.NodeID, third.NodeID = id+"1", id+"2" // in this order, they would become voters
	third.RPCPort = 7409                         // nothing listens there
	start(t, second)
	start(t, third)
	waitFor(t, "the leader to ask twice", func() string {
		first.voters.changing.Lock()
		defer first.voters.changing.Unlock()
		if asked := first.voters.silent[third.NodeID]; asked.attempts < 2 {
			return fmt.Sprintf("asked %d times, last error: %v", asked.attempts, asked.err)
		}
		return ""
	})
	if counts := votersInLog(t, first); slices.Max(counts) != 1 {
		t.Errorf("configurations had %v voters", counts)
	}

	start(t, config(t, "n3", gossipAddr(first.cfg))) // the vote that the other one can't have
	waitFor(t, "three voters", func() string {
		if voters := first.Voters(); len(voters) != 3 || slices.Contains(voters, third.NodeID) {
			return fmt.Sprint(voters)
		}
		return ""
	})
}

func TestOnlyVoterPromotesNoHeirThatIsSilent(t *testing.T) {
	t.Parallel()
	heir := idle(t, "heir")
	heir.stream.Cut()
	n := idleLeader(t, heir)
	ctx, cancel := context.WithTimeout(t.Context(), 5*answerTimeout)
	defer cancel()
	if err := n.HandOver(ctx); err == nil || len(n.Voters()) != 1 {
		t.Errorf("the handover returns %v, and leaves the voters %v", err, n.Voters())
	}
}

func TestCrampedLeaderMakesWayForItsReplacement(t *testing.T) {
	t.Parallel()
	a, b, roomy := idle(t, "a"), idle(t, "b"), idle(t, "roomy")
	n := idleLeader(t, a, b, roomy)
	for _, voter := range []*testNode{a, b} {
		must(t, errors.Join(n.voters.takeStep(voterChange{Promote: voter.cfg.NodeID}), n.Barrier(t.Context())))
	}
	seen := map[string]sighting{}
	for node, room := range map[*testNode]int64{n: gib / 2, a: 4 * gib, b: 4 * gib, roomy: 4 * gib} {
		seen[node.cfg.NodeID] = sighting{Voter: node != roomy, Alive: true, Size: &pb.CopySize{Data: gib, Room: room}}
	}
	n.voters.measured.Store(new(sizes{}.after(time.Hour, seen)))
	if n.voters.changeVoters(t.Context(), time.Time{}) {
		t.Error("the leader plans another step")
	}
	waitFor(t, "another leader", func() string {
		if !a.Leadership().Self && !b.Leadership().Self {
			return fmt.Sprintf("%+v", n.Leadership())
		}
		return ""
	})
}
