package controlplane

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A node that shut down kept leading the databases until its last instance had moved. Its objects
// had no instance meanwhile, for up to 25 seconds.
func TestNodeThatGivesUpItsInstancesRefusesObjects(t *testing.T) {
	for state, want := range map[pb.NodeState]bool{
		pb.NodeState_NODE_STATE_ACTIVE: false, pb.NodeState_NODE_STATE_DRAINING: true, pb.NodeState_NODE_STATE_LEFT: true,
	} {
		r := servesShop(t)
		rig.Write(t, r.FSM, &pb.Command{Op: &pb.Command_SetNodeState{SetNodeState: &pb.SetNodeState{NodeId: "n2", State: state}}})
		if r.s.RefusesObjects("n2") {
			t.Errorf("%s refuses objects, although the cluster has none", state)
		}
		r.Runs(rig.SpecOf("shop",
			&pb.InstanceSpec{Objects: map[string]string{"ROOMS": "Room"}, Http: []*pb.HTTPRoute{{Path: "/"}}}))
		if got := r.s.RefusesObjects("n2"); got != want {
			t.Errorf("%s refuses objects: %t, want %t", state, got, want)
		}
	}
}
