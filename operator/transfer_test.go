package operator

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

func TestTransferIsConfirmedOnlyIfTheChosenNodeLeads(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), startNode(t, "a", 1)
	must(t, errorOf(n.waitLeader(ctx, "a", cluster.Leadership{})))
	wantError(t, errorOf(n.waitLeader(ctx, "b", cluster.Leadership{})), "a has won the election instead")
	must(t, errorOf(n.HandOverGroup(ctx, &pb.HandOverGroupRequest{Group: "metadata", ToId: n.cfg.NodeID})))
	wantError(t, errorOf(n.HandOverGroup(ctx, &pb.HandOverGroupRequest{Group: "keys", ToId: n.cfg.NodeID})), "does not lead")
}

func TestLeadershipGoesOnlyToALiveVoter(t *testing.T) {
	t.Parallel()
	n, _ := twoNodes(t)
	for _, to := range []string{"", "other"} {
		_, err := n.TransferLeadership(t.Context(), &pb.TransferLeadershipRequest{To: to})
		if rpc.CodeOf(err) != rpc.InvalidRequest || n.leading() != nil {
			t.Errorf("to %q: %v, and then %v", to, err, n.leading())
		}
	}
}
