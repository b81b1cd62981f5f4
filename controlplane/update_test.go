package controlplane

import (
	"testing"

	"github.com/google/uuid"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestUpdateWaitsForTheCommandThatHasTheVolume(t *testing.T) {
	r := servesShop(t)
	r.runs(specOf("shop", withVolume, restarted))
	r.runs(specOf("shop", withVolume, &pb.InstanceSpec{Name: "shop.web.exec", Exec: true, ActsFor: "shop.web"}))
	r.refuses("has the volume of shop.web", scalingOf("shop.web"))
}

func TestUpdateIsAcknowledgedOnlyWithItsOwnResult(t *testing.T) {
	r := servesShop(t)
	r.refuses("no instance with the name", scalingOf("blog.web"))
	r.runs(specOf("blog"))
	r.refuses("nothing to return to",
		&pb.UpdateInstancesRequest{Update: &pb.Update{UpdateId: onceID, Name: "blog.web", Rollback: true}})

	later := &pb.Update{UpdateId: uuid.NewString(), Name: "blog.web", State: pb.UpdateState_UPDATE_STATE_SUCCEEDED}
	r.put(raftfsm.PutUpdate(later))
	for _, u := range []*pb.Update{scalingOf("blog.web").GetUpdate(), later} {
		if result, err := r.apps.updater.awaitUpdate(t.Context(), u); (err == nil) != (u == later) {
			t.Errorf("%v has the result %v, %v", u, result, err)
		}
	}
}
