package node

import (
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestNewWaysToStoreAreUsedOnlyWhileAllNodesAreUpgraded(t *testing.T) {
	n := &node{fsm: raftfsm.New()}
	for _, features := range [][]string{nil, feature.Names(), nil} {
		put := &pb.PutNode{Node: &pb.Node{NodeId: "n", Name: "n", Capabilities: features}}
		raw, err := proto.Marshal(&pb.Command{Op: &pb.Command_PutNode{PutNode: put}})
		if err == nil {
			err, _ = n.fsm.Apply(&raft.Log{Data: raw}).(error)
		}
		if err != nil {
			t.Fatal(err)
		}
		for way, used := range map[string]bool{
			"syncs overlap": n.mayOverlap(), "commits are early": n.mayCommitEarly(), "histories get thin": n.previewsForThinning() != nil,
		} {
			if used != (features != nil) {
				t.Errorf("with %d features, %s: %t", len(features), way, used)
			}
		}
	}
}
