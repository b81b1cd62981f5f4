package controlplane

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestUpdateWaitsForTheCommandThatHasTheVolume(t *testing.T) {
	r := servesShop(t)
	r.Runs(rig.SpecOf("shop", rig.WithVolume, rig.Restarted))
	r.Runs(rig.SpecOf("shop", rig.WithVolume, &pb.InstanceSpec{Name: "shop.web.exec", Exec: true, ActsFor: "shop.web"}))
	r.Refuses("has the volume of shop.web", rig.ScalingOf("shop.web"))
}

func TestUpdateNeedsInstancesAndARollbackAnEarlierVersion(t *testing.T) {
	r := servesShop(t)
	r.Refuses("no instance with the name", rig.ScalingOf("blog.web"))
	r.Runs(rig.SpecOf("blog"))
	r.Refuses("nothing to return to",
		&pb.UpdateInstancesRequest{Update: &pb.Update{UpdateId: rig.OnceID, Name: "blog.web", Rollback: true}})

}
