package rpc

import (
	"log/slog"
	"net"
	"net/netip"
	"sync"
)

// Limit is a maximum number of things that callers hold at the same time, in total and per address.
// So a single host can't use up all of them. IPv6 hosts count by their /64 network, because they
// can choose any address in it.
type Limit struct {
	PerAddr int
	Total   int

	mu    sync.Mutex // guards all below
	held  map[netip.Prefix]int
	total int
}

// Take returns false if the caller at an address (IP:PORT) or all callers together hold too many
// already. Otherwise, release must be called once.
func (l *Limit) Take(addr string) (release func(), ok bool) {
	from := network(addr)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= l.Total || l.held[from] >= l.PerAddr {
		return nil, false
	}
	if l.held == nil {
		l.held = make(map[netip.Prefix]int)
	}
	l.held[from]++
	l.total++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.total--
		if l.held[from]--; l.held[from] == 0 {
			delete(l.held, from)
		}
	}, true
}

// Held returns how many things all callers hold together.
func (l *Limit) Held() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// network returns the network that counts as one caller. It is the zero value if addr has no IP
// address.
func network(addr string) netip.Prefix {
	from, err := netip.ParseAddrPort(addr)
	if err != nil {
		return netip.Prefix{}
	}
	ip := from.Addr().Unmap().WithZone("")
	bits := ip.BitLen()
	if ip.Is6() {
		bits = 64
	}
	network, _ := ip.Prefix(bits) // the length is valid
	return network
}

// Hold counts a connection until it is closed. It closes it right away and returns nil if there are
// too many.
func (l *Limit) Hold(conn net.Conn) net.Conn { return l.HoldFor(conn.RemoteAddr().String(), conn) }

// HoldFor is like Hold, but counts the connection for the given address.
func (l *Limit) HoldFor(addr string, conn net.Conn) net.Conn {
	release, ok := l.Take(addr)
	if !ok {
		_ = conn.Close()
		return nil
	}
	return &limitedConn{Conn: conn, release: sync.OnceFunc(release)}
}

// LimitConns returns a listener that closes connections beyond a limit right after accepting them.
func LimitConns(ln net.Listener, limit *Limit, log *slog.Logger) net.Listener {
	return &limitedListener{Listener: ln, limit: limit, log: log}
}

type limitedListener struct {
	net.Listener

	limit *Limit
	log   *slog.Logger
}

// Accept returns the next connection within the limit.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if held := l.limit.Hold(conn); held != nil {
			return held, nil
		}
		l.log.Debug("closed a connection because there are too many from its address or in all",
			"addr", conn.RemoteAddr().String())
	}
}

type limitedConn struct {
	net.Conn

	release func()
}

// NetConn returns the wrapped connection, whose progress package stall follows.
func (c *limitedConn) NetConn() net.Conn { return c.Conn }

// Close closes the connection, so that the caller may open another.
func (c *limitedConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}

// Uncount takes an open connection out of the limit that holds it, because another limit counts it
// from now on. It follows the method NetConn through the connections that wrap it.
func Uncount(conn net.Conn) {
	for {
		switch c := conn.(type) {
		case *limitedConn:
			c.release()
			return
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return
		}
	}
}
