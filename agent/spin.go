package agent

import (
	"cmp"
	"maps"
	"net/http"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
)

const spinParameter = "Spin-Path-Match-"

// addSpinHeaders tells a component of a Spin app which of its routes a request has taken. The
// headers replace those of the client. It reports false if no route matches.
func addSpinHeaders(r *http.Request, routes []fact.SpinRoute) bool {
	for _, route := range routes {
		match, ok := route.Match(r.URL.EscapedPath())
		if !ok {
			continue
		}
		h := r.Header
		maps.DeleteFunc(h, func(name string, _ []string) bool { return strings.HasPrefix(name, spinParameter) })
		for name, value := range match.Parameters {
			h.Set(spinParameter+strings.ReplaceAll(name, "_", "-"), value)
		}
		h.Set("Spin-Full-Url", cmp.Or(r.URL.Scheme, "http")+"://"+cmp.Or(r.URL.Host, r.Host)+r.URL.RequestURI())
		h.Set("Spin-Path-Info", match.Rest)
		h.Set("Spin-Matched-Route", route.Text)
		h.Set("Spin-Raw-Component-Route", route.Text)
		h.Set("Spin-Component-Route", route.WithoutWildcard())
		h.Set("Spin-Base-Path", "/")
		h.Set("Spin-Client-Addr", r.RemoteAddr)
		return true
	}
	return false
}
