package controlplane

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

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
			return (&appService{services: s.services}).complete(t.Context(), h, &pb.Release{App: "blog", Components: web("blog", "/")})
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

func TestDeployGetsNothingOfAnotherApp(t *testing.T) {
	r := servesShop(t)
	r.runs(specOf("shop", servingHost("shop.test")))
	rival := specOf("blog", servingHost("shop.test"))
	r.refuses("shop.test", deployOf(rival))
	r.refuses("shop.test", &pb.StartInstanceRequest{InstanceIds: []string{onceID}, Spec: rival})
	r.asUser("operator", "blog").refuses("the secret shop.KEY", deployOf(specOf("blog", usingSecret("shop.KEY"))))
	r.asUser("operator").accepts(deployOf(specOf("blog", usingSecret("shop.KEY"))))
}

func TestModuleOfAnAppIsNotRemoved(t *testing.T) {
	r := servesShop(t)
	r.refuses("shop", &pb.RemoveModuleRequest{Ref: specOf("shop").GetModuleHash()})
	if hasKey(&r.others.called, "DropModule") {
		t.Error("the nodes were told to delete it")
	}
}

func TestChangesOfAnAppExcludeEachOther(t *testing.T) {
	r, next := servesShop(t), releaseOf(specOf("shop"))
	update := &pb.UpdateInstancesRequest{Update: &pb.Update{UpdateId: onceID, Name: "shop.web", Count: 2}}
	next.Number, next.Cause = 2, release.Pause
	r.put(raftfsm.PutRelease(next))
	r.refuses(pausedAdvice(next), deployOf(specOf("shop")))
	r.refuses(pausedAdvice(next), &pb.StartExecRequest{App: "shop", ExecId: onceID})
	r.refuses(pausedAdvice(next), &pb.StartReleaseRequest{App: "shop", ReleaseId: onceID, Restart: new(string)})
	r.refuses("may be mixed", &pb.StartReleaseRequest{App: "shop", ReleaseId: onceID, Resume: "an earlier pause"})

	next.Cause, next.Removal, next.State = 0, true, pb.UpdateState_UPDATE_STATE_RUNNING
	next.Changes = []*pb.Change{{Component: "web"}}
	r.put(raftfsm.PutRelease(next))
	r.refuses("can't be undone", &pb.CancelReleaseRequest{App: "shop", ReleaseId: next.GetReleaseId()})
	r.refuses("is removing shop", update)
	r.put(raftfsm.PutUpdate(&pb.Update{Name: "shop.web", State: pb.UpdateState_UPDATE_STATE_RUNNING}))
	r.refuses("by somebody else", update)

	r.recovery.forget("n1")
	r.began = time.Now()
	r.refuses("still asking the nodes", deployOf(specOf("blog")))
}

func TestRepairsAndRestoresWaitForAnUpdate(t *testing.T) {
	for what, begin := range map[string]func(served) error{
		"a repair": func(r served) error { return r.apps.rollouts.repairApp("shop", true) },
		"a pause": func(r served) error {
			return r.apps.restores.Release(&pb.Release{App: "shop", Cause: release.Pause}, 0)
		},
	} {
		r := servesShop(t)
		r.put(raftfsm.PutUpdate(&pb.Update{Name: "shop.web", State: pb.UpdateState_UPDATE_STATE_RUNNING}))
		if err := begin(r); err == nil || len(r.fsm.Releases("shop")) != 1 {
			t.Errorf("%s begins during the update: %v", what, err)
		}
		write(t, r.fsm, raftfsm.DropUpdate("shop.web"))
		if err := begin(r); err != nil || len(r.fsm.Releases("shop")) != 2 {
			t.Errorf("%s doesn't begin after the update: %v", what, err)
		}
	}
}

func TestAppGetsNoReleaseFromAnUnchangedOrContradictoryDeploy(t *testing.T) {
	r, deploy := servesShop(t), deployOf(specOf("blog"))
	r.accepts(deploy)
	first := r.fsm.Releases("blog")[0]
	first.State = pb.UpdateState_UPDATE_STATE_SUCCEEDED
	r.put(raftfsm.PutRelease(first))
	r.runs(first.GetComponents()[0].GetSpec())
	r.refuses("set only one", &pb.StartReleaseRequest{App: "blog", ReleaseId: onceID, Removal: true, RollbackTo: new(uint32)})
	r.refuses("set only one", &pb.StartReleaseRequest{App: "blog", ReleaseId: onceID, Removal: true, Pause: true})
	r.refuses("must have the name", &pb.StartReleaseRequest{App: "wiki", ReleaseId: onceID, Components: deploy.GetComponents()})
	r.accepts(deployOf(specOf("blog")))
	if all := r.fsm.Releases("blog"); len(all) != 1 {
		t.Errorf("the releases are %v", all)
	}
}

var anotherModule = &pb.InstanceSpec{ModuleHash: "sha256:" + strings.Repeat("1", 64)}

func TestAppDoesNotReturnToADeletedModule(t *testing.T) {
	r, at := servesShop(t), timestamppb.New(time.Now().Add(time.Nanosecond))
	for n := range uint32(release.KeptModules) {
		later := releaseOf(specOf("shop", anotherModule))
		later.Number, later.StartedAt = n+2, at
		r.put(raftfsm.PutRelease(later))
	}
	rollback := &pb.StartReleaseRequest{App: "shop", ReleaseId: onceID, RollbackTo: new(uint32(1))}
	r.refuses("releases are kept", rollback)
	r.refuses("releases are kept", &pb.StartRestoreRequest{App: "shop", RestoreId: onceID, At: at, WithRelease: true})
	r.others.answer(&pb.ListModulesResponse{Modules: []*pb.Module{{ModuleHash: specOf("shop").GetModuleHash()}}})
	r.accepts(rollback)
}
