package controlplane

import (
	"testing"
	"time"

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

	delete(r.recovery.answered, "n1")
	r.began = time.Now()
	r.refuses("still asking the nodes", deployOf(specOf("blog")))
}
