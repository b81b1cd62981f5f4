package apps

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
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
			Name: app + ".web", ModuleHash: rig.Once("", 1, 1).GetSpec().GetModuleHash(),
			Http: []*pb.HTTPRoute{{Host: "shop.test", Path: path}},
		}}}
	}
	for what, shop := range map[string]*pb.Release{
		"stopped":  {State: succeeded},
		"paused":   {State: succeeded, Cause: release.Pause},
		"starting": {State: pb.UpdateState_UPDATE_STATE_RUNNING},
		"failed":   {State: pb.UpdateState_UPDATE_STATE_FAILED},
	} {
		s, _ := leads(t)
		shop.App, shop.Number, shop.Components = "shop", 1, web("shop", "/")
		cmd, err := raftfsm.PutRelease(shop)
		if err != nil {
			t.Fatal(err)
		}
		rig.Write(t, s.FSM, cmd)
		deploy := func(h release.History) error {
			return (&appService{services: s.services}).complete(t.Context(),
				h, &pb.Release{App: "blog", Components: web("blog", "/")})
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
		if err := s.apps.CheckRoutes(nil, web("other", "/")[0].GetSpec()); (err != nil) != (what == "paused") {
			t.Errorf("%s: a start with its route returns %v", what, err)
		}
	}
}

func TestRepairsAndRestoresWaitForAnUpdate(t *testing.T) {
	for what, begin := range map[string]func(served) error{
		"a repair": func(r served) error { return r.apps.rollouts.repairApp("shop", true) },
		"a pause": func(r served) error {
			return r.apps.restores.Release(&pb.Release{App: "shop", Cause: release.Pause}, 0)
		},
	} {
		r := servesShop(t)
		r.Put(raftfsm.PutUpdate(&pb.Update{Name: "shop.web", State: pb.UpdateState_UPDATE_STATE_RUNNING}))
		if err := begin(r); err == nil || len(r.FSM.Releases("shop")) != 1 {
			t.Errorf("%s begins during the update: %v", what, err)
		}
		rig.Write(t, r.FSM, raftfsm.DropUpdate("shop.web"))
		if err := begin(r); err != nil || len(r.FSM.Releases("shop")) != 2 {
			t.Errorf("%s doesn't begin after the update: %v", what, err)
		}
	}
}

func TestAppGetsNoReleaseFromAnUnchangedOrContradictoryDeploy(t *testing.T) {
	r, deploy := servesShop(t), rig.DeployOf(rig.SpecOf("blog"))
	r.Accepts(deploy)
	first := r.FSM.Releases("blog")[0]
	first.State = pb.UpdateState_UPDATE_STATE_SUCCEEDED
	r.Put(raftfsm.PutRelease(first))
	r.Runs(first.GetComponents()[0].GetSpec())
	r.Refuses("set only one", &pb.StartReleaseRequest{App: "blog", ReleaseId: rig.OnceID, Removal: true, RollbackTo: new(uint32)})
	r.Refuses("set only one", &pb.StartReleaseRequest{App: "blog", ReleaseId: rig.OnceID, Removal: true, Pause: true})
	r.Refuses("must have the name",
		&pb.StartReleaseRequest{App: "wiki", ReleaseId: rig.OnceID, Components: deploy.GetComponents()})
	r.Accepts(rig.DeployOf(rig.SpecOf("blog")))
	if all := r.FSM.Releases("blog"); len(all) != 1 {
		t.Errorf("the releases are %v", all)
	}
}

func TestAppDoesNotReturnToADeletedModule(t *testing.T) {
	r, at := servesShop(t), timestamppb.New(time.Now().Add(time.Nanosecond))
	for n := range uint32(release.KeptModules) {
		later := rig.ReleaseOf(rig.SpecOf("shop", rig.AnotherModule))
		later.Number, later.StartedAt = n+2, at
		r.Put(raftfsm.PutRelease(later))
	}
	rollback := &pb.StartReleaseRequest{App: "shop", ReleaseId: rig.OnceID, RollbackTo: new(uint32(1))}
	r.Refuses("releases are kept", rollback)
	r.Refuses("releases are kept", &pb.StartRestoreRequest{App: "shop", RestoreId: rig.OnceID, At: at, WithRelease: true})
	r.Others.Answer(&pb.ListModulesResponse{Modules: []*pb.Module{{ModuleHash: rig.SpecOf("shop").GetModuleHash()}}})
	r.Accepts(rollback)
}
