package routing

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func routeAt(app, host string) *pb.Route {
	return &pb.Route{Name: app + ".web", Route: &pb.HTTPRoute{Host: host, Path: "/"}, Preview: strings.HasPrefix(app, "pr")}
}

func TestHostBelongsToTheAppsThatNamedItLast(t *testing.T) {
	record, former := recordHosts("", []*pb.Route{routeAt("bank", "a.test"), routeAt("shop", "a.test"), routeAt("toy", "")})
	if len(former) > 0 {
		t.Errorf("hosts in use count as former: %v", former)
	}
	for _, want := range []string{"[bank shop]", "[toy]"} {
		record, former = recordHosts(record, nil)
		if len(former) != 1 || former[0].GetHost() != "a.test" || fmt.Sprint(former[0].GetApps()) != want {
			t.Errorf("the former hosts are %v, want a.test of %s", former, want)
		}
		record, _ = recordHosts(record, []*pb.Route{routeAt("toy", "a.test")})
	}
}

func TestHostsThatEndedFirstAreForgottenAndPreviewsDisplaceNoOthers(t *testing.T) {
	var apps, previews []*pb.Route
	for n := range maxFormerHosts {
		apps = append(apps, routeAt("shop", fmt.Sprintf("%04d.test", n)))
		previews = append(previews, routeAt("pr", fmt.Sprintf("%04d.preview.test", n)))
	}
	lasting, record := routeAt("bank", "0.test"), ""
	for _, routes := range [][]*pb.Route{{lasting}, append(apps, lasting), {lasting}, previews, nil} {
		record, _ = recordHosts(record, routes)
	}
	again, former := recordHosts("0000.test app shop\n"+record+record, nil)
	if again != record || len(former) != maxFormerHosts+maxFormerPreviewHosts || !strings.HasPrefix(record, "0001.test ") ||
		!strings.Contains(record, "\n0.test app bank\n") {
		t.Errorf("%d former hosts, which begin with %.40q", len(former), record)
	}
}

func TestNewLeaderKnowsTheHostsOfStoppedAndRemovedApps(t *testing.T) {
	r := servesShop(t)
	r.Put(raftfsm.PutRelease(rig.ReleaseOf(rig.SpecOf("bank",
		&pb.InstanceSpec{Http: []*pb.HTTPRoute{{Host: "bank.test", Path: "/"}}}))))
	r.Put(raftfsm.PutSetting(raftfsm.SettingRoutedHosts, "gone.test app gone\n"), nil)
	r.router.Send(t.Context())
	if got := fmt.Sprint(r.router.sent["n1"].GetFormerHosts()); !strings.Contains(got, "bank.test") ||
		!strings.Contains(got, "gone.test") {
		t.Errorf("nodes get the former hosts %s", got)
	}
}
