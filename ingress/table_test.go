package ingress

import (
	"cmp"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestExactRoutesLeaveOtherPathsToWiderRoutes(t *testing.T) {
	req := &pb.SetRoutesRequest{}
	for _, path := range []string{
		"/", "=/", "=/hello", "/users", "=/users/*/...", "=/users/*", "=/users/*/posts", "=/users/me", "=/*/x",
	} {
		req.Routes = append(req.Routes, &pb.Route{Route: &pb.HTTPRoute{Path: path}})
	}
	table := newTable(req, nil, nil)
	for _, c := range []struct{ path, want, prefix string }{
		{"/", "=/", "/"},
		{"/a", "/", "/"},
		{"/hello", "=/hello", "/hello"},
		{"/hello/", "=/hello", "/hello"},
		{"/hello/y", "/", "/"},
		{"/hello/x", "=/*/x", "/"},
		{"/users", "/users", "/users"},
		{"/users/x", "=/users/*", "/users"},
		{"/users/me", "=/users/me", "/users/me"},
		{"/users/me/posts", "=/users/*/posts", "/users"},
		{"/users/7/posts/1", "=/users/*/...", "/users"},
	} {
		if got := table.find("x", c.path); got == nil || got.text != c.want || got.prefix != c.prefix {
			t.Errorf("%s finds %+v, want %s with the prefix %s", c.path, got, c.want, c.prefix)
		}
	}
}

// The time was quadratic, so a path of 60 kB took seconds. These paths would take days.
func TestVeryLongPathFindsItsRoute(t *testing.T) {
	longest, rest := "/"+strings.Repeat("b", fact.MaxRoutePath-1), strings.Repeat("/a", 8<<20)
	req := &pb.SetRoutesRequest{}
	for _, path := range []string{"/", "/a/a", longest} {
		req.Routes = append(req.Routes, &pb.Route{Route: &pb.HTTPRoute{Path: path}})
	}
	table := newTable(req, nil, nil)
	for start, want := range map[string]string{"": "/a/a", "/b": "/", longest: longest, longest + "b": "/"} {
		if got := table.find("x", start+rest); got == nil || got.text != want {
			t.Errorf("a path that begins with %d bytes finds %+v, want %s", len(start), got, want)
		}
	}
}

func TestMostSpecificRouteWins(t *testing.T) {
	req := &pb.SetRoutesRequest{}
	for _, r := range [][2]string{
		{"", "/"}, {"", "/api"}, {"", "/api/users"}, {"example.com", "/shop"}, {"*.example.com", "/"}, {"*.b.example.com", "/api"},
	} {
		req.Routes = append(req.Routes, &pb.Route{Route: &pb.HTTPRoute{Host: r[0], Path: r[1]}})
	}
	table := newTable(req, nil, nil)
	for _, c := range []struct{ host, path, want string }{
		{"x", "/", "/"},
		{"x", "/apis", "/"},
		{"x", "/api", "/api"},
		{"x", "/api/", "/api"},
		{"x", "/api/users/7", "/api/users"},
		{"x", "/api/users/../admin", "/api"},
		{"x", "//api//users", "/api/users"},
		{"x", "/api/../../..", "/"},
		{"x", "", "/"},
		{"", "/api", "/api"},
		{"EXAMPLE.com:8080", "/shop/1", "example.com/shop"},
		{"example.com.", "/shop", "example.com/shop"},
		{"example.com", "/api", "/api"}, // the host has no route for it
		{"a.example.com", "/api", "*.example.com/"},
		{"a.b.example.com", "/api", "*.b.example.com/api"},
		{"a.b.example.com", "/", "*.example.com/"},
		{"[::1]:8080", "/api", "/api"},
	} {
		if got := table.find(c.host, c.path); got == nil || got.text != c.want {
			t.Errorf("%q %q finds %+v, want %s", c.host, c.path, got, c.want)
		}
	}
	if got := newTable(&pb.SetRoutesRequest{}, table, nil).find("x", "/"); got != nil {
		t.Errorf("an empty table has the route %+v", got)
	}
}

// tableOf returns a table of routes, which are given as "APP [HOST]/PATH".
func tableOf(former []*pb.FormerHost, routes ...string) *table {
	req := &pb.SetRoutesRequest{FormerHosts: former}
	for _, text := range routes {
		app, route, _ := strings.Cut(text, " ")
		host, path, _ := strings.Cut(route, "/")
		req.Routes = append(req.Routes, &pb.Route{Name: app + ".web", Route: &pb.HTTPRoute{Host: host, Path: "/" + path}})
	}
	return newTable(req, nil, nil)
}

// The app with the route / got the cookies and forms of all other apps.
func TestHostOfAnAppFallsThroughToNoOtherApp(t *testing.T) {
	former := []*pb.FormerHost{
		{Host: "gone.test", Apps: []string{"gone"}}, {Host: "*.old.test", Apps: []string{"gone"}},
		{Host: "gone.all.test", Apps: []string{"gone"}}, {Host: "was.test", Apps: []string{"toy"}},
	}
	table := tableOf(former, "toy /", "toy toy.test/api", "bank bank.test/api", "bank /own", "bank *.bank.test/api",
		"bank bank.all.test/api", "all *.all.test/", "new new.old.test/")
	for asked, want := range map[string]string{
		"any.test/": "toy", "toy.test/": "toy", "was.test/": "toy", "toy.test/own": "toy", "any.test/own": "bank",
		"bank.test/api": "bank", "bank.test/own": "bank", "bank.test/": "", "BANK.test.:80/": "", "a.b.bank.test/": "",
		"gone.test/": "", "a.old.test/": "", "old.test/": "toy", "new.old.test/": "new",
		"any.all.test/": "all", "bank.all.test/": "", "gone.all.test/": "",
	} {
		host, path, _ := strings.Cut(asked, "/")
		if got := cmp.Or(table.find(host, path), noRoute).app; got != want {
			t.Errorf("%s reaches the app %q, want %q", asked, got, want)
		}
	}
}

// Stored releases have such routes.
func TestOnlyAppsReachAHostBelowInternal(t *testing.T) {
	table := tableOf(nil, "users users.internal/", "toy /")
	if got := table.find("users.internal", "/"); got != nil {
		t.Errorf("a client reaches %s", got.text)
	}
	if table.findInApp("users", "/") == nil || table.find("host.ec2.internal", "/") == nil {
		t.Error("apps can't call the route, or clients can't use the name of a node")
	}
}
