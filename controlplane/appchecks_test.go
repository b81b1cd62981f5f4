package controlplane

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// Only instances counted, so another app could take a host during a restore, and keep it.
func TestReleasesOwnRoutesWithoutInstances(t *testing.T) {
	const succeeded = pb.UpdateState_UPDATE_STATE_SUCCEEDED
	web := func(app, path string) []*pb.Component {
		return []*pb.Component{{Name: "web", Count: 1, Spec: &pb.InstanceSpec{
			Name: app + ".web", ModuleHash: once("", 1, 1).GetSpec().GetModuleHash(),
			Http: []*pb.HTTPRoute{{Host: "shop.test", Path: path}},
		}}}
	}
	for what, shop := range map[string]*pb.Release{
		"stopped":  {State: succeeded},
		"paused":   {State: succeeded, Cause: release.Pause},
		"starting": {State: pb.UpdateState_UPDATE_STATE_RUNNING},
		"failed":   {State: pb.UpdateState_UPDATE_STATE_FAILED},
	} {
		s, _, _ := leads(t)
		shop.App, shop.Number, shop.Components = "shop", 1, web("shop", "/")
		cmd, err := raftfsm.PutRelease(shop)
		if err != nil {
			t.Fatal(err)
		}
		write(t, s.fsm, cmd)
		deploy := func(h release.History) error {
			return (&appService{server: s}).complete(t.Context(), h, &pb.Release{App: "blog", Components: web("blog", "/")})
		}
		if err := deploy(nil); (err == nil) != (what == "failed") {
			t.Errorf("%s: a deploy with its route returns %v", what, err)
		}
		if err := deploy(release.History{{State: succeeded, Components: web("blog", "/")}}); err != nil {
			t.Errorf("%s: an app can't keep a route that it has: %v", what, err)
		}
		claimed := s.apps.claims(func(*pb.Release) bool { return true }, nil)
		err = scope.Apps{"blog"}.CheckRelease(&pb.Release{Components: web("blog", "/login")}, nil, claimed)
		if (err == nil) != (what == "failed") {
			t.Errorf("%s: a path on its host returns %v", what, err)
		}
		if err := s.apps.checkRoutes(nil, web("other", "/")[0].GetSpec()); (err != nil) != (what == "paused") {
			t.Errorf("%s: a start with its route returns %v", what, err)
		}
	}
}
