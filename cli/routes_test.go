package cli

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/api"
)

func TestRoutesAreFoundByTextAndName(t *testing.T) {
	all := []api.Route{
		{HTTPRoute: api.HTTPRoute{Path: "/shop"}, Name: "shop"}, {HTTPRoute: api.HTTPRoute{Path: "/shop/cart"}, Name: "cart"},
		{HTTPRoute: api.HTTPRoute{Host: "example.com", Path: "/"}, Name: "shop"}, {HTTPRoute: api.HTTPRoute{Path: "/"}, Name: "site"},
	}
	for asked, want := range map[string]string{
		"/shop": "/shop", "/shop/": "/shop", "shop": "/shop example.com/", "example.com": "example.com/", "/": "/", "/sho": "",
	} {
		found, err := choose(all, asked)
		var got []string
		for _, r := range found {
			got = append(got, r.Host+r.Path)
		}
		if strings.Join(got, " ") != want || (err == nil) != (want != "") {
			t.Errorf("%s finds %q, %v; want %s", asked, got, err, want)
		}
	}
}
