package operator

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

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
	a.data.fault.Store("small disks")
	waitFor(t, "the disk to be measured", func() bool { return a.cluster.TooSmall(b.cfg.NodeID) })
	wantError(t, a.removeNode(ctx, a), "no node can take the vote")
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

func TestNodeStaysUntilItsInstancesAndVotesHaveMoved(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	ctx, id := t.Context(), a.cfg.NodeID
	registered := &pb.PutNode{Node: &pb.Node{NodeId: b.cfg.NodeID, Name: b.cfg.NodeName}}
	must(t, a.cluster.Apply(ctx, &pb.Command{Op: &pb.Command_PutNode{PutNode: registered}}))
	drained := &pb.DrainNodeResponse{}
	must(t, prototext.Unmarshal([]byte("unmoved {}"), drained))
	a.cfg.Drain = func(context.Context, *pb.DrainNodeRequest) (*pb.DrainNodeResponse, error) { return drained, nil }
	stays := func(err error) {
		t.Helper()
		if state := a.fsm.Setting(raftfsm.SettingRemoved(b.cfg.NodeID)); err == nil || state == raftfsm.Removed {
			t.Fatalf("got %v, and the node is %q", err, state)
		}
	}
	waitFor(t, "the node to answer", func() bool { return a.askHolders(ctx, a.cluster.Members())[b.cfg.NodeID] != nil })
	stays(a.removeNode(ctx, b))

	drained.Reset()
	a.foundKeys(t, id)
	a.data.copy.Store(&pb.DataCopy{LeaderId: id, VoterIds: []string{id, b.cfg.NodeID}})
	brief, cancel := context.WithTimeout(ctx, 2*censusSoon)
	defer cancel()
	stays(a.removeNode(brief, b))

	a.data.copy.Store(&pb.DataCopy{LeaderId: id, VoterIds: []string{id}})
	must(t, a.removeNode(ctx, b))
}
