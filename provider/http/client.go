package httpclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/propagation"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

// Config has the limits of requests. Zero values mean defaults.
type Config struct {
	MaxBody      int64 // bytes of a request or response body. 0 for no limit
	MaxHeader    int64 // bytes of a request or response header. Default 1 MiB, like net/http
	MaxRedirects int   // Default 10, like net/http
	// Timeout limits how long a request waits for the server each time, also if its own limits are
	// higher. Without it, requests may set any limits, and have defaultLimits otherwise.
	Timeout time.Duration

	UserAgent string         // of requests without one. Default wasmatrix
	Resolver  *net.Resolver  // nil for the system's
	RootCAs   *x509.CertPool // nil for the system's

	// IsNode reports whether a connection to this address would reach a node of the cluster. This
	// host's own addresses are always recognized. nil for no other nodes.
	IsNode func(to netip.AddrPort) bool
}

func (c Config) withDefaults() Config {
	c.MaxHeader = cmp.Or(c.MaxHeader, 1<<20)
	c.MaxRedirects = cmp.Or(c.MaxRedirects, 10)
	c.UserAgent = cmp.Or(c.UserAgent, "wasmatrix")
	if c.IsNode == nil {
		c.IsNode = func(netip.AddrPort) bool { return false }
	}
	return c
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	if c.MaxBody < 0 || c.MaxHeader < 0 || c.MaxRedirects < 0 || c.Timeout < 0 {
		return fmt.Errorf(
			"negative limit: %d bytes of body, %d bytes of header, %d redirects, timeout %s", c.MaxBody,
			c.MaxHeader, c.MaxRedirects, c.Timeout,
		)
	}
	return nil
}

const (
	// A dial continues after its request has ended, since the next request may use the connection.
	// So it needs its own timeout.
	dialTimeout = time.Minute
	idleTimeout = 90 * time.Second // of idle connections, like net/http
	idlePerHost = 32               // connections; about the number of guests that use one host at once
	idleInAll   = 512              // connections; they use the node's file descriptors
	// connsOfApp leaves file descriptors to other apps. It is enough for a stream in each guest.
	connsOfApp = 10_000
)

// Client makes the HTTP requests of all guests that use a provider on this node. It reuses
// connections.
type Client struct {
	cfg    Config
	places *share.Pool // of all transports
	// The connections for each [capability.Reach], so that a grant can't use those of another.
	transports [capability.ReachNodes + 1]connections
}

// connections are those of one [capability.Reach].
type connections struct {
	usual *http.Transport // HTTP/1.1, or HTTP/2 if the server offers it over TLS
	grpc  *http.Transport // HTTP/2 without TLS, which gRPC needs
}

func (c connections) of(h *hop) *http.Transport {
	if h.url.Scheme == "http" && isGRPC(h.header.Get("Content-Type")) {
		return c.grpc
	}
	return c.usual
}

// isGRPC reports whether the type of a request's body is that of gRPC, but not of gRPC-Web.
func isGRPC(contentType string) bool {
	rest, ok := strings.CutPrefix(strings.ToLower(contentType), "application/grpc")
	return ok && (rest == "" || rest[0] == '+' || rest[0] == ';')
}

var _ capability.HTTP = (*Client)(nil)

// New returns a client.
func New(cfg Config) (*Client, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Client{cfg: cfg, places: share.NewPool(share.WithSpare(connsOfApp))}
	for reach := range c.transports {
		usual, grpc := c.transport(capability.Reach(reach)), c.transport(capability.Reach(reach))
		grpc.Protocols = &http.Protocols{}
		grpc.Protocols.SetUnencryptedHTTP2(true)
		c.transports[reach] = connections{usual, grpc}
	}
	return c, nil
}

func (c *Client) transport(reach capability.Reach) *http.Transport {
	return &http.Transport{
		Proxy:                  nil, // see the package comment
		DialContext:            c.counted(gate{c.cfg, reach}.dial),
		TLSClientConfig:        &tls.Config{RootCAs: c.cfg.RootCAs, MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout:    dialTimeout,
		ForceAttemptHTTP2:      true,
		HTTP2:                  &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: 5 * time.Second},
		DisableCompression:     true,
		MaxResponseHeaderBytes: c.cfg.MaxHeader,
		ExpectContinueTimeout:  time.Second,
		IdleConnTimeout:        idleTimeout,
		MaxIdleConns:           idleInAll,
		MaxIdleConnsPerHost:    idlePerHost,
	}
}

// Check implements the health check of providers. It always succeeds, because it doesn't depend on
// any host.
func (c *Client) Check(context.Context) error { return nil }

// Close closes idle connections. Requests in flight continue.
func (c *Client) Close() {
	for _, t := range c.transports {
		t.usual.CloseIdleConnections()
		t.grpc.CloseIdleConnections()
	}
}

// Do makes a request. ctx applies until the response's body is read, and the caller must close that
// body. The request's body may be read until then. If it is a bytes.Reader or strings.Reader, a
// redirect can send it again. With any other body, Do returns a redirect that would need it as the
// response.
func (c *Client) Do(ctx context.Context, r *capability.HTTPRequest) (*capability.HTTPResponse, error) {
	if l := r.Limits; min(l.Connect, l.FirstByte, l.BetweenBytes, l.Total) < 0 {
		return nil, capability.Errorf(capability.InvalidRequest, "a time limit of the request is negative: %+v", l)
	}
	first, err := c.firstHop(r)
	if err != nil {
		return nil, err
	}
	if first.header.Get("Traceparent") == "" { // the guest may continue a trace itself
		propagation.TraceContext{}.Inject(ctx, propagation.HeaderCarrier(first.header))
	}
	ctx, wait := newPatience(ctx, c.limits(r))
	last, resp, err := c.follow(ctx, first, r, wait) //nolint:bodyclose // the caller closes it
	if err != nil {
		err = last.failed(ctx, err)
		wait.end()
		return nil, err
	}
	body := &download{
		from: resp.Body, most: c.cfg.MaxBody, wait: wait, host: last.host,
		failed: func(err error) error { return last.failed(ctx, err) },
	}
	return &capability.HTTPResponse{
		Status: resp.StatusCode, Header: fields(resp.Header), Body: body, Certificates: verifiedChain(resp.TLS),
		Trailers: func() []capability.HTTPField { return fields(resp.Trailer) },
	}, nil
}

func verifiedChain(state *tls.ConnectionState) (chain [][]byte) {
	if state == nil || len(state.VerifiedChains) == 0 {
		return nil
	}
	for _, certificate := range state.VerifiedChains[0] {
		chain = append(chain, certificate.Raw)
	}
	return chain
}

// follow makes the request and follows redirects if the guest wants that. It returns the last hop,
// which is the one that failed if there is an error.
func (c *Client) follow(
	ctx context.Context, h *hop, r *capability.HTTPRequest, wait *patience,
) (*hop, *http.Response, error) {
	for redirects := 0; ; redirects++ {
		if redirects > c.cfg.MaxRedirects {
			return h, nil, capability.Errorf(capability.Exhausted, "stopped after %d redirects, the last to %s", redirects, h.host)
		}
		if err := retry.Pass(ctx); err != nil {
			return h, nil, err
		}
		reach, err := h.allowed(r.Allow)
		if err != nil {
			return h, nil, err
		}
		wait.connect(h.host)
		resp, err := c.roundTrip(ctx, h, r.Over, reach, wait)
		if err != nil {
			return h, nil, err
		}
		wait.rest(reading)
		if resp.StatusCode == http.StatusSwitchingProtocols {
			_ = resp.Body.Close() // not needed
			return h, nil, capability.Errorf(capability.Unavailable, "%s switched protocols without being asked", h.host).
				Because(capability.ProtocolError)
		}
		if !r.Follow {
			return h, resp, nil
		}
		next, err := c.nextHop(h, resp)
		if err != nil || next != nil {
			discard(resp)
		}
		if err != nil {
			return h, nil, err
		}
		if next == nil {
			return h, resp, nil
		}
		h = next
	}
}

// discard closes a response. It reads a small body first, so that the connection can be reused.
func discard(resp *http.Response) {
	if resp.ContentLength >= 0 && resp.ContentLength <= 4096 {
		_, _ = io.CopyN(io.Discard, resp.Body, resp.ContentLength) // after an error, the connection isn't reused
	}
	_ = resp.Body.Close() // the rest isn't needed
}

// fields returns a header sorted by name.
func fields(h http.Header) []capability.HTTPField {
	all := make([]capability.HTTPField, 0, len(h))
	for name, values := range h {
		for _, value := range values {
			all = append(all, capability.HTTPField{Name: name, Value: value})
		}
	}
	slices.SortStableFunc(all, func(a, b capability.HTTPField) int { return strings.Compare(a.Name, b.Name) })
	return all
}
