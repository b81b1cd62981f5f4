package rpc

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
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
	if voter == "" {
		s.put(tls.Server(conn, s.identity.Server(http2, "http/1.1")))
		return
	}
	if passed {
		s.log.Debug("closed the connection of a user", "addr", conn.RemoteAddr().String(), "err", errPassedTwice)
		_ = conn.Close()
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

// Close closes the port. Accepted connections stay open.
func (s *splitListener) Close() error { return s.ln.Close() }
