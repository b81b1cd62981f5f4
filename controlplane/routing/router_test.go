package routing

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/health"
	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// A start that is repeated at a new leader may end before its recovery. The leader doesn't know all
// instances yet, so an incomplete table would take the others' routes away.
func TestLeaderSendsNoRoutesBeforeRecovery(t *testing.T) {
	s, _ := leads(t)
	l := withParts(s, s.NewLead(t.Context(), 1, time.Now()))
	l.router.Send(t.Context())
	if l.router.version != 0 {
		t.Error("the leader made a table of routes before its recovery")
	}
}

// After a power failure, the nodes answered 404 until the app's host had returned.
func TestRoutesOfAppsStayWhileANodeHasNotAnswered(t *testing.T) {
	r := servesShop(t)
	at := func(app string) *pb.InstanceSpec {
		spec := rig.SpecOf(app, &pb.InstanceSpec{Http: []*pb.HTTPRoute{{Path: "/" + app}}, Process: true})
		r.Put(raftfsm.PutRelease(rig.ReleaseOf(spec)))
		return spec
	}
	want := func(routes ...string) {
		t.Helper()
		r.router.Send(t.Context())
		var got []string
		for _, route := range r.router.sent["n1"].GetRoutes() {
			got = append(got, fmt.Sprint(route.GetRoute().GetPath(), " ", len(route.GetTargets()), " ", route.GetProcess()))
		}
		if !slices.Equal(got, routes) {
			t.Errorf("the routes are %q, want %q", got, routes)
		}
	}
	r.Runs(at("blog"))
	at("shop")
	want("/blog 1 true")
	r.Recovery.Forget("me")
	want("/blog 1 true", "/shop 0 true")
}

// A node with a slow link held up each change of the routes for three seconds.
func TestNodeThatIsSetAsideGetsItsRoutesInARoundOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		r.Raft.Nodes[1].Aside = &health.Finding{}
		has := func(id string) bool {
			r.router.mu.Lock()
			defer r.router.mu.Unlock()
			return r.router.sent[id] != nil
		}
		r.router.Announce(t.Context())
		if has("n1") || !has("n2") {
			t.Errorf("an announcement reaches the sick node: %t, and a healthy one: %t", has("n1"), has("n2"))
		}
		go r.router.keepRoutesOfSick()
		time.Sleep(2 * RouteAgain)
		if !has("n1") {
			t.Error("the sick node never gets the routes")
		}
	})
}
