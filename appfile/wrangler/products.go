package wrangler

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/appfile"
	"github.com/wasmatrix/wasmatrix/appfile/tree"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// readProducts reads the bindings that store no data in the cluster.
func (t *translator) readProducts() {
	before := len(t.settings.Bindings)
	for _, n := range t.list(t.config.Get("hyperdrive")) {
		if name, ok := t.binding(n, "id", "localConnectionString"); ok {
			t.bindHyperdrive(name, n)
		}
	}
	for _, n := range t.list(t.config.Get("ratelimits")) {
		t.table(n, "name", "namespace_id", "simple")
		if name := t.need(n, "name"); name != "" && t.claim(name, n.Place) {
			t.bindRateLimiter(name, n)
		}
	}
	if n := t.config.Get("images"); !isEmpty(n) { // frameworks add it to each app
		if name, ok := t.binding(n); ok {
			t.bind(name, script.Absent, "Cloudflare Images")
			t.note(n.Place, "wasmatrix lacks Cloudflare Images, so the methods of %.40s throw; --without %.40[1]s leaves it out", name)
		}
	}
	t.settings.NewKinds = t.settings.NewKinds || len(t.settings.Bindings) > before
}

// localConnection begins the variables that replace localConnectionString.
const localConnection = "CLOUDFLARE_HYPERDRIVE_LOCAL_CONNECTION_STRING_"

// bindHyperdrive asks for the secret with the connection string, which Cloudflare keeps in the
// account.
func (t *translator) bindHyperdrive(name string, n *tree.Node) {
	t.bind(name, script.Hyperdrive, "")
	local := cmp.Or(t.Getenv(localConnection+name), t.text(n.Get("localConnectionString")))
	switch server, err := url.Parse(local); {
	case t.Variables[name] != "":
	case !t.Local || local == "":
		t.Secrets[name] = n.Place
	case err != nil || server.Hostname() == "":
		t.Reject(n.Place, "the local connection string of %.40s must be a URL, such as postgres://USER@localhost/DATABASE", name)
	default:
		port := cmp.Or(server.Port(), map[string]string{"mysql": "3306"}[server.Scheme], "5432")
		t.shared.Add("env", n.Place, name+"="+local)
		t.grant(n.Place, capability.TypeTCP, "tcp:connect:"+net.JoinHostPort(server.Hostname(), port))
	}
}

func (t *translator) isHyperdrive(name string) bool {
	return slices.Contains(t.settings.Bindings, script.Binding{Name: name, Kind: script.Hyperdrive})
}

func (t *translator) bindRateLimiter(name string, n *tree.Node) {
	t.table(n.Get("simple"), "limit", "period")
	limit, given := t.number(n.Get("simple").Get("limit"), 0, math.MaxInt32)
	period, _ := t.number(n.Get("simple").Get("period"), 10, 60)
	if !given || period != 10 && period != 60 {
		t.Reject(n.Place, "%.40s needs simple with a limit, and a period of 10 or 60 seconds", name)
	}
	t.bind(name, script.RateLimit, fmt.Sprintf("%d %d %s", limit, period, cmp.Or(n.Get("namespace_id"), n.Get("name")).Text))
	t.note(n.Place, "each node counts the calls of %.40s by itself, as each of Cloudflare's locations does", name)
}

// allowConnections lets a script connect to all public hosts, as at Cloudflare, unless its
// capability setting lists the allowed hosts.
func (t *translator) allowConnections() {
	restricted := slices.ContainsFunc(t.tool, func(v appfile.Value) bool {
		words := strings.Join(v.Words, " ")
		return v.Setting == "capability" && (strings.Contains(words, "http:domain:") || strings.Contains(words, "tcp:connect:"))
	})
	if t.Connects && !restricted {
		t.grant(t.config.Get("main").Place, capability.TypeTCP, "tcp:connect:*:*")
	}
}
