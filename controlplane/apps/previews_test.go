package apps

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestExpiryRemovesOnlyPreviews(t *testing.T) {
	for _, c := range []struct {
		what, of      string
		left, ahead   time.Duration
		removes, kept bool
	}{
		{"a fresh preview", "shop", time.Hour, 0, false, true},
		{"an expired one", "shop", -time.Hour, 0, true, true},
		{"one that has expired only by the leader's clock", "shop", -time.Hour, 2 * time.Hour, false, true},
		{"a real app that an earlier version has deployed over one", "", -time.Hour, 0, false, false},
	} {
		n := serves(t)
		n.s.services.cfg.Clock = clocktest.Ahead(c.ahead)
		p := &pb.Preview{App: "shop-1", Of: "shop", State: pb.Preview_STATE_READY, ExpiresAt: timestamppb.New(time.Now().Add(c.left))}
		for _, err := range []error{
			n.Apply(raftfsm.PutPreview(p)),
			n.Apply(raftfsm.PutRelease(&pb.Release{
				App: "shop-1", Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED,
				Components: []*pb.Component{{Name: "web", Spec: &pb.InstanceSpec{Name: "shop-1.web", PreviewOf: c.of}}},
			})),
			n.s.services.removeIfDue(n.apps, p),
			n.s.services.removeIfDue(n.apps, n.FSM.Preview("shop-1")),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if r, p := n.FSM.Releases("shop-1")[0], n.FSM.Preview("shop-1"); r.GetRemoval() != c.removes || (p != nil) != c.kept {
			t.Errorf("%s has the release %v and the record %v", c.what, r, p)
		}
	}
}

func TestPreviewGivesATokenNothingElseWithItsName(t *testing.T) {
	n, apps, began := serves(t), scope.Apps{"shop"}, timestamppb.Now()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(n.apps.putNewPreview(&pb.Preview{App: "shop-1", Of: "shop"}))
	must(n.Apply(raftfsm.PutRelease(&pb.Release{App: "shop-1", Number: 1, StartedAt: began})))
	for id, backend := range map[string]string{"kv": "redis://127.0.0.1", "blob": "s3://bucket"} {
		p := &pb.Provider{ProviderId: id, ProviderType: id, Config: map[string]string{"backend": backend}}
		rig.Write(t, n.FSM, &pb.Command{Op: &pb.Command_PutProvider{PutProvider: &pb.PutProvider{Provider: p}}})
	}
	asks := func(req any) error { return scope.Calls{Metadata: n.FSM}.Request(&pb.User{Apps: apps}, req) }
	deploys := func(app string, spec *pb.InstanceSpec) error {
		routed := []*pb.Instance{{Spec: &pb.InstanceSpec{App: "shop-1", Http: []*pb.HTTPRoute{{Host: "shop-1.localhost"}}}}}
		return apps.CheckRealRelease(n.FSM, &pb.Release{App: app, Components: []*pb.Component{{Spec: spec}}}, nil, routed)
	}
	key := &pb.GetKeyRequest{Target: &pb.KeyTarget{ProviderId: "kv", Bucket: "shop-1.a"}}
	for what, err := range map[string]error{
		"a real app":          deploys("shop-1", &pb.InstanceSpec{}),
		"jobs for production": deploys("shop", &pb.InstanceSpec{Queue: "shop-1/mail"}),
		"outside keys":        asks(key),
		"outside blobs":       asks(&pb.HeadBlobRequest{Target: &pb.BlobTarget{ProviderId: "blob", Bucket: "shop-1"}}),
		"a former instance": scope.Calls{Metadata: n.FSM}.Response(&pb.User{Apps: apps},
			&pb.QueryInstanceResponse{Instance: &pb.Instance{Spec: &pb.InstanceSpec{App: "shop-1"}}}),
	} {
		if err == nil {
			t.Errorf("the token gets %s", what)
		}
	}
	must(deploys("shop", &pb.InstanceSpec{Http: []*pb.HTTPRoute{{Path: "/"}}}))
	must(n.Apply(raftfsm.PutPreviewRules("shop", &pb.PreviewRules{Providers: []string{"kv"}})))
	must(asks(key))

	search := &pb.SearchLogsRequest{App: "shop-1"}
	n.s.apps.HideFormerApp(apps, search)
	if !search.GetSince().AsTime().Equal(began.AsTime()) {
		t.Errorf("the token searches %v", search)
	}
}

func TestTokenOwnsOnlyThePreviewsOfItsApp(t *testing.T) {
	n := serves(t)
	if err := n.apps.putNewPreview(&pb.Preview{App: "shop-1", Of: "shop"}); err != nil {
		t.Fatal(err)
	}
	for token, want := range map[string]bool{"shop": true, "shop/previews": true, "blog": false, "blog/previews": false} {
		if got := (scope.Apps{token}).WithPreviews(n.FSM).Own("shop-1"); got != want {
			t.Errorf("a token for %s owns the preview: got %t, want %t", token, got, want)
		}
	}
}

func TestPreviewKeepsASaltOfItsOwn(t *testing.T) {
	saltAfter := func(n served, app, id string) string {
		if err := n.apps.putNewPreview(&pb.Preview{App: app, PreviewId: id}); err != nil {
			t.Fatal(err)
		}
		return previewSalt(n.FSM, "shop-1").GetValue()
	}
	n := serves(t)
	salt := saltAfter(n, "shop-1", "a")
	if saltAfter(n, "shop-2", "b") != salt {
		t.Error("another preview has changed the salt")
	}
	if saltAfter(n, "shop-1", "c") == salt || saltAfter(serves(t), "shop-1", "a") == salt {
		t.Error("a later preview or another cluster has the same salt")
	}
}

func TestDeployKeepsAPreviewWithinItsLimits(t *testing.T) {
	r := servesShop(t).AsUser("operator", "shop/previews")
	r.Refuses("can't have the secret", rig.DeployOf(rig.SpecOf("shop-1", rig.PreviewOfShop, rig.UsingSecret("shop.KEY"))))
	r.AsUser("admin").Refuses("is a preview of shop", rig.DeployOf(rig.SpecOf("shop-1")))
	r.PutPreview(pb.Preview_STATE_REMOVING)
	r.Refuses("being cloned or removed", rig.DeployOf(rig.SpecOf("shop-1", rig.PreviewOfShop)))
	r.PutPreview(pb.Preview_STATE_READY)
	r.Accepts(rig.DeployOf(rig.SpecOf("shop-1", rig.PreviewOfShop)))
}

func TestPreviewTakesNoRequestsOfAnotherApp(t *testing.T) {
	r := servesShop(t)
	r.Runs(rig.SpecOf("blog", rig.ServingHost("*.localhost")))
	r.Refuses("would take requests", rig.DeployOf(rig.SpecOf("shop-1", rig.PreviewOfShop)))
	r.Refuses("would take requests", &pb.OpenPreviewRequest{App: "shop", Name: "2"})
	r.Refuses("would take requests", &pb.SetPreviewRulesRequest{App: "shop"})
	r.Accepts(&pb.SetPreviewRulesRequest{App: "shop", Rules: &pb.PreviewRules{Domain: "preview.test"}})
}

// The removal of a preview deletes everything with its name.
func TestNewPreviewNeedsAnUnusedName(t *testing.T) {
	r := servesShop(t)
	r.Put(raftfsm.PutRelease(rig.ReleaseOf(rig.SpecOf("shop-a"))))
	r.Put(raftfsm.PutSecret(&pb.Secret{Name: "shop-b.KEY", Value: "value"}))
	r.Runs(rig.SpecOf("shop-c"), rig.Grant("sql", "sql:database:shop-d"))
	r.Others.Databases.Store("shop-e", "shop-e")
	for name, use := range map[string]string{"a": "an app", "b": "secrets", "c": "instances", "d": "a permission", "e": "data"} {
		r.Refuses("in use for "+use, &pb.OpenPreviewRequest{App: "shop", Name: name, DryRun: true})
		r.Refuses("in use for "+use, &pb.OpenPreviewRequest{App: "shop", Name: name})
	}
	if (&previewService{services: r.s.services}).advance(t.Context(), r.apps, &pb.Preview{App: "shop-a", Of: "shop"}) == nil {
		t.Error("a preview has taken the name of an app that was deployed after the first check")
	}
	r.Accepts(&pb.OpenPreviewRequest{App: "shop", Name: "f"})
}

func TestOnlyRealAppsHavePreviewsAndRules(t *testing.T) {
	r := servesShop(t)
	r.Put(raftfsm.PutRelease(rig.ReleaseOf(rig.SpecOf("shop-1", rig.PreviewOfShop))))
	r.Refuses("is a preview itself", &pb.OpenPreviewRequest{App: "shop-1", Name: "2"})
	r.Refuses("no app has the name", &pb.OpenPreviewRequest{App: "blog", Name: "2"})
	r.Refuses("never reach",
		&pb.SetPreviewRulesRequest{App: "shop", Rules: &pb.PreviewRules{Permissions: []string{"http:app:*"}}})
	for app, kept := range map[string]bool{"shop": true, "blog": false} {
		r.Put(raftfsm.PutPreviewRules(app, &pb.PreviewRules{Domain: "preview.test"}))
		r.Accepts(&pb.SetPreviewRulesRequest{App: app})
		err := (&previewService{services: r.s.services}).dropRules(t.Context(), app)
		if rules := r.FSM.PreviewRules()[app]; (rules != nil) != kept || (err != nil) != kept {
			t.Errorf("after a reset, %s has the rules %v: %v", app, rules, err)
		}
	}
}

func TestRemovalOfAPreviewDeletesOnlyWhatIsItsOwn(t *testing.T) {
	r, kept := servesShop(t), map[string]bool{"shop-1.own": false, "shop-12": true, "shared": true}
	for name := range kept {
		r.Others.Databases.Store(name, "shop-1")
		r.Put(raftfsm.PutSecret(&pb.Secret{Name: name, Value: "value"}))
	}
	r.Put(raftfsm.PutSecret(&pb.Secret{Name: "shop-1.lent", Value: "value"}))
	r.Runs(rig.SpecOf("blog", rig.UsingSecret("shop-1.lent")))
	r.PutPreview(pb.Preview_STATE_REMOVING)
	if err := r.s.services.removeIfDue(r.apps, r.FSM.Preview("shop-1")); err != nil || r.FSM.Preview("shop-1") != nil {
		t.Fatalf("the preview stays: %v", err)
	}
	for name, want := range kept {
		if database, secret := rig.HasKey(&r.Others.Databases, name), r.FSM.Secret(name) != nil; database != want ||
			secret != want {
			t.Errorf("%s: the database is kept: %t, the secret is kept: %t", name, database, secret)
		}
	}
	r.Refuses("is used by blog.web", &pb.RemoveSecretRequest{Name: "shop-1.lent"})
}

func TestDataOfAPreviewStaysWhileOthersMayUseIt(t *testing.T) {
	r := servesShop(t)
	r.Others.Databases.Store("shop-1", "shop-1")
	r.PutPreview(pb.Preview_STATE_REMOVING)
	p, deploy := r.FSM.Preview("shop-1"), rig.ReleaseOf(rig.SpecOf("shop-1", rig.PreviewOfShop))
	rig.WriteRestore(t, r.s.View, &pb.Restore{App: "shop-1", Phase: pb.Restore_PHASE_CHANGING})
	if err := r.s.services.removeIfDue(r.apps, p); err != nil || !rig.HasKey(&r.Others.Databases, "shop-1") {
		t.Fatalf("the removal doesn't wait for the clone: %v", err)
	}
	rig.WriteRestore(t, r.s.View, &pb.Restore{App: "shop-1", Phase: pb.Restore_PHASE_ENDED})
	deploy.State = pb.UpdateState_UPDATE_STATE_RUNNING
	r.Put(raftfsm.PutRelease(deploy))
	if err := r.s.services.removeIfDue(r.apps, p); err != nil || r.apps.rollouts.controlOf(deploy).canceled() == nil {
		t.Fatalf("the removal doesn't cancel the deploy: %v", err)
	}
	r.Raft.Deposed.Store(true)
	if err := r.s.services.deletePreviewData(t.Context(), p); err == nil || !rig.HasKey(&r.Others.Databases, "shop-1") {
		t.Errorf("a deposed leader deletes the data: %v", err)
	}
}

func TestPreviewIsReadyOnlyIfItsCloneHasSucceeded(t *testing.T) {
	for want, failure := range map[pb.Preview_State]*pb.StartFailure{pb.Preview_STATE_READY: nil, pb.Preview_STATE_REMOVING: {}} {
		r := servesShop(t)
		r.Others.Answer(&pb.WaitRestoreResponse{Restore: &pb.Restore{Phase: pb.Restore_PHASE_ENDED, Failure: failure}})
		err := r.Call(&pb.OpenPreviewRequest{App: "shop", Name: "2"})
		if p := r.FSM.Preview("shop-2"); p.GetState() != want || (err == nil) != (failure == nil) {
			t.Errorf("got %v and %v, want %v", p, err, want)
		}
	}
}

func TestOnlyARealCloneKeepsTheNamesOfStores(t *testing.T) {
	for app, want := range map[string]bool{"shop-1": false, "copy": true} {
		r := servesShop(t)
		err := r.apps.restores.CopyStoreNames(t.Context(), &pb.Restore{App: app, Source: "shop"})
		if kept := rig.HasKey(&r.Others.Called, "SetStoreNames"); err != nil || kept != want {
			t.Errorf("%s: kept is %t: %v", app, kept, err)
		}
	}
}
