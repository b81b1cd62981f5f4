package controlplane

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/health"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// A start that is repeated at a new leader may end before its recovery. The leader doesn't know all
// instances yet, so an incomplete table would take the others' routes away.
func TestLeaderSendsNoRoutesBeforeRecovery(t *testing.T) {
	_, l, _ := leads(t)
	l.recovery.recovered = make(chan struct{})
	l.router.sendRoutes(t.Context())
	if l.router.version != 0 {
		t.Error("the leader made a table of routes before its recovery")
	}
}

// Clients take "not found" for an answer, and don't try again.
func TestRoutesStayWhileInstancesMove(t *testing.T) {
	first := web("web", "n1", pb.InstanceStatus_INSTANCE_STATUS_STARTING)
	moving := web("web", "", pb.InstanceStatus_INSTANCE_STATUS_RESTARTING)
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

func TestMaintenanceIsAcknowledgedOnlyIfAllNodesHaveIt(t *testing.T) {
	r, req := servesShop(t), &pb.SetMaintenanceRequest{App: "shop", On: true}
	r.refuses("no app has the name", &pb.SetMaintenanceRequest{App: "blog", On: true})
	r.others.down.Store(true)
	r.fails("have not confirmed it", req)
	r.others.down.Store(false)
	r.accepts(req)
}

// After a power failure, the nodes answered 404 until the app's host had returned.
func TestRoutesOfAppsStayWhileANodeHasNotAnswered(t *testing.T) {
	r := servesShop(t)
	l, err := r.s.leading()
	if err != nil {
		t.Fatal(err)
	}
	at := func(app string) *pb.InstanceSpec {
		spec := specOf(app, &pb.InstanceSpec{Http: []*pb.HTTPRoute{{Path: "/" + app}}, Process: true})
		r.put(raftfsm.PutRelease(releaseOf(spec)))
		return spec
	}
	want := func(routes ...string) {
		t.Helper()
		l.router.sendRoutes(t.Context())
		var got []string
		for _, route := range l.router.sent["n1"].GetRoutes() {
			got = append(got, fmt.Sprint(route.GetRoute().GetPath(), " ", len(route.GetTargets()), " ", route.GetProcess()))
		}
		if !slices.Equal(got, routes) {
			t.Errorf("the routes are %q, want %q", got, routes)
		}
	}
	r.runs(at("blog"))
	at("shop")
	want("/blog 1 true")
	l.recovery.forget("me")
	want("/blog 1 true", "/shop 0 true")
}

// A node with a slow link held up each change of the routes for three seconds.
func TestNodeThatIsSetAsideGetsItsRoutesInARoundOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := servesShop(t)
		l, err := r.s.leading()
		if err != nil {
			t.Fatal(err)
		}
		r.raft.members[1].Aside = &health.Finding{}
		has := func(id string) bool {
			l.router.mu.Lock()
			defer l.router.mu.Unlock()
			return l.router.sent[id] != nil
		}
		l.router.announceRoutes(t.Context())
		if has("n1") || !has("n2") {
			t.Errorf("an announcement reaches the sick node: %t, and a healthy one: %t", has("n1"), has("n2"))
		}
		go l.router.keepRoutesOfSick()
		time.Sleep(2 * routeAgain)
		if !has("n1") {
			t.Error("the sick node never gets the routes")
		}
	})
}
