package controlplane

import (
	"testing"
	"testing/synctest"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestNodeCannotFillTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, _ := leads(t)
		node := &pb.Node{NodeId: uuid.NewString(), Name: "greedy", KeyHash: make([]byte, 1<<20), Capabilities: feature.Names()}
		if _, err := s.RegisterNode(t.Context(), &pb.RegisterNodeRequest{Node: node}); rpc.CodeOf(err) != rpc.InvalidRequest {
			t.Errorf("a registration of 1 MiB: %v", err)
		}
	})
}

func TestForeignCopiedAndRemovedNodesCannotRegister(t *testing.T) {
	r, node := servesShop(t), &pb.Node{NodeId: rig.OnceID, Name: "n4", GossipAddr: "here", Capabilities: feature.Names()}
	r.Raft.Nodes = append(r.Raft.Nodes, cluster.Member{NodeID: rig.OnceID, Name: "n4", GossipAddr: "here", State: "alive"})
	r.Refuses("belongs to cluster other", &pb.RegisterNodeRequest{Node: node, ClusterId: "other"})
	r.Accepts(&pb.RegisterNodeRequest{Node: node})
	copied := &pb.Node{NodeId: rig.OnceID, Name: "n4", GossipAddr: "copy", Capabilities: feature.Names()}
	r.Refuses("here", &pb.RegisterNodeRequest{Node: copied})
	rig.Write(t, r.FSM, raftfsm.PutSetting(raftfsm.SettingRemoved(rig.OnceID), raftfsm.Removed))
	r.Refuses("was removed", &pb.RegisterNodeRequest{Node: node})
}

func TestNodeThatAnUpgradeHasMissedCannotRegister(t *testing.T) {
	r, node := servesShop(t), &pb.Node{NodeId: rig.OnceID, Name: "n4", Capabilities: []string{"proofs", "one-sync"}}
	r.Refuses("node n4 runs a version before 0.7", &pb.RegisterNodeRequest{Node: node})
	node.Capabilities = append(node.Capabilities, "scale")
	r.Accepts(&pb.RegisterNodeRequest{Node: node})
}

// The metadata may be from a snapshot. The node would refuse orders with its earlier epoch.
func TestLeaderAdoptsTheLaterEpochOfANode(t *testing.T) {
	r := servesShop(t)
	r.Accepts(&pb.RegisterNodeRequest{Node: &pb.Node{NodeId: rig.OnceID, Name: "n4", Capabilities: feature.Names()}})
	r.Accepts(&pb.RegisterNodeRequest{Node: &pb.Node{NodeId: rig.OnceID, Name: "n4", Epoch: 3, Capabilities: feature.Names()}})
	if fence := r.FenceFor(rig.OnceID); fence.GetNodeEpoch() != 3 {
		t.Errorf("orders have the fence %v", fence)
	}
}
