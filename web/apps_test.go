package web

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	g "maragu.dev/gomponents"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ListApps returns the app of the tests that look at every view.
func (c *plainCluster) ListApps(context.Context, *pb.ListAppsRequest) (*pb.ListAppsResponse, error) {
	_, _, _, down := c.state()
	return &pb.ListAppsResponse{Apps: c.apps}, down
}

// withApp gives a cluster the app "shop", whose last release has failed. Instance 3 belongs to it.
func withApp(c *plainCluster) *plainCluster {
	spec := c.instances[3].GetSpec()
	spec.Name, spec.Http = "shop."+spec.GetName(), []*pb.HTTPRoute{{Path: "/" + strings.Repeat("path", 30)}}
	c.apps = []*pb.App{{
		Name: "shop", Current: 1, Components: []*pb.Component{{Name: "api", Spec: spec, Count: 2, Running: 1}},
		Releases: []*pb.Release{
			{App: "shop", Number: 2, State: pb.UpdateState_UPDATE_STATE_FAILED, Failure: &pb.StartFailure{Message: "it trapped"}},
			{App: "shop", Number: 1, State: pb.UpdateState_UPDATE_STATE_SUCCEEDED, DeployedBy: "otto"},
		},
	}}
	return c
}

func TestStatesOfApps(t *testing.T) {
	for _, c := range []struct {
		newest           string
		current, running uint32
		errors           float64
		want             string
	}{
		{"succeeded", 1, 2, 1, "running"},
		{"failed", 1, 2, 0, "running"},
		{"failed", 0, 0, 0, "failed"},
		{"running", 0, 0, 0, "deploying"},
		{"undoing", 1, 2, 0, "undoing"},
		{"succeeded", 1, 1, 0, "incomplete"},
		{"succeeded", 1, 1, 6, "failing"},
	} {
		route := api.Route{HTTPRoute: api.HTTPRoute{Path: "/"}, Name: "shop.api"}
		route.Requests.CallsPerSecond, route.Requests.ErrorsPerSecond = 100, c.errors
		one := api.App{Release: c.current, Releases: []api.Release{{State: c.newest}}, Components: []api.Component{
			{InstanceName: "shop.api", Count: 2, Running: c.running, HTTP: []api.HTTPRoute{route.HTTPRoute}},
		}}
		if got := describeApp(one, []api.Route{route}).State(); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestTasksOfAnApp(t *testing.T) {
	began := noon.Add(time.Minute)
	one := api.App{
		Name: "shop", Release: 1, Releases: []api.Release{{Number: 1, State: "succeeded", StartedAt: &began}},
		Components: []api.Component{{Count: 2, Running: 2}, {Count: 1, Completed: true}},
	}
	if a := describeApp(one, nil); a.State() != "running" || a.Running != a.Count {
		t.Errorf("with a finished task, the app is %s, and %d of %d instances run", a.State(), a.Running, a.Count)
	}
	one.Releases[0].FailedTasks = map[string]string{"import": "exit code 3"}
	html, err := render(func() g.Node { return showApp(describeApp(one, nil)) })
	if !strings.Contains(string(html), "exit code 3") || !strings.Contains(string(html), "task-failed") {
		t.Errorf("the page hides a failed task: %s, %v", html, err)
	}
}

func TestPreviewIsMarkedWithItsExpiry(t *testing.T) {
	one := api.App{Name: "shop-pr7", Preview: &api.Preview{Of: "shop", State: "ready", ExpiresAt: &noon}}
	html, err := render(func() g.Node { return appTile(describeApp(one, nil)) })
	if !regexp.MustCompile(`preview.*shop.*expires.*2026-03-04 05:06:07 UTC`).Match(html) {
		t.Errorf("got %s, %v", html, err)
	}
}
