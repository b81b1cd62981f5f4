package web

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func admitViewer(ctx context.Context, token, _ string) (context.Context, *pb.User, error) {
	switch token {
	case "viewer":
		return ctx, &pb.User{Role: "viewer"}, nil
	case "of an app":
		return ctx, &pb.User{Role: "viewer", Apps: []string{"shop"}}, nil
	}
	return ctx, nil, rpc.Errorf(rpc.Unauthenticated, "unknown token")
}

func TestOnlyTheHostItselfReadsMetricsWithoutAToken(t *testing.T) {
	s := newServer(t, "127.0.0.1:0", &plainCluster{})
	s.cfg.Addr, s.cfg.Session = "192.0.2.1:7402", admitViewer
	for _, c := range []struct {
		from, url, header, value string
		want                     int
	}{
		{"127.0.0.1:1", "http://localhost:7402", "", "", http.StatusOK},
		{"192.0.2.1:1", "http://192.0.2.1:7402", "", "", http.StatusOK},
		{"192.0.2.2:1", "http://192.0.2.1:7402", "", "", http.StatusUnauthorized},
		{"192.0.2.2:1", "http://192.0.2.1:7402", "Authorization", "Bearer viewer", http.StatusUnauthorized},
		{"192.0.2.2:1", "https://192.0.2.1:7402", "", "", http.StatusUnauthorized},
		{"192.0.2.2:1", "https://192.0.2.1:7402", "Authorization", "Bearer viewer", http.StatusOK},
		{"192.0.2.2:1", "https://192.0.2.1:7402", "Authorization", "Bearer of an app", http.StatusForbidden},
		// Proxies on the host.
		{"127.0.0.1:1", "https://localhost:7402", "", "", http.StatusUnauthorized},
		{"127.0.0.1:1", "http://localhost:7402", "X-Forwarded-For", "192.0.2.2", http.StatusUnauthorized},
		{"127.0.0.1:1", "http://localhost:7402", "Forwarded", "for=192.0.2.2", http.StatusUnauthorized},
		{"127.0.0.1:1", "http://status.example.com", "", "", http.StatusUnauthorized},
	} {
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 7402})
		r, w := httptest.NewRequestWithContext(ctx, http.MethodGet, c.url+"/metrics", nil), httptest.NewRecorder()
		r.RemoteAddr = c.from
		if c.header != "" {
			r.Header.Set(c.header, c.value)
		}
		s.handler().ServeHTTP(w, r)
		if w.Code != c.want || strings.Contains(w.Body.String(), "wasmatrix_test") != (c.want == http.StatusOK) {
			t.Errorf("%+v: got %d %.200s", c, w.Code, w.Body)
		}
	}
}

func TestStrangersDoNotLearnWhyTheDataIsNotReady(t *testing.T) {
	s := newServer(t, "127.0.0.1:0", &plainCluster{})
	s.cfg.Session = admitViewer
	s.cfg.Current = func(context.Context, *pb.GetClusterStatusResponse) error {
		return rpc.Errorf(rpc.NoLeader, "the database shop is damaged")
	}
	for from, learns := range map[string]bool{"127.0.0.1:1": true, "192.0.2.2:1": false} {
		r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/readyz", nil), httptest.NewRecorder()
		r.RemoteAddr = from
		s.handler().ServeHTTP(w, r)
		if w.Code != http.StatusServiceUnavailable || strings.Contains(w.Body.String(), "shop") != learns {
			t.Errorf("%s: got %d %s", from, w.Code, w.Body)
		}
	}
}

// A node without a vote passes HTTPS on to a voter, which must not answer with its own metrics.
func TestScraperGetsTheMetricsOfANodeWithoutAVote(t *testing.T) {
	authority, err := identity.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	addrs := map[string]string{}
	known := make(chan struct{})
	start := func(id string, role identity.Role, voter string) {
		admitted, err := authority.Admit(identity.Node{ID: id, Role: role}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		keeper, s, registry := identity.NewKeeper(admitted), newServer(t, "127.0.0.1:0", &plainCluster{}), prometheus.NewRegistry()
		registry.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "of_" + id}))
		s.cfg.Session, s.cfg.Gatherer = admitViewer, registry
		s.cfg.Secure = func(ln net.Listener) net.Listener {
			return rpc.AllowTLS(ln, keeper, func() string { return voter }, s.cfg.Log)
		}
		s.cfg.Peers = func() []Peer {
			<-known
			return []Peer{{Name: "agent", Addr: addrs["agent"], Transport: rpc.ToHTTPPort(keeper, "agent")}}
		}
		s.http.Handler = s.handler()
		addrs[id] = strings.TrimPrefix(run(t, s), "http://")
	}
	start("voter", identity.Voter, "")
	start("agent", identity.Agent, addrs["voter"])
	start("lost", identity.Agent, addrs["agent"])
	close(known)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: identity.ToCluster(authority.Fingerprint())}}
	defer client.CloseIdleConnections()
	for _, c := range []struct{ node, token, want string }{
		{"voter", "viewer", "of_voter 0"}, {"agent", "viewer", "of_agent 0"}, {"agent", "", "unknown token"}, {"lost", "viewer", ""},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+addrs[c.node]+"/metrics", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+c.token)
		resp, err := client.Do(r)
		if (err != nil) != (c.want == "") {
			t.Fatalf("%+v: the error is %v", c, err)
		}
		if err != nil {
			continue
		}
		body, err := io.ReadAll(resp.Body)
		if _ = resp.Body.Close(); err != nil || !strings.Contains(string(body), c.want) {
			t.Errorf("%+v: got %s, %v", c, body, err)
		}
	}
}

func TestVoterPassesOnOnlyTheMetricsOfTheNodeThatWasAsked(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", r.Header.Get("Accept"))
		_, _ = io.WriteString(w, "of the node") // the test checks what arrives
	}))
	defer node.Close()
	s, addr := newServer(t, "127.0.0.1:0", &plainCluster{}), node.Listener.Addr().String()
	s.cfg.Peers = func() []Peer {
		return []Peer{{Name: "a", Addr: addr, Transport: node.Client().Transport}, {Name: "b", Addr: "127.0.0.1:1"}}
	}
	for _, c := range []struct{ host, kind, want string }{
		{addr, "text/plain", "of the node"},
		{addr, "text/html", "fetch the metrics of node a"},
		{"a.example.com", "text/plain", "it is unclear which node"},
	} {
		r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+c.host+"/metrics", nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:2"
		r.Header.Set("Accept", c.kind)
		s.metricsOfPeer(w, r)
		if !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%+v: got %d %s", c, w.Code, w.Body)
		}
	}
}
