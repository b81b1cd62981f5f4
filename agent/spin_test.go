//go:build all

package agent

import (
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

func TestClientsCannotForgeSpinsHeaders(t *testing.T) {
	routes, err := fact.ParseSpinRoutes("/users/:user_id/...")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"Spin-Full-Url": "https://example.com/users/7/a%20b/?c=d", "Spin-Path-Info": "/a%20b/", "Spin-Base-Path": "/",
		"Spin-Matched-Route": "/users/:user_id/...", "Spin-Raw-Component-Route": "/users/:user_id/...",
		"Spin-Component-Route": "/users/:user_id", "Spin-Client-Addr": "192.0.2.1:1234", "Spin-Path-Match-User-Id": "7",
	}
	r := httptest.NewRequest(http.MethodGet, want["Spin-Full-Url"], nil)
	r.Header.Set("spin-path-match-role", "admin")
	for name := range want {
		r.Header[name] = []string{"forged", "again"}
	}
	if !addSpinHeaders(r, routes) || len(r.Header) != len(want) {
		t.Errorf("headers %q", r.Header)
	}
	for name, value := range want {
		if !slices.Equal(r.Header[name], []string{value}) {
			t.Errorf("%s: %q, want %q", name, r.Header[name], value)
		}
	}
}

func TestOnlySpinComponentsGetSpinsHeadersAndRoutes(t *testing.T) {
	h := newHost(t, "n1", nil, func(c *Config) { c.MaxMemory = 1 << 30 })
	module, err := os.ReadFile(guest.ComponentC(t, "../runtime/testdata/components/handler.c"))
	if err != nil {
		t.Fatal(err)
	}
	for app, want := range map[string]string{"shop": "spin-matched-route: /:page", "": "spin-matched-route: own"} {
		s, id := spec(h.push(module)), newID()
		s.Http, s.RestartPolicy.PolicyType = []*pb.HTTPRoute{{Path: "/"}}, always
		s.Env = map[string]string{fact.SpinApp: app, fact.SpinRoutes: "/:page"}
		h.mustStart(s, id)
		h.waitFor(id, isRunning)
		for path, found := range map[string]bool{"/describe": true, "/a/b": app == ""} {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, path, strings.NewReader("body"))
			r.Header.Set("Spin-Matched-Route", "own")
			if err := h.Serve(id, w, r); err != nil || found != (w.Code == http.StatusCreated) {
				t.Errorf("app %q, %s: status %d: %v", app, path, w.Code, err)
			}
		}
		h.waitForLine(id, want)
	}
}

func TestSpinComponentsDontSeeTheirVariablesInTheEnvironment(t *testing.T) {
	var i instance
	i.rec.Store(&pb.Instance{Spec: &pb.InstanceSpec{Env: map[string]string{
		fact.SpinApp: "shop", fact.SpinVariable + "TOKEN": "secret", "LANG": "C",
	}}})
	if s := i.guestSpec(wasm.Spec{}); len(s.Env) != 1 || s.Env["LANG"] != "C" || s.App.Variables()["token"] != "secret" {
		t.Errorf("environment %q, variables %q", s.Env, s.App.Variables())
	}
}
