package operator

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestTransferIsConfirmedOnlyIfTheChosenNodeLeads(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), startNode(t, "a", 1)
	must(t, errorOf(n.waitLeader(ctx, "a", cluster.Leadership{})))
	wantError(t, errorOf(n.waitLeader(ctx, "b", cluster.Leadership{})), "a has won the election instead")
	must(t, errorOf(n.HandOverGroup(ctx, &pb.HandOverGroupRequest{Group: "metadata", ToId: n.cfg.NodeID})))
	wantError(t, errorOf(n.HandOverGroup(ctx, &pb.HandOverGroupRequest{Group: "keys", ToId: n.cfg.NodeID})), "does not lead")
}
