package httpclient

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// process plays a guest that opens connections, and the node around its session.
type process struct {
	*capability.Session

	t               *testing.T
	engine          capability.HTTP
	counted, logged int
}

func (p *process) Find(capability.Call) (any, error)                           { return p.engine, nil }
func (p *process) Calling(ctx context.Context, _, _ string) context.Context    { return ctx }
func (p *process) Denied(capability.Caller, string, string, *capability.Error) {}
func (p *process) Dropped(capability.Caller)                                   {}

func (p *process) Failed(capability.Caller, string, *capability.HTTPRequest, *capability.Error) {
	p.logged++
}

func (p *process) Called(context.Context, string, string, string, capability.Status, time.Duration) {
	p.counted++
}

func newProcess(t *testing.T, cfg Config, hosts ...string) *process {
	t.Helper()
	p := &process{t: t, engine: client(t, cfg)}
	p.Session = capability.NewSession(capability.Caller{}, grantsFor(hosts...), p, p)
	return p
}

func grantsFor(hosts ...string) []*capability.Grant {
	g := &capability.Grant{CapabilityId: "http", ProviderType: capability.TypeHTTP, Permissions: []string{capability.HTTPAsk}}
	for _, host := range hosts {
		g.Permissions = append(g.Permissions, "http:domain:"+host)
	}
	return []*capability.Grant{g}
}

// do makes a request with alternating names and values. It reads the body, except that of (dial).
func (p *process) do(method, url string, fields ...string) (*capability.HTTPResponse, error) {
	r := &capability.HTTPRequest{Method: method, URL: url}
	for f := range slices.Chunk(fields, 2) {
		r.Header = append(r.Header, capability.HTTPField{Name: f[0], Value: f[1]})
	}
	resp, err := p.RequestOfProcess(p.t.Context(), "http", r)
	if err == nil && method != "(dial)" {
		defer resp.Body.Close()
		_, err = io.ReadAll(resp.Body)
	}
	return resp, err
}

func (p *process) succeeds(method, url string, fields ...string) *capability.HTTPResponse {
	p.t.Helper()
	resp, err := p.do(method, url, fields...)
	if err != nil {
		p.t.Fatal(method, url, err)
	}
	return resp
}

func (p *process) fails(status capability.Status, words, method, url string, fields ...string) {
	p.t.Helper()
	_, err := p.do(method, url, fields...)
	want(p.t, err, status, words)
}

// dial returns the number of a new connection.
func (p *process) dial(url string) string {
	p.t.Helper()
	return p.succeeds("(dial)", url, "Address", "127.0.0.1").Header[0].Value
}

const onConn = "(connection)"

func echoPath(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.URL.Path) }

func TestOwnConnectionReachesOnlyWhatARequestWould(t *testing.T) {
	t.Parallel()
	s := serve(t, echoPath)
	newProcess(t, Config{}).fails(capability.PermissionDenied, "this host's", "(dial)", s.URL, "Address", "127.0.0.1")
	named := strings.Replace(s.URL, "127.0.0.1", "localhost", 1)
	p := newProcess(t, Config{}, strings.TrimPrefix(named, "http://"))
	p.fails(capability.PermissionDenied, "http:domain:127.0.0.1", "(dial)", s.URL, "Address", "127.0.0.1")
	p.fails(capability.NotFound, "not an address of other.invalid", "(dial)",
		strings.Replace(named, "localhost", "other.invalid", 1), "Address", "127.0.0.1")
	if p.logged != 1 || s.connections.Load() != 0 {
		t.Errorf("%d failures were logged, and the server has %d connections", p.logged, s.connections.Load())
	}
}

func TestEachRequestOnAnOwnConnectionIsChecked(t *testing.T) {
	t.Parallel()
	// With HTTP/1, Go closes a connection if its writer is 50 ms late.
	s := serveBy(t, echoPath, func(s *httptest.Server) { s.EnableHTTP2 = true; s.StartTLS() })
	url := strings.Replace(s.URL, "127.0.0.1", "localhost", 1)
	hosts := []string{strings.TrimPrefix(url, "https://"), s.Listener.Addr().String()}
	p := newProcess(t, Config{MaxBody: 5}, hosts...)
	dial := func() string {
		conn := p.dial(url)
		p.succeeds("(handshake)", url, onConn, conn, "Verifier", "guest", "Protocol", "h2")
		return conn
	}
	conn := dial()
	p.succeeds("GET", url, onConn, conn)
	p.succeeds("GET", url, onConn, conn)
	if p.counted != 2 || s.connections.Load() != 1 {
		t.Errorf("two requests count as %d, on %d connections", p.counted, s.connections.Load())
	}
	p.fails(capability.InvalidRequest, "not allowed", "CONNECT", url, onConn, conn)
	p.fails(capability.InvalidRequest, "Upgrade", "GET", url, onConn, conn, "Upgrade", "redis")
	p.fails(capability.PermissionDenied, "another site", "GET", url, onConn, conn, "Host", "other.invalid")
	p.fails(capability.InvalidRequest, "another server", "GET", s.URL, onConn, conn)
	p.fails(capability.Exhausted, "", "GET", url+"/too-long", onConn, dial())
	newProcess(t, Config{}, hosts...).fails(capability.Conflict, "closed", "GET", url, onConn, conn)
	p.SetGrants(grantsFor())
	p.fails(capability.PermissionDenied, "this host's", "GET", url, onConn, conn)
	p.SetGrants(nil)
	p.fails(capability.UnknownGrant, "", "GET", url, onConn, conn)
}

func TestGuestLearnsThatItsConnectionHasEnded(t *testing.T) {
	t.Parallel()
	s := serve(t, echoPath)
	p := newProcess(t, Config{}, s.Listener.Addr().String())
	dialed := p.succeeds("(dial)", s.URL, "Address", "127.0.0.1")
	p.succeeds("GET", s.URL, onConn, dialed.Header[0].Value)
	s.CloseClientConnections()
	if _, err := io.ReadAll(dialed.Body); err != nil {
		t.Fatal(err)
	}
	p.fails(capability.Conflict, "before the request", "POST", s.URL, onConn, dialed.Header[0].Value)

	conn := p.dial(s.URL)
	p.engine = struct{ capability.HTTP }{p.engine} // as on another node
	p.fails(capability.Conflict, "before the request", "POST", s.URL, onConn, conn)
	if ways := p.succeeds("(plan)", s.URL).Header; len(ways) != 1 || ways[0].Value != "provider" {
		t.Errorf("the ways are %v", ways)
	}
}

func TestHandshakeCarriesNoBytesOfTheGuest(t *testing.T) {
	t.Parallel()
	s := serveBy(t, echoPath, (*httptest.Server).StartTLS)
	url := strings.Replace(s.URL, "127.0.0.1", "localhost", 1)
	p := newProcess(t, Config{RootCAs: trust(s)}, strings.TrimPrefix(url, "https://"))
	p.fails(capability.InvalidRequest, "invalid host", "(handshake)", url, onConn, p.dial(url), "Server-Name", "a\r\nPING\r\n")
	p.fails(capability.InvalidRequest, "unknown setting", "(handshake)", url, onConn, p.dial(url), "Protocol", "\r\nPING\r\n")
	p.fails(capability.PermissionDenied, "server name", "(handshake)", url, onConn, p.dial(url), "Server-Name", "example.com")

	conn := p.dial(url)
	if state := p.succeeds("(handshake)", url, onConn, conn).Header; state[0].Name != "Untrusted" {
		t.Errorf("the certificate of another name gives %s", state[0].Name)
	}
	p.fails(capability.InvalidRequest, "lacks its handshake", "GET", url, onConn, conn)
	conn = p.dial(url)
	p.succeeds("(handshake)", url, onConn, conn, "Verifier", "guest")
	p.fails(capability.InvalidRequest, "once", "(handshake)", url, onConn, conn)
	p.succeeds("GET", url, onConn, conn)
}
