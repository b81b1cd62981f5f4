package capability

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// maxHost is the length of the longest host name, with a dot at its end.
	maxHost = 254
	// maxAddresses limits the addresses of a host, and maxLookedUp how many a session remembers.
	maxAddresses, maxLookedUp = 32, 1024
)

// Link is the permission for one TCP connection. It lasts until it is closed or revoked.
type Link struct {
	session      *Session
	all          *links
	capabilityID string
	engine       TCP
	to           Server
	life         context.Context //nolint:containedctx // of the connection
	end          context.CancelCauseFunc
	replied      atomic.Bool // the server was the last to send
}

// links holds the connections of a guest. A reused guest passes them from session to session.
type links struct {
	mu       sync.Mutex // guards the fields below
	open     map[*Link]struct{}
	lookedUp []lookedUp // the newest last
}

// lookedUp is an address that the provider has returned for a host. WASI connects to addresses,
// while permissions name hosts.
type lookedUp struct{ host, at string }

// CheckTCP returns an error unless the instance has a grant of a capability of type tcp.
func (s *Session) CheckTCP(ctx context.Context, capabilityID string) error {
	if _, err := s.rights.Load().Of(capabilityID, TypeTCP); err != nil {
		return s.refuseLink(ctx, capabilityID, err)
	}
	return nil
}

// MayDial reports whether the grant tcp allows some port of a host. It records no refusal.
func (s *Session) MayDial(host string) bool { return s.rights.Load().mayDial(host) }

// Lookup returns the addresses of a host. The permissions for the host then apply to them.
func (s *Session) Lookup(ctx context.Context, capabilityID, host string) ([]netip.Addr, error) {
	ctx, began, err := s.begin(ctx, TypeTCP, "lookup")
	if err != nil {
		return nil, err
	}
	addrs, err := s.lookup(ctx, capabilityID, host)
	return addrs, s.observed(ctx, TypeTCP, "lookup", capabilityID, began, err)
}

func (s *Session) lookup(ctx context.Context, capabilityID, host string) ([]netip.Addr, error) {
	right, engine, err := s.tcp(capabilityID)
	if err != nil {
		return nil, err
	}
	if addr, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{addr.Unmap()}, nil
	}
	if err := checkHost(host); err != nil {
		return nil, err
	}
	if err := right.Lookup(host); err != nil {
		return nil, err
	}
	addrs, err := engine.Lookup(ctx, host)
	addrs = addrs[:min(len(addrs), maxAddresses)]
	s.allLinks().remember(host, addrs)
	return addrs, err
}

// Link checks whether the instance may connect to HOST:PORT, without waiting for anything. The
// caller must close the link, also after the session has been closed.
func (s *Session) Link(ctx context.Context, capabilityID, address string) (*Link, error) {
	l, err := s.link(capabilityID, address)
	if err != nil {
		return nil, s.refuseLink(ctx, capabilityID, err)
	}
	return l, nil
}

func (s *Session) link(capabilityID, address string) (*Link, error) {
	s.mu.Lock() // so that no change of the grants misses the link
	defer s.mu.Unlock()
	right, engine, err := s.tcp(capabilityID)
	if err != nil {
		return nil, err
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil || !validPort(port) {
		return nil, Errorf(InvalidRequest, "invalid address %q; want HOST:PORT, with a port from 1 to 65535", clip(address))
	}
	if err := checkHost(host); err != nil {
		return nil, err
	}
	l := &Link{session: s, all: s.linksLocked(), capabilityID: capabilityID, engine: engine}
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	if l.to, err = l.all.serverLocked(right, host, port); err != nil {
		return nil, err
	}
	l.life, l.end = context.WithCancelCause(context.Background())
	l.all.open[l] = struct{}{}
	return l, nil
}

// checkHost returns an error unless a host is a name or an address. An address with a zone could
// look like a subdomain.
func checkHost(host string) error {
	if p, err := parseHost(canonical(host)); err != nil || p.wildcard || p.port != "" || len(host) > maxHost {
		return Errorf(InvalidRequest, "invalid host %q; want a name, in punycode if it is international, or an IP address", clip(host))
	}
	return nil
}

func (s *Session) tcp(capabilityID string) (*Right, TCP, error) {
	right, err := s.rights.Load().Of(capabilityID, TypeTCP)
	if err != nil {
		return nil, nil, err
	}
	engine, err := Find[TCP](s.directory, Call{Caller: &s.caller, Grant: right.Grant})
	return right, engine, err
}

func (s *Session) refuseLink(ctx context.Context, capabilityID string, err error) error {
	ctx, began := s.beginLocal(ctx, TypeTCP, "connect")
	return s.observed(ctx, TypeTCP, "connect", capabilityID, began, err)
}

func (s *Session) allLinks() *links {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.linksLocked()
}

func (s *Session) linksLocked() *links {
	if s.links == nil {
		s.links = &links{open: map[*Link]struct{}{}}
	}
	return s.links
}

// adoptLinks takes over the links of an earlier session. The grants may have changed in between.
func (s *Session) adoptLinks(earlier *Session) {
	earlier.mu.Lock()
	all := earlier.links
	earlier.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.links = all
	all.cut(s.rights.Load())
}

// Dial opens the connection, which ends with the link.
func (l *Link) Dial() (*net.TCPConn, error) {
	ctx, began, err := l.session.begin(l.life, TypeTCP, "connect")
	if err != nil {
		return nil, err
	}
	conn, err := l.engine.Dial(ctx, &l.session.caller, l.to)
	return conn, l.session.observed(ctx, TypeTCP, "connect", l.capabilityID, began, err)
}

// Pass waits at the gate of a process before bytes are sent, or until the link ends.
func (l *Link) Pass(size int) error {
	l.replied.Store(false)
	return l.session.Gate.PassBytes(l.life, size)
}

// Replied notes that the server has sent bytes, or has closed its end.
func (l *Link) Replied() { l.replied.Store(true) }

// Done returns a channel that is closed when the link has ended.
func (l *Link) Done() <-chan struct{} { return l.life.Done() }

// Err returns why the link has ended, or nil.
func (l *Link) Err() error { return context.Cause(l.life) }

// Close ends the link.
func (l *Link) Close() {
	l.end(net.ErrClosed)
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	delete(l.all.open, l)
}

func (all *links) remember(host string, addrs []netip.Addr) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, addr := range addrs {
		found := lookedUp{canonical(host), addr.String()}
		all.lookedUp = append(slices.DeleteFunc(all.lookedUp, func(l lookedUp) bool { return l == found }), found)
	}
	all.lookedUp = all.lookedUp[max(0, len(all.lookedUp)-maxLookedUp):]
}

// serverLocked returns a server under the name that the grant allows most for.
func (all *links) serverLocked(right *Right, at, port string) (to Server, err error) {
	to = Server{Host: at, Port: port, At: at}
	to.Reach, err = right.Server(at, port)
	for _, l := range all.lookedUp {
		if l.at != at {
			continue
		}
		if reach, denied := right.Server(l.host, port); err != nil || denied == nil && reach > to.Reach {
			to.Host, to.Reach, err = l.host, reach, denied
		}
	}
	return to, err
}

// cut ends the links that the rights don't allow.
func (all *links) cut(rights *Rights) {
	if all == nil {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	for l := range all.open {
		var reach Reach
		right, err := rights.Of(l.capabilityID, TypeTCP)
		if err == nil {
			reach, err = right.Server(l.to.Host, l.to.Port)
		}
		if err != nil || reach < l.to.Reach {
			l.end(Errorf(PermissionDenied, "the permission to connect to %s was revoked", net.JoinHostPort(l.to.Host, l.to.Port)))
		}
	}
}
