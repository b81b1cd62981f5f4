//go:build all

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestUsersSeeWhichRequestsFailOnAnyNode(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 2)
	id := c.Any().Run("--name", "shop", "--http", "/shop", guest.C(t, filepath.Join("testdata", "cgi.c")))[0].InstanceID
	for _, n := range c.Nodes() {
		exchange(t, n, request(t, http.MethodGet, "/shop/"+n.Name+"/own?error", nil))
		exchange(t, n, request(t, http.MethodGet, "/shop/"+n.Name+"/trap?trap", nil))
		r := request(t, http.MethodGet, "http://"+n.IP+":8080/shop/"+n.Name+"/half?half", nil)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, resp.Body); err == nil {
			t.Errorf("the response through %s is complete", n.Name)
		}
		_ = resp.Body.Close()
		exchange(t, n, request(t, http.MethodGet, "/shop?count", nil))
	}
	var routes []api.Route
	rig.Wait(t, "the failed requests", 30*time.Second, func() error {
		c.Any().JSON(&routes, "routes", "/shop")
		if len(routes) != 1 || len(routes[0].Failures) != 3*len(c.Nodes()) || routes[0].ResponsesPerSecond["5xx"] == 0 ||
			routes[0].ResponsesPerSecond["2xx"] == 0 {
			return fmt.Errorf("the routes are %+v", routes)
		}
		return nil
	})
	if got := routes[0]; got.Requests.ErrorsPerSecond != got.ResponsesPerSecond["5xx"] {
		t.Errorf("the rates are %+v and %v", got.Requests, got.ResponsesPerSecond)
	}
	for _, n := range c.Nodes() {
		for what, want := range map[string]string{
			"own": "the guest's own response", "trap": "the guest failed: wasm trap",
			"half": "the client got an incomplete response: the guest",
		} {
			found := false
			for _, f := range routes[0].Failures {
				found = found || f.Path == "/shop/"+n.Name+"/"+what && strings.HasPrefix(f.Reason, want) && f.InstanceID == id
			}
			if !found {
				t.Errorf("%s through %s is missing or has another reason: %+v", what, n.Name, routes[0].Failures)
			}
		}
		if _, page, err := n.Get("/routes"); err != nil || !strings.Contains(page, "/shop/"+n.Name+"/half") {
			t.Errorf("the status page of %s lacks a failed request: %v", n.Name, err)
		}
	}
}
