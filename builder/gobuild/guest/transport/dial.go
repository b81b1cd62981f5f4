package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/network"
	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest/remark"
	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
)

var provider = wasmhttp.Transport{Capability: "http"}

// The fields of docs/reference/guest-abi.md that belong to no request or response.
const connField, statusField = "(connection)", "(status)"

// whyShared has the reasons for which a program gets no connection of its own.
var whyShared = map[string]string{
	"app": "the server is an app", "provider": "the provider http runs on another node",
	"unknown": "the node hasn't said how to reach the server",
}

// Dial opens one connection of a transport.
type Dial struct {
	transport *http.Transport
	server    url.URL
	shared    string // why the node's shared connections take the requests, if they do
	needsTCP  string // what the capability http doesn't support, if anything
	conn      *conn  // nil for a TCP connection

	mu      sync.Mutex // guards offered: a dialer may try two addresses at once
	offered []*conn
}

// Plan decides which way the requests of a new connection take.
func Plan(ctx context.Context, t *http.Transport, scheme, address string, proxy, upgrade bool) *Dial {
	d := &Dial{transport: t, server: url.URL{Scheme: scheme, Host: address}}
	switch secure := scheme == "https"; {
	case proxy:
		d.needsTCP = "Transport.Proxy"
	case upgrade:
		d.needsTCP = "the header Upgrade"
	case secure && (t.DialTLSContext != nil || t.DialTLS != nil): //nolint:staticcheck // programs still set it
		d.needsTCP = "Transport.DialTLSContext"
	case t.DialContext == nil && t.Dial != nil: //nolint:staticcheck // likewise
		d.needsTCP = "Transport.Dial, unlike DialContext,"
	case ctx.Value(grpcKey{}) != nil:
		d.shared = "the request is gRPC without TLS"
	default:
		ways := d.ways(ctx)
		d.shared = whyShared[ways.Get("Shared")]
		if onlyHTTP2(t) && (!secure || d.shared != "") {
			d.needsTCP = "UnencryptedHTTP2 in Transport.Protocols"
		} else if secure {
			d.needsTCP = unsupported(t.TLSClientConfig, d.shared != "", ways.Get("Tcp") != "")
		}
	}
	return d
}

// PlainGRPC is called first by [http.Transport.RoundTrip], which continues after nil twice. It lets
// the node's client send gRPC without TLS, unless the program may open a TCP connection for that.
func PlainGRPC(t *http.Transport, r *http.Request) (*http.Response, error) {
	if !onlyHTTP2(t) || r.URL == nil || r.URL.Scheme != "http" ||
		!strings.HasPrefix(r.Header.Get("Content-Type")+"+", "application/grpc+") {
		return nil, nil
	}
	ctx := context.WithValue(r.Context(), grpcKey{}, true)
	d := Plan(ctx, t, "http", net.JoinHostPort(r.URL.Hostname(), cmp.Or(r.URL.Port(), "80")), false, false)
	if d.needsTCP != "" || d.ways(ctx).Get("Tcp") != "" || !d.reachesServer(r.WithContext(ctx)) {
		return nil, nil
	}
	once := t.Clone()
	once.Protocols = nil
	resp, err := once.RoundTrip(r.WithContext(ctx))
	once.CloseIdleConnections() // also the one that becomes idle later
	return resp, err
}

type grpcKey struct{}

// reachesServer reports whether the transport would connect to the server in the URL, and not to a
// proxy or the program itself. The transport's own attempt reports the errors.
func (d *Dial) reachesServer(r *http.Request) bool {
	if d.transport.Proxy != nil {
		if proxy, err := d.transport.Proxy(r); proxy != nil || err != nil {
			return false
		}
	}
	c, err := d.Dial(r.Context(), func(ctx context.Context) (net.Conn, error) {
		return d.transport.DialContext(ctx, "tcp", d.server.Host)
	})
	return err == nil && c.Close() == nil && d.ByNode()
}

func onlyHTTP2(t *http.Transport) bool {
	return t.Protocols != nil && t.Protocols.UnencryptedHTTP2() && !t.Protocols.HTTP1()
}

// ways asks the node how the server can be reached. After a failure, the next step says what is
// wrong.
func (d *Dial) ways(ctx context.Context) http.Header {
	ways, err := d.ask(ctx, "(plan)", nil)
	if err == nil || ctx.Err() != nil || errors.Is(err, wasmatrix.ErrExhausted) {
		return ways
	}
	return http.Header{"Shared": {"unknown"}}
}

// step lets the node take a step toward a connection.
func (d *Dial) step(ctx context.Context, name string, fields http.Header) (*http.Response, error) {
	return provider.RoundTrip((&http.Request{Method: name, URL: &d.server, Header: fields}).WithContext(ctx))
}

// ask is like step, for a result without a body.
func (d *Dial) ask(ctx context.Context, name string, fields http.Header) (http.Header, error) {
	resp, err := d.step(ctx, name, fields)
	if err != nil {
		return nil, err
	}
	return resp.Header, resp.Body.Close()
}

// Dial runs the transport's dialer. If that connects to the server, it gets a connection for
// requests. If it uses this connection itself, it runs again, with TCP.
func (d *Dial) Dial(ctx context.Context, dialer func(context.Context) (net.Conn, error)) (net.Conn, error) {
	plain := network.WithConnector(ctx, nil) // the dialer of another transport may make this request
	if d.needsTCP != "" {
		return dialer(plain)
	}
	if d.shared != "" && d.transport.DialContext == nil { // this node may not know the host
		if own := network.DialOwn(context.Background(), d.server.Host); own != nil { // httptrace must not see this attempt
			return own, nil
		}
		d.conn = newConn(d.server, &net.TCPAddr{})
		d.conn.dialed.Store(true)
		return d.conn, nil
	}
	got, err := dialer(network.WithConnector(ctx, d.connect))
	d.mu.Lock()
	offered := d.offered
	d.mu.Unlock()
	misused := slices.ContainsFunc(offered, func(c *conn) bool { return c.misused.Load() })
	for _, c := range offered {
		if err == nil && !misused && got.LocalAddr() == c.LocalAddr() {
			d.conn = c
			c.dialed.Store(true)
		} else {
			_ = c.Close() // never fails
		}
	}
	if d.conn != nil || len(offered) == 0 || err != nil && !misused {
		return got, err
	}
	if err == nil {
		_ = got.Close() // nothing was sent
	}
	d.needsTCP = "a Transport.DialContext that uses its connection"
	return dialer(plain)
}

// connect implements [network.Connector].
func (d *Dial) connect(ctx context.Context, to *net.TCPAddr) (net.Conn, error) {
	if strconv.Itoa(to.Port) != d.server.Port() {
		return nil, nil
	}
	c := newConn(d.server, to)
	stop := context.AfterFunc(ctx, c.cancel)
	isServer, err := d.open(c)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil || !isServer {
		_ = c.Close() // never fails
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.offered = append(d.offered, c)
	return c, nil
}

// open lets the node connect. It reports whether the connection's address is one of the server's.
func (d *Dial) open(c *conn) (isServer bool, _ error) {
	if d.shared != "" {
		addrs, _ := net.DefaultResolver.LookupIP(c.life, "ip", d.server.Hostname()) // a dialer may know hosts of its own
		return slices.ContainsFunc(addrs, c.remote.IP.Equal), nil
	}
	resp, err := d.step(c.life, "(dial)", http.Header{"Address": {c.remote.IP.String()}}) //nolint:bodyclose // c closes it
	if errors.Is(err, wasmatrix.ErrNotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	local, err := netip.ParseAddrPort(resp.Header.Get("Address"))
	c.number, c.atNode, c.local = resp.Header[connField], resp.Body, net.TCPAddrFromAddrPort(local)
	return true, err
}

// ByNode reports whether the node makes the requests of the connection.
func (d *Dial) ByNode() bool { return d.conn != nil }

// End is called with the transport's error, when the connection is ready or has failed.
func (d *Dial) End(err error) error {
	switch {
	case err == nil && d.conn != nil:
		go d.conn.serve() // it ends with the connection
	case d.needsTCP != "" && network.IsRefusal(err):
		what := fmt.Sprintf(`%s needs the capability tcp: ["tcp:connect:%s"]`, d.needsTCP, d.server.Host)
		if d.shared != "" {
			what = d.shared + ", so " + what
		}
		remark.Once("%s", what)
		return fmt.Errorf("%s: %w", what, err)
	case errors.As(err, new(*net.DNSError)) && !network.IsRefusal(err): // the node logs the other failures
		remark.Once("a request has failed: %s", err)
	}
	return err
}
