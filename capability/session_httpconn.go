package capability

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

// The steps with which a process opens a connection for its requests; see
// docs/reference/guest-abi.md. They aren't valid in HTTP, so no request has them.
const (
	stepPlan, stepDial, stepHandshake = "(plan)", "(dial)", "(handshake)"
	connField                         = "(connection)"
)

// httpConnSize is about what the buffers, goroutines and certificates of a connection take.
const httpConnSize = 64 << 10

// HTTPDialer is an [HTTP] on the guest's node, which can keep connections for one guest.
type HTTPDialer interface {
	// Dial connects to the server of a request's URL, at an address that is known to be its host's.
	// The connection ends with ctx.
	Dial(ctx context.Context, r *HTTPRequest, at netip.Addr) (HTTPConn, error)
}

// HTTPConn is a connection that carries only requests for one server. Its guest can't write to it.
type HTTPConn interface {
	LocalAddr() net.Addr
	// Handshake begins TLS with the settings in a request's header, and describes the result. If the
	// certificate isn't trusted, it returns that description together with the error.
	Handshake(ctx context.Context, r *HTTPRequest) ([]HTTPField, error)
	// Done returns a channel that is closed when the connection has ended.
	Done() <-chan struct{}
}

// httpConns holds the connections of a process.
type httpConns struct {
	open sync.Map // of HTTPConn, by httpConnKey
	last atomic.Int64
}

type httpConnKey struct{ capabilityID, number string }

// ErrUnsent is returned for a request whose connection had ended. It can be sent on another one.
var ErrUnsent = Errorf(Conflict, "the connection was closed before the request")

// Field returns the first value of a field of the header, or "". Upper and lower case differ.
func (r *HTTPRequest) Field(name string) string {
	if n := slices.IndexFunc(r.Header, func(f HTTPField) bool { return f.Name == name }); n >= 0 {
		return r.Header[n].Value
	}
	return ""
}

// RequestOfProcess is like [Session.Request], and also takes the steps that open a connection. A
// step counts as a request only if it fails.
func (s *Session) RequestOfProcess(ctx context.Context, capabilityID string, r *HTTPRequest) (*HTTPResponse, error) {
	if number := r.Field(connField); number != "" || r.Method == stepHandshake {
		conn, open := s.httpConns.open.Load(httpConnKey{capabilityID, number})
		if !open {
			return nil, ErrUnsent
		}
		r.Over, r.Follow = conn.(HTTPConn), false
		r.Header = slices.DeleteFunc(r.Header, func(f HTTPField) bool { return f.Name == connField })
	}
	if r.Method != stepPlan && r.Method != stepDial && r.Method != stepHandshake {
		return s.Request(ctx, capabilityID, r)
	}
	server, err := url.Parse(r.URL)
	if err != nil || r.Body != nil {
		return nil, Errorf(InvalidRequest, "%s needs a valid URL, and has no body", r.Method)
	}
	if err := s.Gate.Pass(ctx); err != nil {
		return nil, err
	}
	began, resp := time.Now(), &HTTPResponse{Status: 200, Body: io.NopCloser(io.MultiReader())}
	switch r.Allow = s.allowHosts(capabilityID); r.Method {
	case stepPlan:
		resp.Header = s.planHTTP(capabilityID, r, server)
	case stepDial:
		err = s.dialHTTP(ctx, capabilityID, r, server.Hostname(), resp)
	case stepHandshake:
		resp.Header, err = r.Over.Handshake(ctx, r)
	}
	if e := FromError(err); e != nil && e.Status != NotFound && e.Status != Interrupted {
		ctx, _ = s.beginLocal(ctx, TypeHTTP, "request")
		s.failed(capabilityID, r, s.observed(ctx, TypeHTTP, "request", capabilityID, began, err))
	}
	if err != nil && resp.Header == nil {
		return nil, err
	}
	return resp, nil
}

// planHTTP tells a guest which ways lead to a server. It refuses nothing, because the guest's
// dialer may connect elsewhere.
func (s *Session) planHTTP(capabilityID string, r *HTTPRequest, server *url.URL) (ways []HTTPField) {
	rights := s.rights.Load()
	if tcp, err := rights.Of(TypeTCP, TypeTCP); err == nil {
		if _, err := tcp.Server(server.Hostname(), server.Port()); err == nil {
			ways = append(ways, HTTPField{"Tcp", "true"})
		}
	}
	if m := internalURL.FindStringSubmatch(r.URL); m != nil {
		right, lacking := rights.Of(capabilityID, TypeHTTP)
		if lacking == nil {
			_, lacking = right.App(m[1])
		}
		// Unless the grant names a host like this, the request's error suggests the app's permission.
		if reach, _ := r.Allow(server.Hostname(), server.Port()); lacking == nil || reach < ReachPrivate {
			return append(ways, HTTPField{"Shared", "app"})
		}
	}
	if dialer, err := s.httpDialer(capabilityID); dialer == nil && err == nil {
		return append(ways, HTTPField{"Shared", "provider"})
	}
	return ways
}

// httpDialer returns nil twice if the provider runs on another node.
func (s *Session) httpDialer(capabilityID string) (HTTPDialer, error) {
	right, err := s.rights.Load().Of(capabilityID, TypeHTTP)
	if err != nil {
		return nil, err
	}
	engine, err := Find[HTTP](s.directory, Call{Caller: &s.caller, Grant: right.Grant})
	dialer, _ := engine.(HTTPDialer)
	return dialer, err
}

// dialHTTP opens a connection that ends with ctx, and describes it in resp.
func (s *Session) dialHTTP(ctx context.Context, capabilityID string, r *HTTPRequest, host string, resp *HTTPResponse) error {
	at, err := netip.ParseAddr(r.Field("Address"))
	if err != nil || !s.isAddressOf(ctx, host, at) {
		return Errorf(NotFound, "%q is not an address of %s", clip(r.Field("Address")), clip(host))
	}
	dialer, err := s.httpDialer(capabilityID)
	if dialer == nil {
		return cmp.Or[error](err, Errorf(Unavailable, "the provider %s has left this node; try again", capabilityID))
	}
	memory := s.memory.Open(ram.Use{App: s.caller.Database(), For: ram.Work, Heap: true})
	context.AfterFunc(ctx, memory.Close)
	if err := memory.Take(ctx, httpConnSize); err != nil {
		return cmp.Or[error](ctx.Err(), Errorf(Exhausted, "%v", err))
	}
	conn, err := dialer.Dial(share.WithApp(ctx, s.caller.Database()), r, at)
	if err != nil {
		return err
	}
	key := httpConnKey{capabilityID, strconv.FormatInt(s.httpConns.last.Add(1), 10)}
	s.httpConns.open.Store(key, conn)
	context.AfterFunc(ctx, func() { s.httpConns.open.Delete(key) })
	resp.Header = []HTTPField{{connField, key.number}, {"Address", conn.LocalAddr().String()}}
	resp.Body = io.NopCloser(emptyUntil(conn.Done()))
	return nil
}

// isAddressOf reports whether the node itself has found an address for a host.
func (s *Session) isAddressOf(ctx context.Context, host string, at netip.Addr) bool {
	if literal, err := netip.ParseAddr(host); err == nil {
		return literal.Unmap() == at
	}
	all := s.allLinks()
	all.mu.Lock()
	known := slices.Contains(all.lookedUp, lookedUp{canonical(host), at.String()})
	all.mu.Unlock()
	if known || !s.rights.Load().mayAsk(host) && canonical(host) != "localhost" {
		return known
	}
	addrs, err := s.Resolve(ctx, host)
	return err == nil && slices.Contains(addrs, at)
}

// emptyUntil is a body without bytes, which ends when the channel is closed.
type emptyUntil <-chan struct{}

// Read implements [io.Reader].
func (done emptyUntil) Read([]byte) (int, error) {
	<-done
	return 0, io.EOF
}
