package apps

import (
	"testing"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestUpdateIsAcknowledgedOnlyWithItsOwnResult(t *testing.T) {
	r := servesShop(t)
	later := &pb.Update{UpdateId: uuid.NewString(), Name: "blog.web", State: pb.UpdateState_UPDATE_STATE_SUCCEEDED}
	r.Put(raftfsm.PutUpdate(later))
	for _, u := range []*pb.Update{rig.ScalingOf("blog.web").GetUpdate(), later} {
		if result, err := r.apps.updater.awaitUpdate(t.Context(), u); (err == nil) != (u == later) {
			t.Errorf("%v has the result %v, %v", u, result, err)
		}
	}
}
