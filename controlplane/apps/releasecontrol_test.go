package apps

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestMaintenanceIsAcknowledgedOnlyIfAllNodesHaveIt(t *testing.T) {
	r, req := servesShop(t), &pb.SetMaintenanceRequest{App: "shop", On: true}
	r.Refuses("no app has the name", &pb.SetMaintenanceRequest{App: "blog", On: true})
	r.Others.Down.Store(true)
	r.Fails("have not confirmed it", req)
	r.Others.Down.Store(false)
	r.Accepts(req)
}
