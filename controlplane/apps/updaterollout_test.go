package apps

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// An old instance ended while the undo was starting others. The undo then stopped the new instance,
// too, and the name had one instance less for good.
func TestUndoStopsANewInstanceOnlyWhileTheOldOneStays(t *testing.T) {
	for _, meanwhile := range []string{"stays", "is being stopped", "has ended"} {
		r := servesShop(t)
		oldID := r.Runs(rig.SpecOf("blog"))
		old := r.s.Ledger.Get(oldID)
		r.Runs(rig.SpecOf("blog", &pb.InstanceSpec{UpdateId: rig.OnceID, Replaces: []string{oldID}, Previous: old.GetSpec()}))
		undo := updateUndo{
			&updateRollout{r.apps.rollouts, &pb.Update{UpdateId: rig.OnceID, Name: "blog.web"}, r.apps.rollouts.log},
		}
		var part rollout.Part
		undo.Look(&part)
		switch meanwhile {
		case "is being stopped":
			undo.plans.StopsBegan([]*pb.Instance{old})
		case "has ended":
			ended := rig.Instance(oldID, "n1", 1, 2, pb.InstanceStatus_INSTANCE_STATUS_STOPPED)
			ended.Spec = old.GetSpec()
			r.s.Ledger.Heard(ended)
		}
		undo.Send(t.Context(), rollout.Orders{Stops: part.Step.First})
		if stopped := rig.HasKey(&r.Others.Called, "StopInstance"); stopped != (meanwhile == "stays") {
			t.Errorf("the old instance %s, and the new one was stopped: %t", meanwhile, stopped)
		}
	}
}
