package operator

import (
	"context"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func (n *testNode) removeNode(ctx context.Context, other *testNode) error {
	return errorOf(n.RemoveNode(ctx, &pb.RemoveNodeRequest{Node: other.cfg.NodeID}))
}

func (n *testNode) removeVoter(ctx context.Context, other *testNode) error {
	return errorOf(n.RemoveVoter(ctx, &pb.RemoveVoterRequest{Node: other.cfg.NodeID}))
}

func TestNodeIsRemovedOnlyWhenOthersHaveItsData(t *testing.T) {
	t.Parallel()
	ctx, a := t.Context(), startNode(t, "a", 1)
	wantError(t, a.removeNode(ctx, a), "no other live node")
	b := startNode(t, "b", 1, a.gossip)
	waitFor(t, "a standby", func() bool { return len(b.cluster.Standbys()) == 1 })
	wantError(t, a.removeVoter(ctx, b), "not a voter")
	wantError(t, a.removeVoter(ctx, a), "is the leader")
	for _, fault := range []string{"missing blobs", ""} {
		a.data.fault.Store(fault)
		err := a.removeNode(ctx, b)
		removed := a.fsm.Setting(raftfsm.SettingRemoved(b.cfg.NodeID)) == raftfsm.Removed
		if removed != (fault == "") || removed != (err == nil) {
			t.Errorf("with the fault %q: %v; removed: %t", fault, err, removed)
		}
	}
}

func TestVoterThatTheClusterNeedsIsNotRemoved(t *testing.T) {
	t.Parallel()
	ctx, nodes := t.Context(), threeVoters(t)
	refused := func(want string, remove func(*testNode, context.Context, *testNode) error) {
		waitFor(t, "the error "+want, func() bool { // gossip takes a moment
			err := onLeader(t, nodes, func(leader, follower *testNode) error { return remove(leader, ctx, follower) })
			if voters := nodes[0].cluster.Voters(); err == nil || len(voters) != 3 {
				t.Fatalf("got %v and the voters %v, want %q", err, voters, want)
			}
			return strings.Contains(err.Error(), want)
		})
	}
	refused("is alive", (*testNode).removeVoter)
	nodes[2].stop()
	nodes = nodes[:2]
	refused("voter c is missing", (*testNode).removeNode)
	refused("too few to elect", (*testNode).removeVoter)
}

func TestLeaderHandsOverInsteadOfRemovingItself(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", 1)
	b := startNode(t, "b", 1, a.gossip)
	waitFor(t, "a standby", func() bool { return len(b.cluster.Standbys()) == 1 })
	wantError(t, a.removeNode(t.Context(), a), "leadership")
	if state := a.fsm.Setting(raftfsm.SettingRemoved(a.cfg.NodeID)); state != "" {
		t.Errorf("the leader has marked itself as %s", state)
	}
}
