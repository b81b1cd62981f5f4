package httpclient

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

// conn is a connection of one guest. The guest chooses when it is opened, reused and closed, but
// only the client writes to it.
type conn struct {
	net.Conn

	client *Client
	server *hop // has the scheme, the host and the port
	at     netip.AddrPort
	reach  capability.Reach // with which at was checked
	done   <-chan struct{}
	end    context.CancelFunc

	shaken   atomic.Bool                     // the handshake has begun
	requests atomic.Pointer[http.ClientConn] // nil until the handshake has succeeded
	http2    bool                            // set before requests
}

var _ capability.HTTPDialer = (*Client)(nil)

// Dial implements [capability.HTTPDialer].
func (c *Client) Dial(ctx context.Context, r *capability.HTTPRequest, at netip.Addr) (capability.HTTPConn, error) {
	server, err := c.firstHop(&capability.HTTPRequest{Method: http.MethodGet, URL: r.URL})
	if err != nil {
		return nil, err
	}
	n := &conn{client: c, server: server}
	if n.at, err = netip.ParseAddrPort(net.JoinHostPort(at.String(), server.port)); err != nil {
		return nil, err
	}
	if n.reach, err = server.allowed(r.Allow); err != nil {
		return nil, err
	}
	dialing, wait := newPatience(ctx, c.limits(r))
	defer wait.end()
	wait.connect(server.host)
	n.Conn, err = c.counted(func(ctx context.Context, network, addr string) (net.Conn, error) {
		return gate{c.cfg, n.reach}.dialAt(ctx, network, addr, n.at.String())
	})(dialing, "tcp", server.address())
	if err != nil {
		return nil, server.failed(dialing, err)
	}
	ctx, n.end = context.WithCancel(ctx)
	n.done = ctx.Done()
	context.AfterFunc(ctx, func() { _ = n.Close() }) // it may be closed already
	if server.url.Scheme == "http" {
		err = n.start(dialing, n)
	}
	return n, err
}

func (h *hop) address() string { return net.JoinHostPort(h.host, h.port) }

// start makes the connection ready for requests. over is the connection itself, or TLS on it.
func (n *conn) start(ctx context.Context, over net.Conn) error {
	t := n.client.transport(n.reach)
	t.DialContext = func(context.Context, string, string) (net.Conn, error) { return over, nil }
	t.DialTLSContext = t.DialContext
	requests, err := t.NewClientConn(ctx, n.server.url.Scheme, n.server.address())
	if err != nil {
		n.end()
		return n.server.failed(ctx, err)
	}
	n.requests.Store(requests)
	return nil
}

// roundTrip sends a request that the grant allows with this reach.
func (c *Client) roundTrip(
	ctx context.Context, h *hop, over capability.HTTPConn, reach capability.Reach, wait *patience,
) (*http.Response, error) {
	n, own := over.(*conn)
	if shared := c.transports[reach].of(h); !own || shared == c.transports[reach].grpc {
		return shared.RoundTrip(h.request(ctx, wait))
	}
	requests := n.requests.Load()
	if requests == nil || h.address() != n.server.address() || h.url.Scheme != n.server.url.Scheme {
		return nil, capability.Errorf(capability.InvalidRequest, "the connection is for another server, or lacks its handshake")
	}
	if err := n.check(reach); err != nil {
		return nil, err
	}
	if err := requests.Err(); err != nil || wake.Closed(n.done) || n.http2 && requests.Available() == 0 {
		return nil, unsent(cmp.Or(err, net.ErrClosed))
	}
	wait.wait(answering)
	resp, err := requests.RoundTrip(h.request(ctx, wait))
	if err != nil && n.http2 && unprocessed.MatchString(err.Error()) {
		return nil, unsent(err)
	} else if err != nil {
		return nil, err
	}
	if resp.Header["(status)"] = []string{resp.Status}; resp.Close {
		resp.Header.Set("Connection", "close")
	}
	for name := range resp.Trailer {
		resp.Header.Add("Trailer", name)
	}
	return resp, nil
}

// unprocessed matches the errors after which Go's transport for HTTP/2 repeats any request. Package
// http doesn't export them.
var unprocessed = regexp.MustCompile(
	`^http2: (client conn not usable|Transport received Server's graceful shutdown GOAWAY)$|^stream error: [^;]*; REFUSED_STREAM`)

func unsent(why error) error {
	return capability.Errorf(capability.ErrUnsent.Status, "%v: %v", capability.ErrUnsent, why)
}

// check returns an error if the grant has become too narrow for the connection's address.
func (n *conn) check(reach capability.Reach) error {
	if reach >= n.reach {
		return nil
	}
	return gate{n.client.cfg, reach}.to(n.server.address()).Check(n.at)
}

// Done implements [capability.HTTPConn].
func (n *conn) Done() <-chan struct{} { return n.done }

// Close implements [net.Conn].
func (n *conn) Close() error {
	n.end()
	return n.Conn.Close()
}
