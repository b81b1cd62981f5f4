package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// tlsByte starts a TLS handshake.
const tlsByte = 0x16

// AllowTLS returns a listener that accepts plain connections and TLS connections of users on one
// port. The latter are *tls.Conn. If voter returns an address, they are passed on to it instead.
func AllowTLS(ln net.Listener, id *identity.Keeper, voter func() string, log *slog.Logger) net.Listener {
	s := &splitListener{inlet: newInlet(ln.Addr()), ln: ln, identity: id, voter: voter, log: log}
	s.work.Go(s.accept)
	return s
}

type splitListener struct {
	*inlet

	ln       net.Listener
	identity *identity.Keeper
	voter    func() string
	log      *slog.Logger
	work     sync.WaitGroup
}

func (s *splitListener) accept() {
	defer s.inlet.Close()
	for {
		conn, err := s.ln.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // too few file descriptors, for example
			s.log.Warn("could not accept a connection on the http port; retrying", "err", err)
			<-time.After(acceptBackoffMax)
			continue
		}
		s.work.Go(func() { s.split(conn) })
	}
}

// split decides by the first byte what a connection is.
func (s *splitListener) split(conn net.Conn) {
	first, err := readFirst(conn)
	passed := first == passedByte
	if err == nil && passed {
		first, err = readFirst(conn)
	}
	if err == nil {
		err = conn.SetReadDeadline(time.Time{})
	}
	if err != nil {
		_ = conn.Close()
		return
	}
	conn = identity.Unread(conn, []byte{first})
	if first != tlsByte {
		s.put(conn)
		return
	}
	voter := s.voter()
	if passed {
		conn = passedConn{conn}
	}
	if voter == "" {
		s.put(tls.Server(conn, s.identity.Server(http2, "http/1.1")))
		return
	}
	if passed {
		s.acceptVoter(tls.Server(conn, s.identity.Server("http/1.1")))
		return
	}
	to, err := dialVoter(voter)
	if err != nil {
		s.log.Debug("could not pass the connection of a user on to a voter", "addr", voter, "err", err)
		_ = conn.Close()
		return
	}
	Join(conn, to)
}

// acceptVoter takes a connection that a voter has opened with [ToHTTPPort]. It closes that of a
// user, which two nodes would else pass back and forth.
func (s *splitListener) acceptVoter(conn *tls.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	if conn.HandshakeContext(ctx) == nil {
		if node, ok := identity.PeerOf(conn.ConnectionState()); ok && node.Role == identity.Voter {
			s.put(conn)
			return
		}
	}
	s.log.Debug("closed the connection of a user", "addr", conn.RemoteAddr().String(), "err", errPassedTwice)
	_ = conn.Close()
}

// ToHTTPPort returns a transport for HTTPS with which a voter reaches the HTTP port of a node, even
// if that node passes users on.
func ToHTTPPort(id *identity.Keeper, nodeID string) http.RoundTripper {
	return &http.Transport{
		DialContext:     func(_ context.Context, _, addr string) (net.Conn, error) { return dialVoter(addr) },
		TLSClientConfig: id.Client(nodeID), DisableKeepAlives: true,
	}
}

type passedConn struct{ net.Conn }

// IsPassedOn reports whether a connection from [AllowTLS] says that it comes from another node.
// Anybody can say that, so it must grant nothing.
func IsPassedOn(conn net.Conn) bool {
	secure, ok := conn.(*tls.Conn)
	if ok {
		_, ok = secure.NetConn().(passedConn)
	}
	return ok
}

// Close closes the port. Accepted connections stay open.
func (s *splitListener) Close() error { return s.ln.Close() }
