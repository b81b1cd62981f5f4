package wrangler

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
)

// lacking describes the keys that wasmatrix doesn't support. An unknown key with bindings counts,
// too, so the many products that have the usual form need no entry.
var lacking = map[string]string{
	"ai": "Workers AI", "analytics_engine_datasets": "Analytics Engine",
	"workflows": "Workflows", "vectorize": "Vectorize", "browser": "Browser Rendering",
	"send_email": "bindings for email", "addresses": "incoming email",
	"containers": "containers", "connect": "incoming sockets", "site": "Workers Sites", "unsafe": "unsafe bindings",
	"tail_consumers": "Tail Workers", "streaming_tail_consumers": "Tail Workers", "secrets_store_secrets": "the Secrets Store",
	"wasm_modules": "wasm_modules", "text_blobs": "text_blobs", "data_blobs": "data_blobs",
	"logfwdr": "log forwarders", "federated_credentials": "federated credentials",
}

// lack is a part of the app that wasmatrix doesn't support.
type lack struct {
	name  string // for Options.Without
	place appfile.Place
	what  string
}

// leftOut reports whether the user leaves out a part of the app.
func (t *translator) leftOut(name string) bool {
	out := slices.Contains(t.Without, name)
	if out && !slices.Contains(t.LeftOut, name) {
		t.LeftOut = append(t.LeftOut, name)
	}
	return out
}

func (t *translator) lack(name string, at appfile.Place, what string) {
	if !t.leftOut(name) {
		t.missing = append(t.missing, lack{name, at, what})
	}
}

// rejectAccess stops an app that Cloudflare Access protects. Development needs no protection.
func (t *translator) rejectAccess() {
	if n := t.config.Get("access"); !isOff(n) && !t.leftOut(n.Key) && !t.Local {
		t.Reject(n.Place, "wasmatrix doesn't support Cloudflare Access, so everybody could reach the app; protect it in another way, "+
			"such as basic-auth in the key wasmatrix, and add --without access")
	}
}

// rejectLacking names all that wasmatrix doesn't support, and how to leave it out.
func (t *translator) rejectLacking() {
	for _, e := range t.config.Items {
		what, isLacking := lacking[e.Key]
		if isEmpty(e) || !isLacking && slices.Contains(knownKeys, e.Key) || e.Key == "unsafe" && isEmpty(e.Get("bindings")) {
			continue
		}
		bindings := bindingsIn(e)
		if isLacking && len(bindings) == 0 {
			t.lack(e.Key, e.Place, what)
		}
		if !isLacking && len(bindings) > 0 && len(t.missing) < appfile.MaxProblems {
			what = fmt.Sprintf("the key %.40q%s", e.Key, t.suggest(e.Key, own))
		}
		for _, name := range bindings {
			t.lack(name.Text, name.Place, what)
		}
	}
	if len(t.missing) == 0 {
		return
	}
	slices.SortStableFunc(t.missing, func(a, b lack) int { return a.place.Line - b.place.Line })
	names := slices.Clone(t.Without)
	for n, l := range t.missing {
		if names = append(names, l.name); n < appfile.MaxProblems-1 {
			t.Reject(l.place, "%.40s: wasmatrix doesn't support %s", l.name, l.what)
		}
	}
	last := t.missing[len(t.missing)-1].place
	t.Reject(last, "if the app works without %s, add --without %.2000s",
		map[bool]string{true: "it", false: "these"}[len(t.missing) == 1], strings.Join(names, ","))
}

// bindingsIn returns the names of the bindings below a key.
func bindingsIn(n *tree.Node) (names []*tree.Node) {
	_, isLacking := lacking[n.Key]
	for _, item := range cmp.Or(n.Get("bindings"), n).OneOrMore() {
		name := item.Get("binding")
		if name == nil && isLacking && n.Key != "containers" {
			name = item.Get("name")
		}
		if name.Is(tree.String) {
			names = append(names, name)
		}
	}
	return names
}
