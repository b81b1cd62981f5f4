package httpclient

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

// The name has a public address when it is checked, and a private one when the client connects.
func TestDNSRebindingIsBlocked(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "internal") })
	for private, permission := range map[string]string{
		"127.0.0.1": "rebind.example.test:" + s.port, "::1": "rebind.example.test:" + s.port,
		"::ffff:127.0.0.1": "rebind.example.test:" + s.port, "64:ff9b::7f00:1": "rebind.example.test:" + s.port,
		"169.254.169.254": "rebind.example.test", "10.0.0.1": "rebind.example.test",
	} {
		names := serveNames(t, func(_ string, nth int) []string {
			if nth == 0 {
				return []string{"93.184.216.34"}
			}
			return []string{private}
		})
		addrs, err := names.LookupNetIP(t.Context(), "ip4", "rebind.example.test")
		if err != nil || addrs[0].Unmap().String() != "93.184.216.34" {
			t.Fatalf("%v, %v", addrs, err)
		}
		c := client(t, Config{Resolver: names})
		for _, allow := range []func(string, string) (capability.Reach, error){granted(), granted("*.example.test")} {
			_, _, err = send(c, &capability.HTTPRequest{Method: "GET", URL: "http://rebind.example.test:" + s.port, Allow: allow})
			want(t, err, capability.PermissionDenied, "grant http:domain:"+permission+" to allow it; only named hosts are allowed")
		}
	}
	if n := s.connections.Load(); n > 0 {
		t.Errorf("%d connections were made", n)
	}
}

func TestReachOfAGrant(t *testing.T) {
	nodes := []string{"10.0.0.7", "51.15.1.1", "2a01:4f8::7"}
	isNode := func(to netip.AddrPort) bool { return slices.Contains(nodes, to.Addr().String()) }
	for need, addrs := range map[capability.Reach][]string{
		capability.ReachPublic:  {"8.8.8.8", "2a01:4f8::8", "64:ff9b::8.8.8.8"},
		capability.ReachPrivate: {"10.0.0.8", "169.254.169.254", "fd00:ec2::254", "::ffff:10.0.0.8", "64:ff9b::10.0.0.8"},
		capability.ReachNodes: {
			"10.0.0.7", "51.15.1.1", "2a01:4f8::7", "::ffff:51.15.1.1", "64:ff9b::51.15.1.1", "::ffff:10.0.0.7",
			"127.0.0.1", "127.1.2.3", "::1", "0.0.0.0", "::", "::ffff:127.0.0.1", "64:ff9b::127.0.0.1",
		},
	} {
		for _, addr := range addrs {
			to := netip.AddrPortFrom(netip.MustParseAddr(addr), 7402)
			for reach := capability.ReachPublic; reach <= capability.ReachNodes; reach++ {
				err := gate{Config{IsNode: isNode}, reach}.to("example.test:7402").Check(to)
				if (err == nil) != (reach >= need) {
					t.Errorf("%s with reach %d: %v", addr, reach, err)
				}
			}
		}
	}
}

// All addresses of the machine that runs this test belong to the host.
func TestAddressesOfThisHost(t *testing.T) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range all {
		to := netip.AddrPortFrom(netip.MustParsePrefix(a.String()).Addr(), 7402)
		err := gate{Config{}.withDefaults(), capability.ReachPrivate}.to("example.test:7402").Check(to)
		want(t, err, capability.PermissionDenied, "this host's address; grant http:domain:example.test:7402 to allow it")
	}
}

func TestThisHostNeedsAPermissionWithItsPort(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Host) })
	c := client(t, Config{Resolver: serveNames(t, func(name string, _ int) []string {
		if name == "db.internal" || name == "localhost.example.test" {
			return []string{"127.0.0.1"}
		}
		return nil
	})})
	ask := func(host string, allow func(string, string) (capability.Reach, error)) (string, error) {
		_, body, err := send(c, &capability.HTTPRequest{Method: "GET", URL: "http://" + host + ":" + s.port, Allow: allow})
		return body, err
	}
	for host, allow := range map[string]func(string, string) (capability.Reach, error){
		"db.internal":        granted("db.internal:" + s.port),
		"DB.Internal.":       granted("other", "Db.Internal:"+s.port),
		"127.0.0.1":          loopback,
		"[::ffff:127.0.0.1]": loopback,
		"[::ffff:7f00:1]":    granted("[::ffff:127.0.0.1]:" + s.port),
	} {
		if _, err := ask(host, allow); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}

	// The pooled connections must not be used for grants with less reach.
	before := s.requests.Load()
	for _, one := range []struct {
		host  string
		allow func(string, string) (capability.Reach, error)
	}{
		{"db.internal", granted()},
		{"db.internal", granted("db.internal")},
		{"db.internal.", granted("*.internal:" + s.port)},
		{"127.0.0.1", granted()},
		{"127.0.0.1", granted("127.0.0.1")},
		{"[::ffff:127.0.0.1]", granted()},
		{"localhost.example.test", granted("*.test")},
	} {
		_, err := ask(one.host, one.allow)
		want(t, err, capability.PermissionDenied, "this host's address")
	}
	if s.requests.Load() != before {
		t.Error("a request used the connection of another grant")
	}
	if _, err := ask("db.internal", granted("db.internal:"+s.port)); err != nil {
		t.Errorf("after others were denied: %v", err)
	}
	if n := s.connections.Load(); n > 2 {
		t.Errorf("%d connections for two hosts", n)
	}
}

// The test server stands for another host, which joins the cluster while connections to it are
// open.
func TestOpenConnectionToANewNodeIsNotUsed(t *testing.T) {
	s := serve(t, func(http.ResponseWriter, *http.Request) {})
	var joined atomic.Bool
	c := client(t, Config{IsNode: func(netip.AddrPort) bool { return joined.Load() }})
	g := gate{c.cfg, capability.ReachPublic}
	c.transports[g.reach].usual.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if err := g.to(addr).CheckNode(netip.MustParseAddrPort(addr)); err != nil {
			return nil, err
		}
		conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
		return g.watch(conn, addr), err
	}
	r := &capability.HTTPRequest{Method: "GET", URL: s.URL, Allow: granted()}
	if _, _, err := send(c, r); err != nil {
		t.Fatal(err)
	}
	joined.Store(true)
	_, _, err := send(c, r)
	want(t, err, capability.PermissionDenied, "a node's address; grant http:domain:127.0.0.1:"+s.port)
	if n := s.requests.Load(); n != 1 {
		t.Errorf("the server received %d requests, want 1", n)
	}
}
