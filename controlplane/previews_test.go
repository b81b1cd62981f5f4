package controlplane

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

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
