package fact

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func TestSpinComponentSeparatesVariablesFromTheEnvironment(t *testing.T) {
	c := SpinComponentOf(map[string]string{
		SpinApp: "shop", SpinRoutes: "/...", "LANG": "C", "SPIN_VARIABLE_API_URL": "{{ token }}",
		"SPIN_TEMPLATE_AUTH": "Bearer {{ token }}{{token}} {{ unknown }}", "SPIN_VALUE_TOKEN": "$1{{ token }}",
	})
	want := map[string]string{"api_url": "{{ token }}", "auth": "Bearer $1{{ token }}$1{{ token }} {{ unknown }}"}
	if got := c.Variables(); !maps.Equal(got, want) {
		t.Errorf("variables %q, want %q", got, want)
	}
	if got := c.Env(); !maps.Equal(got, map[string]string{"LANG": "C"}) {
		t.Errorf("environment %q", got)
	}
	if SpinComponentOf(map[string]string{"SPIN_VARIABLE_A": "a"}) != nil {
		t.Errorf("an environment without %s describes a component", SpinApp)
	}
}

func TestSpinTemplatesCannotGrowWithoutLimit(t *testing.T) {
	c := SpinComponentOf(map[string]string{
		SpinApp: "shop", "SPIN_TEMPLATE_A": strings.Repeat("{{b}}", 6000), "SPIN_VALUE_B": strings.Repeat("b", 30_000),
	})
	if size := len(c.Variables()["a"]); size > maxSpinValues+MaxSpecBytes {
		t.Errorf("the variable has %d bytes", size)
	}
}

func TestTheBestSpinRouteMatches(t *testing.T) {
	routes, err := ParseSpinRoutes("/... /users/:id/* /users/:id / users/me /api/...")
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/":                "/ at /: map[] ",
		"/other/":          "/... at /: map[] /other/",
		"/api":             "/api/... at /api: map[] ",
		"/api/":            "/api/... at /api: map[] /",
		"/%61pi/a%20b/c":   "/api/... at /api: map[] /a%20b/c",
		"/api/../apis":     "/... at /: map[] /apis",
		"/users/me/":       "/users/me at /users/me: map[] ",
		"/users/a%2Fb":     "/users/:id at /users: map[id:a%2Fb] ",
		"/users/7/posts/1": "/users/:id/* at /users: map[id:7] /posts/1",
	} {
		got := "no route"
		for _, r := range routes {
			if m, ok := r.Match(path); ok {
				got = fmt.Sprintf("%s at %s: %v %s", r.Text, r.Prefix(), m.Parameters, m.Rest)
				break
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestInvalidSpinRoutesAreExplained(t *testing.T) {
	for route, want := range map[string]string{
		"/a/.../b": "only be at the end", "/:": "parameter", "/:a.:b": "parameter", "/a b": "printable", "/a/../b": "without .",
	} {
		if _, err := ParseSpinRoute(route); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", route, err, want)
		}
	}
}

// The prefix of a route must be valid, and get all requests that the route matches.
func FuzzSpinRoute(f *testing.F) {
	f.Add("/users/:id/...", "/users/7/a%20b/")
	f.Fuzz(func(t *testing.T, text, path string) {
		r, err := ParseSpinRoute(text)
		if err != nil {
			return
		}
		_, matches := r.Match(path)
		prefix, err := ParseSpinRoute(strings.TrimSuffix(r.Prefix(), "/") + "/...")
		if _, covers := prefix.Match(path); err != nil || matches && !covers {
			t.Errorf("route %q has the prefix %q, which lacks %q: %v", text, r.Prefix(), path, err)
		}
	})
}
