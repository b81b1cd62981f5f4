package capability

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// resolverWith returns a resolver whose name server has one record of each type for all names.
func resolverWith(t *testing.T, records map[dnsmessage.Type]dnsmessage.ResourceBody) *net.Resolver {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	go func() {
		for buffer := make([]byte, 1500); ; {
			var m dnsmessage.Message
			n, from, err := conn.ReadFrom(buffer)
			if err != nil || m.Unpack(buffer[:n]) != nil {
				return
			}
			q := m.Questions[0]
			m.Response = true
			m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: records[q.Type]}}
			answer, _ := m.Pack() // without an answer, the lookup fails
			_, _ = conn.WriteTo(answer, from)
		}
	}()
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", conn.LocalAddr().String())
	}}
}

func TestRecordsAreLookedUpOnlyForGrantedHosts(t *testing.T) {
	host := dnsmessage.MustNewName("mail.shop.test.")
	resolver := resolverWith(t, map[dnsmessage.Type]dnsmessage.ResourceBody{
		dnsmessage.TypeMX:  &dnsmessage.MXResource{Pref: 10, MX: host},
		dnsmessage.TypeNS:  &dnsmessage.NSResource{NS: host},
		dnsmessage.TypeSRV: &dnsmessage.SRVResource{Priority: 1, Weight: 2, Port: 993, Target: host},
		dnsmessage.TypeTXT: &dnsmessage.TXTResource{TXT: []string{"v=DMARC1"}},
	})
	grant := &Grant{CapabilityId: TypeTCP, ProviderType: TypeTCP, Permissions: []string{"tcp:connect:shop.test:25"}}
	s := NewSession(Caller{Name: "web"}, []*Grant{grant}, nil, &blobRecorder{})
	for _, c := range []struct {
		kind, name string
		want       []string
		status     Status
	}{
		{"MX", "Shop.test.", []string{"10 mail.shop.test."}, OK},
		{"NS", "shop.test", []string{"mail.shop.test."}, OK},
		{"SRV", "_imaps._tcp.shop.test", []string{"1 2 993 mail.shop.test."}, OK},
		{"TXT", "_dmarc.shop.test", []string{"v=DMARC1"}, OK},
		{"TXT", "_shop.test", nil, PermissionDenied},
		{"MX", "other.test", nil, PermissionDenied},
		{"PTR", "192.0.2.1", nil, PermissionDenied},
		{"AXFR", "shop.test", nil, InvalidRequest},
	} {
		if got, err := s.Records(t.Context(), resolver, c.kind, c.name); !slices.Equal(got, c.want) || blobStatus(err) != c.status {
			t.Errorf("%s %s: %q, %v", c.kind, c.name, got, err)
		}
	}
}

var loopback = netip.MustParseAddr("127.0.0.1")

// fakeTCP is an engine that finds all hosts without asking anybody.
type fakeTCP struct{ TCP }

func (fakeTCP) Lookup(context.Context, string) ([]netip.Addr, error) {
	return []netip.Addr{loopback}, nil
}

// fakeHTTP is an engine that accepts all requests and connections, and opens no socket.
type fakeHTTP struct{ HTTPConn }

func (fakeHTTP) Do(context.Context, *HTTPRequest) (*HTTPResponse, error)            { return &HTTPResponse{}, nil }
func (f fakeHTTP) Dial(context.Context, *HTTPRequest, netip.Addr) (HTTPConn, error) { return f, nil }
func (fakeHTTP) LocalAddr() net.Addr                                                { return &net.TCPAddr{} }
func (fakeHTTP) Done() <-chan struct{}                                              { return nil }

// enginesByType is a directory with one engine for each type.
type enginesByType map[string]any

func (e enginesByType) Find(c Call) (any, error) { return e[c.Grant.GetProviderType()], nil }

// offline returns a session with fake engines. Its grant of http names no host that the system's
// resolver would be asked for.
func offline() (*Session, enginesByType) {
	engines := enginesByType{TypeTCP: fakeTCP{}, TypeHTTP: fakeHTTP{}}
	return NewSession(Caller{Name: "web"}, []*Grant{
		{CapabilityId: TypeTCP, ProviderType: TypeTCP, Permissions: []string{"tcp:connect:*.shop.test:80"}},
		{CapabilityId: TypeHTTP, ProviderType: TypeHTTP, Permissions: []string{HTTPAsk, "http:domain:127.0.0.1"}},
	}, engines, &counter{}), engines
}

func TestOnlyGrantedHostsAreLookedUpAndLinked(t *testing.T) {
	const withZone = "::1%a.shop.test" // it ends like a granted host
	s, _ := offline()
	for host, status := range map[string]Status{
		"db.shop.test": OK, "other.test": PermissionDenied, "a/b.shop.test": InvalidRequest,
	} {
		want(t, second(s.Lookup(t.Context(), TypeTCP, host)), status)
		want(t, second(s.Resolve(t.Context(), host)), status)
		want(t, second(s.Link(t.Context(), TypeTCP, host+":80")), status)
	}
	want(t, second(s.Link(t.Context(), TypeTCP, "["+withZone+"]:80")), InvalidRequest)
	want(t, second(s.Lookup(t.Context(), TypeTCP, "*.shop.test")), InvalidRequest)
	want(t, second(s.Resolve(t.Context(), "a/b.test")), InvalidRequest)
	want(t, second(s.Records(t.Context(), resolverWith(t, nil), "TXT", "a/b.shop.test")), InvalidRequest)
}
