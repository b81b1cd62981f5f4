package controlplane

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func TestExpiryRemovesOnlyPreviews(t *testing.T) {
	for _, c := range []struct {
		what, of      string
		left          time.Duration
		removes, kept bool
	}{
		{"a fresh preview", "shop", time.Hour, false, true},
		{"an expired one", "shop", -time.Hour, true, true},
		{"a real app that an earlier version has deployed over one", "", -time.Hour, false, false},
	} {
		n := leadsWithOlder(t)
		p := &pb.Preview{App: "shop-1", Of: "shop", State: pb.Preview_STATE_READY, ExpiresAt: timestamppb.New(time.Now().Add(c.left))}
		for _, err := range []error{
			n.apply(raftfsm.PutPreview(p)),
			n.apply(raftfsm.PutRelease(&pb.Release{
				App: "shop-1", Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED,
				Components: []*pb.Component{{Name: "web", Spec: &pb.InstanceSpec{Name: "shop-1.web", PreviewOf: c.of}}},
			})),
			n.s.removeIfDue(n.lead, p),
			n.s.removeIfDue(n.lead, n.fsm.Preview("shop-1")),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		if r, p := n.fsm.Releases("shop-1")[0], n.fsm.Preview("shop-1"); r.GetRemoval() != c.removes || (p != nil) != c.kept {
			t.Errorf("%s has the release %v and the record %v", c.what, r, p)
		}
	}
}

func TestPreviewsWaitForTheUpgradeOfAllNodes(t *testing.T) {
	n := leadsWithOlder(t)
	if err := n.apply(raftfsm.PutRelease(&pb.Release{App: "shop", Number: 1})); err != nil {
		t.Fatal(err)
	}
	_, err := (&previewService{server: n.s}).OpenPreview(t.Context(), &pb.OpenPreviewRequest{App: "shop", Name: "1"})
	if err == nil || !strings.Contains(err.Error(), "upgrade all nodes") {
		t.Errorf("got %v", err)
	}
}

func TestPreviewGivesATokenNothingElseWithItsName(t *testing.T) {
	n, apps, began := leadsWithOlder(t), scope.Apps{"shop"}, timestamppb.Now()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(n.putNewPreview(&pb.Preview{App: "shop-1", Of: "shop"}))
	must(n.apply(raftfsm.PutRelease(&pb.Release{App: "shop-1", Number: 1, StartedAt: began})))
	for id, backend := range map[string]string{"kv": "redis://127.0.0.1", "blob": "s3://bucket"} {
		p := &pb.Provider{ProviderId: id, ProviderType: id, Config: map[string]string{"backend": backend}}
		write(t, n.fsm, &pb.Command{Op: &pb.Command_PutProvider{PutProvider: &pb.PutProvider{Provider: p}}})
	}
	asks := func(req any) error { return scope.Calls{Metadata: n.fsm}.Request(&pb.User{Apps: apps}, req) }
	deploys := func(app string, spec *pb.InstanceSpec) error {
		routed := []*pb.Instance{{Spec: &pb.InstanceSpec{App: "shop-1", Http: []*pb.HTTPRoute{{Host: "shop-1.localhost"}}}}}
		return apps.CheckRealRelease(n.fsm, &pb.Release{App: app, Components: []*pb.Component{{Spec: spec}}}, nil, routed)
	}
	key := &pb.GetKeyRequest{Target: &pb.KeyTarget{ProviderId: "kv", Bucket: "shop-1.a"}}
	for what, err := range map[string]error{
		"a real app":          deploys("shop-1", &pb.InstanceSpec{}),
		"jobs for production": deploys("shop", &pb.InstanceSpec{Queue: "shop-1/mail"}),
		"outside keys":        asks(key),
		"outside blobs":       asks(&pb.HeadBlobRequest{Target: &pb.BlobTarget{ProviderId: "blob", Bucket: "shop-1"}}),
		"a former instance": scope.Calls{Metadata: n.fsm}.Response(&pb.User{Apps: apps},
			&pb.QueryInstanceResponse{Instance: &pb.Instance{Spec: &pb.InstanceSpec{App: "shop-1"}}}),
	} {
		if err == nil {
			t.Errorf("the token gets %s", what)
		}
	}
	must(deploys("shop", &pb.InstanceSpec{Http: []*pb.HTTPRoute{{Path: "/"}}}))
	must(n.apply(raftfsm.PutPreviewRules("shop", &pb.PreviewRules{Providers: []string{"kv"}})))
	must(asks(key))

	search := &pb.SearchLogsRequest{App: "shop-1"}
	if n.s.apps.hideFormerApp(apps, search); !search.GetSince().AsTime().Equal(began.AsTime()) {
		t.Errorf("the token searches %v", search)
	}
}

func TestTokenOwnsOnlyThePreviewsOfItsApp(t *testing.T) {
	n := leadsWithOlder(t)
	if err := n.putNewPreview(&pb.Preview{App: "shop-1", Of: "shop"}); err != nil {
		t.Fatal(err)
	}
	for token, want := range map[string]bool{"shop": true, "shop/previews": true, "blog": false, "blog/previews": false} {
		if got := (scope.Apps{token}).WithPreviews(n.fsm).Own("shop-1"); got != want {
			t.Errorf("a token for %s owns the preview: got %t, want %t", token, got, want)
		}
	}
}

func TestPreviewKeepsASaltOfItsOwn(t *testing.T) {
	saltAfter := func(n notarized, app, id string) string {
		if err := n.putNewPreview(&pb.Preview{App: app, PreviewId: id}); err != nil {
			t.Fatal(err)
		}
		return previewSalt(n.fsm, "shop-1").GetValue()
	}
	n := leadsWithOlder(t)
	salt := saltAfter(n, "shop-1", "a")
	if saltAfter(n, "shop-2", "b") != salt {
		t.Error("another preview has changed the salt")
	}
	if saltAfter(n, "shop-1", "c") == salt || saltAfter(leadsWithOlder(t), "shop-1", "a") == salt {
		t.Error("a later preview or another cluster has the same salt")
	}
}
