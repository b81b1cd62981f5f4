package tcp

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// node gives sessions a dialer, and doesn't observe them.
type node struct {
	capability.Observer

	dialer *Dialer
}

func (n node) Find(capability.Call) (any, error)                                              { return n.dialer, nil }
func (node) Calling(ctx context.Context, _, _ string) context.Context                         { return ctx }
func (node) Called(context.Context, string, string, string, capability.Status, time.Duration) {}
func (node) Denied(capability.Caller, string, string, *capability.Error)                      {}

func granting(servers ...string) []*capability.Grant {
	g := &capability.Grant{CapabilityId: "tcp", ProviderType: capability.TypeTCP}
	for _, s := range servers {
		g.Permissions = append(g.Permissions, "tcp:connect:"+s)
	}
	return []*capability.Grant{g}
}

func session(d *Dialer, servers ...string) *capability.Session {
	return capability.NewSession(capability.Caller{InstanceID: "one"}, granting(servers...), node{dialer: d}, node{})
}

func listen(t *testing.T) (port string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}

func dial(t *testing.T, s *capability.Session, address string) (*net.TCPConn, error) {
	t.Helper()
	link, err := s.Link(t.Context(), "tcp", address)
	if err != nil {
		return nil, err
	}
	t.Cleanup(link.Close)
	return link.Dial()
}

func status(err error) capability.Status {
	if err == nil {
		return capability.OK
	}
	return capability.FromError(err).Status
}

func TestPermissionsNeedAHostAndAPort(t *testing.T) {
	for server, valid := range map[string]bool{
		"db:5432": true, "DB.example.com:*": true, "*.example.com:1": true, "10.0.0.1:*": true, "[::1]:5432": true, "[::1]:*": true,
		"db": false, "db:": false, "db:0": false, "db:65536": false, "db:1:*": false, "*:*": true, "*": false, ":1": false,
		"::1": false, "": false,
	} {
		if err := capability.ValidatePermission(capability.TypeTCP, "tcp:connect:"+server); (err == nil) != valid {
			t.Errorf("%q: %v", server, err)
		}
	}
	if left := capability.Revoke(granting("DB:1"), granting("db:1")); len(left) > 0 {
		t.Errorf("another spelling doesn't revoke %v", left)
	}
}

func TestLinksGoOnlyToGrantedServers(t *testing.T) {
	s := session(New(Config{}), "db.test:5432", "*.cache.test:*", "[fd00::1]:1")
	for address, want := range map[string]capability.Status{
		"db.test:5432": capability.OK, "DB.Test.:5432": capability.OK, "a.cache.test:7": capability.OK, "[fd00:0::1]:1": capability.OK,
		"db.test:5433": capability.PermissionDenied, "cache.test:7": capability.PermissionDenied,
		"db.test": capability.InvalidRequest, ":5432": capability.InvalidRequest, "a.cache.test:http": capability.InvalidRequest,
		"[2001:db8::1%.cache.test]:7": capability.InvalidRequest,
	} {
		if _, err := s.Link(t.Context(), "tcp", address); status(err) != want {
			t.Errorf("%s: %v, want %s", address, err, want)
		}
	}
}

func TestAddressHasThePermissionsOfItsNameAfterALookup(t *testing.T) {
	port, other := listen(t), listen(t)
	s := session(New(Config{}), "localhost:"+port)
	if _, err := dial(t, s, "127.0.0.1:"+port); status(err) != capability.PermissionDenied {
		t.Errorf("before the lookup: %v", err)
	}
	if _, err := s.Lookup(t.Context(), "tcp", "secret.invalid"); status(err) != capability.PermissionDenied {
		t.Errorf("the lookup of another name: %v", err)
	}
	if _, err := s.Lookup(t.Context(), "tcp", "localhost"); err != nil {
		t.Fatal(err)
	}
	if _, err := dial(t, s, "127.0.0.1:"+other); status(err) != capability.PermissionDenied {
		t.Errorf("another port: %v", err)
	}
	conn, err := dial(t, s, "127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err)
	}
	s.SetGrants(granting("localhost:*")) // not enough for this host
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after the permission was revoked: %v", err)
	}
}

func TestNodesNeedAPermissionWithTheirPort(t *testing.T) {
	port := listen(t)
	d := New(Config{IsNode: func(netip.AddrPort) bool { return true }})
	_, err := dial(t, session(d, "127.0.0.1:*"), "127.0.0.1:"+port)
	want := "127.0.0.1 is at 127.0.0.1, a node's address; grant tcp:connect:127.0.0.1:" + port + " to allow it"
	if err == nil || err.Error() != want || d.places.Held() != 0 {
		t.Errorf("%v, and %d connections count as open", err, d.places.Held())
	}
}

func TestConnectionsOfAnInstanceAreLimited(t *testing.T) {
	address, d := "127.0.0.1:"+listen(t), New(Config{})
	d.open["one"] = maxOfInstance - 1
	first := session(d, address)
	conn, err := dial(t, first, address)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := dial(t, session(d, address), address); status(err) != capability.Exhausted {
		t.Errorf("one more: %v", err)
	}
	first.SetGrants(nil)
	_, _ = conn.Read(make([]byte, 1)) // until it is closed
	if _, err := dial(t, session(d, address), address); err != nil {
		t.Errorf("after one was closed: %v", err)
	}
}

func TestConnectionsEndWithTheirProvider(t *testing.T) {
	address, d := "127.0.0.1:"+listen(t), New(Config{})
	conn, err := dial(t, session(d, address), address)
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Error(err)
	}
}

// Eight instances of one app could take all connections of the node.
func TestInstancesOfOneAppLeaveConnectionsToAnother(t *testing.T) {
	address, d := "127.0.0.1:"+listen(t), New(Config{})
	d.places.TryTake("feed", maxOfApp)
	for app, want := range map[string]capability.Status{"feed": capability.Exhausted, "shop": capability.OK} {
		s := capability.NewSession(capability.Caller{InstanceID: app + "-1", App: app}, granting(address), node{dialer: d}, node{})
		if _, err := dial(t, s, address); status(err) != want {
			t.Errorf("%s: %v, want %s", app, err, want)
		}
	}
}
