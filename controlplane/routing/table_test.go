package routing

import (
	"slices"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRequestsGoToReplacementsThatRun(t *testing.T) {
	const starting, restarting = pb.InstanceStatus_INSTANCE_STATUS_STARTING, pb.InstanceStatus_INSTANCE_STATUS_RESTARTING
	for name, test := range map[string]struct {
		next *pb.Instance
		want string
	}{
		"starts":               {rig.Web("new", "n2", starting, "old"), "old"},
		"runs":                 {rig.Web("new", "n2", rig.Running, "old"), "new"},
		"was lost":             {rig.Web("new", "", restarting, "old"), "old"},
		"runs on a silent one": {rig.Web("new", "dead", rig.Running, "old"), "old"},
	} {
		t.Run(name, func(t *testing.T) {
			routes := routesOf([]*pb.Instance{rig.Web("old", "n1", rig.Running), test.next}, func(id string) cluster.Member {
				if id == "dead" {
					return cluster.Member{State: "dead"}
				}
				return cluster.Member{State: "alive"}
			})
			serves := func(to *pb.RouteTarget) bool { return to.GetInstanceId() == test.want }
			if len(routes) != 1 || !slices.ContainsFunc(routes[0].GetTargets(), serves) {
				t.Errorf("the routes are %v, want %s", routes, test.want)
			}
		})
	}
}

// Clients take "not found" for an answer, and don't try again.
func TestRoutesStayWhileInstancesMove(t *testing.T) {
	first := rig.Web("web", "n1", pb.InstanceStatus_INSTANCE_STATUS_STARTING)
	moving := rig.Web("web", "", pb.InstanceStatus_INSTANCE_STATUS_RESTARTING)
	moving.Generation = 2
	alive := func(string) cluster.Member { return cluster.Member{State: "alive"} }
	if routes := routesOf([]*pb.Instance{first}, alive); len(routes) != 0 {
		t.Errorf("an instance that has never run has the routes %v", routes)
	}
	routes := routesOf([]*pb.Instance{moving}, alive)
	if len(routes) != 1 || len(routes[0].GetTargets()) != 0 {
		t.Errorf("the routes are %v, want one without a target", routes)
	}
}
