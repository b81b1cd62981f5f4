package operator

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Clients repeat a call after this code, and then reach the leader.
func TestFollowerDecidesNothing(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	leader, n := twoNodes(t)
	ofLaterVersion := &pb.Snapshot{Version: snapshotVersion + 1} // the leader may have been upgraded
	for call, err := range map[string]error{
		"SaveSnapshot":         errorOf(n.SaveSnapshot(ctx, nil)),
		"RestoreSnapshot":      errorOf(n.RestoreSnapshot(ctx, &pb.RestoreSnapshotRequest{Snapshot: ofLaterVersion})),
		"ExportApps":           errorOf(n.ExportApps(ctx, nil)),
		"TrackBootstrap":       errorOf(n.TrackBootstrap(ctx, nil)),
		"FoundGroups":          errorOf(n.FoundGroups(ctx, nil)),
		"RemoveNode":           errorOf(n.RemoveNode(ctx, &pb.RemoveNodeRequest{Node: "not known here yet"})),
		"RemoveVoter":          n.removeVoter(ctx, leader),
		"TransferLeadership":   errorOf(n.TransferLeadership(ctx, &pb.TransferLeadershipRequest{To: "other", Direct: true})),
		"the end of a removal": n.awaitData(ctx, cluster.Member{NodeID: "gone"}),
	} {
		if rpc.CodeOf(err) != rpc.NoLeader {
			t.Errorf("%s: %v", call, err)
		}
	}
}
