package web

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Who may read a route. Over HTTP, everybody with a token is a viewer, and nodes are strangers.
const (
	everybody = "everybody"
	users     = "users"
	scrapers  = "users, voters, and the host itself without TLS"
)

// access lists all routes. A new one needs a line here.
var access = map[string]string{
	"/healthz": everybody, "/readyz": everybody, "/metrics": scrapers,
	"/page.css": everybody, "/page.js": everybody, "/page.svg": everybody, // of the page for signing in
	"/{$}": users, "/": users, "/instances": users, "/instances/": users, "/nodes": users, "/nodes/": users,
	"/providers": users, "/routes": users, "/events": users, "/live": users,
	"/v1/status": users, "/v1/members": users, "/v1/instances": users, "/v1/instances/{id}": users,
	"/v1/instances/{id}/logs": users, "/v1/providers": users, "/v1/routes": users, "/v1/history": users,
	"/blobs": users, "/v1/blobs": users, "/logs/": users, "/requests/": users,
	"/console/":  users, // it then refuses viewers
	"/v1/events": users, "/apps": users, "/apps/": users, "/v1/apps": users, "/databases": users, "/v1/databases": users,
	"/queues": users, "/v1/queues": users,
}

func TestEveryRouteHasItsCallers(t *testing.T) {
	authority, err := identity.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	keeper := func(id string, role identity.Role) *identity.Keeper {
		admitted, err := authority.Admit(identity.Node{ID: id, Role: role}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return identity.NewKeeper(admitted)
	}
	server := keeper("server", identity.Voter)
	s := newServer(t, "127.0.0.1:0", &plainCluster{})
	s.cfg.Session = func(ctx context.Context, token, _ string) (context.Context, *pb.User, error) {
		if strings.HasPrefix(token, "token of ") {
			return ctx, &pb.User{Role: "viewer"}, nil
		}
		return ctx, nil, rpc.Errorf(rpc.Unauthenticated, "unknown token")
	}
	s.cfg.Console.Secret = func() []byte { return []byte("secret") }
	s.cfg.Secure = func(ln net.Listener) net.Listener {
		return rpc.AllowTLS(ln, server, func() string { return "" }, s.cfg.Log)
	}
	s.http.Handler = s.handler()
	plain := run(t, s)
	secure := strings.Replace(plain, "http://", "https://", 1)

	if known, routes := slices.Sorted(maps.Keys(access)), slices.Sorted(maps.Keys(s.routes())); !slices.Equal(known, routes) {
		t.Errorf("the table has %v\nthe server has %v", known, routes)
	}
	user := identity.ToCluster(authority.Fingerprint())
	for _, caller := range []struct {
		name, url, token string
		tls              *tls.Config
	}{
		{"an outsider without TLS", plain, "", nil},
		{"a user without TLS", plain, "token of a viewer", nil},
		{"an outsider", secure, "", user},
		{"an outsider with a wrong token", secure, "wrong", user},
		{"a viewer", secure, "token of a viewer", user},
		{"an operator", secure, "token of an operator", user},
		{"an admin", secure, "token of an admin", user},
		{"an agent", secure, "", keeper("agent", identity.Agent).Client("server")},
		{"a voter", secure, "", keeper("voter", identity.Voter).Client("server")},
	} {
		client := &http.Client{
			Transport:     &http.Transport{TLSClientConfig: caller.tls},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}
		t.Cleanup(client.CloseIdleConnections)
		for pattern, who := range access {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			path := strings.NewReplacer("{id}", "x", "{$}", "").Replace(pattern)
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, caller.url+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			if caller.token != "" {
				req.Header.Set("Authorization", "Bearer "+caller.token)
			}
			resp, err := client.Do(req)
			if err != nil {
				t.Fatalf("%s reads %s: %v", caller.name, path, err)
			}
			served := resp.StatusCode != http.StatusUnauthorized && resp.StatusCode != http.StatusPermanentRedirect
			cancel() // some answers never end
			_ = resp.Body.Close()
			want := who == everybody || caller.tls != nil && strings.HasPrefix(caller.token, "token of ") ||
				who == scrapers && (caller.tls == nil || caller.name == "a voter")
			if served != want {
				t.Errorf("%s reads %s: %s", caller.name, path, resp.Status)
			}
		}
	}
}
