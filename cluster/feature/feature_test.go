package feature

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestWhichOldNodesHoldUpAFeature(t *testing.T) {
	const allowed, upgrade, remove = "<nil>", "upgrade all nodes first", "upgrade or remove it first"
	current := &pb.Node{Name: "n1", Capabilities: Names()}
	for _, c := range []struct {
		old               *pb.Node
		usually, withData string
	}{
		{&pb.Node{State: pb.NodeState_NODE_STATE_ACTIVE}, upgrade, upgrade},
		{&pb.Node{State: pb.NodeState_NODE_STATE_DRAINING}, upgrade, upgrade},
		{&pb.Node{State: pb.NodeState_NODE_STATE_LOST}, allowed, remove},
		{&pb.Node{State: pb.NodeState_NODE_STATE_ACTIVE, GivenUp: true}, allowed, remove},
		{&pb.Node{State: pb.NodeState_NODE_STATE_LEFT}, allowed, allowed},
	} {
		for f, want := range map[Feature]string{Secrets: c.usually, VolumeFolders: c.withData} {
			if got := fmt.Sprint(f.Require(current, c.old)); !strings.Contains(got, want) {
				t.Errorf("%s beside the old node {%v}: %s, want %s", f.Text, c.old, got, want)
			}
		}
	}
}

// A released leader or command line takes a node without one of these names for an old one.
func TestNodesRegisterTheReleasedNames(t *testing.T) {
	for name := range strings.FieldsSeq(`schedule static secrets route-rules release-steps exact-routes proofs spin workers
		private-subjects processes logbook alerts objects grant-proofs measured-memory exec previews projects backups app-data
		restores small-blobs blob-contents-in-s3 dns-records`) {
		if !slices.Contains(Names(), name) {
			t.Errorf("nodes don't register %s", name)
		}
	}
}
