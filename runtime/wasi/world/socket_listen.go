package world

import (
	"context"
	"net/netip"
	"slices"
	"strconv"

	"github.com/wasmatrix/wasmatrix/internal/listeners"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/live"
)

// The ports that a socket gets if it has chosen none.
const firstFreePort, freePorts = 32768, 28232

// loopbacks and anyAddresses have an address for each family.
var (
	loopbacks    = [...]netip.Addr{ipv4: netip.MustParseAddr("127.0.0.1"), ipv6: netip.IPv6Loopback()}
	anyAddresses = [...]netip.Addr{ipv4: netip.IPv4Unspecified(), ipv6: netip.IPv6Unspecified()}
)

// isOwn reports whether a guest can listen on an address.
func isOwn(at netip.Addr) bool { return at.Zone() == "" && (at.IsLoopback() || at.IsUnspecified()) }

// ports holds the ports of a process. None of them is a port of the host.
type ports struct {
	bound    map[uint16][]*Socket
	lastFree int

	servers []*Socket // listeners that have waited for a connection
	chosen  *Socket   // gets the requests; may be nil
	backlog []queued  // connections of clients that the guest has not accepted
}

type queued struct {
	number uint32
	*live.Conn
}

// StartBind gives the socket an ip-socket-address.
func (s *Socket) StartBind(c Call, address abi.Value) error {
	family, at := readSocketAddress(address)
	switch ip := at.Addr(); {
	case s.process == nil:
		return c.refuseListening()
	case s.state != unconnected:
		return errInvalidState
	case family != s.family, ip.Is4In6(), ip.IsMulticast(), ip == broadcast:
		return errInvalidArgument
	case !isOwn(ip):
		c.remark("the program can't listen on %s; use %s, which opens no port of the host", ip, anyAddresses[family])
		return errNotBindable
	}
	if err := s.bind(at); err != nil {
		return err
	}
	s.state = binding
	return nil
}

func (c Call) refuseListening() error {
	c.remark("the program wants to listen on a port, which only a process can: add `process: true` to the app file, or --process")
	return errAccessDenied
}

func (s *Socket) bind(at netip.AddrPort) error {
	p := s.process
	s.assigned = at.Port() == 0
	if s.assigned {
		at = netip.AddrPortFrom(at.Addr(), p.freePort())
	}
	if p.socketAt(at) != nil {
		return errAddressInUse
	}
	s.local, p.bound[at.Port()] = at, append(p.bound[at.Port()], s)
	return nil
}

// freePort returns a port that no socket has. There are more ports than sockets.
func (p *ports) freePort() uint16 {
	for {
		p.lastFree = (p.lastFree + 1) % freePorts
		if port := uint16(firstFreePort + p.lastFree); p.bound[port] == nil {
			return port
		}
	}
}

// socketAt returns a socket whose address overlaps with another one, or nil.
func (p *ports) socketAt(at netip.AddrPort) *Socket {
	for _, s := range p.bound[at.Port()] {
		own, other := s.local.Addr(), at.Addr()
		if own.Is4() == other.Is4() && (own == other || own.IsUnspecified() || other.IsUnspecified()) {
			return s
		}
	}
	return nil
}

// listenerAt returns the socket that listens on an address, or nil.
func (p *ports) listenerAt(at netip.AddrPort) *Socket {
	if s := p.socketAt(at); s != nil && (s.state == opening || s.state == listening) {
		return s
	}
	return nil
}

// unbind frees the port of a socket that is closed.
func (s *Socket) unbind() {
	p, port := s.process, s.local.Port()
	if !s.local.IsValid() {
		return
	}
	p.bound[port] = slices.DeleteFunc(p.bound[port], func(other *Socket) bool { return other == s })
	if len(p.bound[port]) == 0 {
		delete(p.bound, port)
	}
	s.stopServing()
	for _, e := range s.pending {
		e.Close()
		p.countSockets(-1)
	}
	s.local, s.pending = netip.AddrPort{}, nil
}

// FinishBind ends StartBind.
func (s *Socket) FinishBind() error { return s.advance(binding, bound, errNotInProgress) }

// StartListen begins to listen on the socket's address.
func (s *Socket) StartListen(c Call) error {
	switch {
	case c.IsRestricted():
		c.remark("a dependency wants to listen on a port, which it may only if it inherits all")
		return errAccessDenied
	case s.process == nil:
		return c.refuseListening()
	}
	return s.advance(bound, opening, errInvalidState)
}

// FinishListen ends StartListen.
func (s *Socket) FinishListen() error { return s.advance(opening, listening, errNotInProgress) }

func (s *Socket) advance(from, to socketState, otherwise error) error {
	if s.state != from {
		return otherwise
	}
	s.state = to
	return nil
}

// Listener is the stream of connections that WASI 0.3 has. It keeps its socket open.
type Listener struct{ *Socket }

// Listen listens in one step. A socket without an address gets a free port.
func (s *Socket) Listen(c Call) (Listener, error) {
	if s.process != nil && s.state == unconnected {
		if err := s.bind(netip.AddrPortFrom(anyAddresses[s.family], 0)); err != nil {
			return Listener{}, err
		}
		s.state = bound
	}
	if err := s.StartListen(c); err != nil {
		return Listener{}, err
	}
	return Listener{s.use()}, s.FinishListen()
}

// Drop ends the stream.
func (l Listener) Drop(context.Context) {
	l.stopServing()
	l.release()
}

// mayAccept reports whether a listener has a connection. If not, it may get the requests from now
// on.
func (s *Socket) mayAccept() bool {
	if len(s.pending) > 0 {
		return true
	}
	p := s.process
	s.startServing()
	p.takeEvents()
	for len(p.backlog) > 0 && p.chosen == s {
		if p.backlog[0].Admit(len(p.clients)) {
			return true
		}
		p.backlog = p.backlog[1:]
	}
	return false
}

// Accept returns the next connection, or [ErrWouldBlock].
func (s *Socket) Accept() (*Socket, error) {
	p := s.process
	switch {
	case s.state != listening:
		return nil, errInvalidState
	case !s.mayAccept():
		return nil, ErrWouldBlock
	}
	var conn transport
	if len(s.pending) > 0 {
		conn, s.pending = s.pending[0], s.pending[1:]
		p.countSockets(-1)
	} else {
		conn, p.backlog = p.newClient(p.backlog[0], s.local), p.backlog[1:]
	}
	next := newSocket(p)
	next.transport, next.family, next.options, next.state = conn, s.family, s.options, connected
	return next, nil
}

func (s *Socket) port() string { return strconv.Itoa(int(s.local.Port())) }

func (s *Socket) startServing() {
	if !s.waited {
		s.waited = true
		s.process.servers = append(s.process.servers, s)
		s.process.offerServers()
	}
}

func (s *Socket) stopServing() {
	p := s.process
	if !s.waited {
		return
	}
	p.servers = slices.DeleteFunc(p.servers, func(other *Socket) bool { return other == s })
	p.offerServers()
}

// offerServers tells the node the listeners, and ends the waiting connections for any other than
// the chosen one. The ingress tries again.
func (p *Process) offerServers() {
	var open []listeners.Listener
	for _, s := range p.servers {
		open = append(open, listeners.Listener{Port: s.port(), Local: s.local.Addr().IsLoopback(), Assigned: s.assigned})
	}
	p.Offer(open)
	port, former := p.Port(), p.chosen
	p.chosen = nil
	if n := slices.IndexFunc(p.servers, func(s *Socket) bool { return s.port() == port }); n >= 0 {
		p.chosen = p.servers[n]
	}
	if p.chosen != former {
		for _, c := range p.backlog {
			c.Shut(true)
		}
		p.backlog = nil
	}
}

// enqueue keeps the connection of a client for the server. If it can't, the ingress tries again.
func (p *Process) enqueue(number uint32) {
	switch c := p.Conn(number); {
	case c == nil: // the guest was killed
	case p.chosen == nil || c.Port != p.chosen.port() || p.sockets+len(p.backlog) >= maxSockets:
		c.Shut(true)
	default:
		p.backlog = append(p.backlog, queued{number, c})
	}
}
