package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// http2 is the name of gRPC's protocol in TLS handshakes.
const http2 = "h2"

// handshakeLimit is how long a caller may take for the TLS handshake and its first byte.
const handshakeLimit = 2 * firstByteTimeout

// openConn is a connection to the port after its TLS handshake.
type openConn struct {
	net.Conn

	state *tls.ConnectionState // nil without TLS
}

// NetConn returns the wrapped connection, for [Uncount].
func (c *openConn) NetConn() net.Conn { return c.Conn }

// open completes the TLS handshake of a connection, if the port uses TLS, and reads the first byte.
// It returns nil if it passed the connection on to another node.
func (p *Port) open(conn net.Conn) (*openConn, byte, error) {
	if err := conn.SetDeadline(time.Now().Add(handshakeLimit)); err != nil {
		return nil, 0, err
	}
	open := &openConn{Conn: conn}
	if p.identity != nil {
		conn, passed, err := wasPassed(conn)
		if err != nil {
			return nil, 0, err
		}
		if voter := p.voter(); voter != "" {
			name, unread, err := identity.ServerName(conn)
			if err != nil {
				return nil, 0, err
			}
			switch forNode := p.identity.IsForNode(name); {
			case !forNode && passed:
				return nil, 0, errPassedTwice
			case !forNode:
				return nil, 0, p.passOn(unread, voter)
			}
			conn = unread
		}
		secured := tls.Server(conn, p.identity.Server(http2))
		if err := secured.Handshake(); err != nil {
			if identity.IsForeignNode(secured, err) {
				p.foreign(conn.RemoteAddr().String())
			}
			return nil, 0, err
		}
		state := secured.ConnectionState()
		open.Conn, open.state = secured, &state
	}
	first, err := readFirst(open.Conn)
	if err != nil {
		return nil, 0, err
	}
	if secured, ok := open.Conn.(*tls.Conn); ok {
		node, _ := identity.PeerOf(*open.state) // a user has no id
		open.Conn = p.track(secured, node.ID)
	}
	return open, first, conn.SetDeadline(time.Time{})
}

// readFirst reads exactly one byte, since the rest belongs to the protocol.
func readFirst(conn net.Conn) (byte, error) {
	if err := conn.SetReadDeadline(time.Now().Add(firstByteTimeout)); err != nil {
		return 0, err
	}
	var first [1]byte
	_, err := io.ReadFull(conn, first[:])
	return first[0], err
}

var errPassedTwice = errors.New("another node passed on a user, but this one doesn't vote either")

// wasPassed reports whether another node passes a connection on, and removes the byte that says so.
func wasPassed(conn net.Conn) (rest net.Conn, passed bool, err error) {
	first, err := readFirst(conn)
	if err != nil || first == passedByte {
		return conn, true, err
	}
	return identity.Unread(conn, []byte{first}), false, nil
}

// dialVoter connects to another node, to pass the connection of a user on to it.
func dialVoter(voter string) (net.Conn, error) {
	to, err := net.DialTimeout("tcp", voter, connectTimeout)
	if err != nil {
		return nil, err
	}
	if _, err := to.Write([]byte{passedByte}); err != nil {
		return nil, errors.Join(err, to.Close())
	}
	return to, nil
}

// passOn connects a user to another node. The user's TLS connection ends there.
func (p *Port) passOn(user net.Conn, voter string) error {
	to, err := dialVoter(voter)
	if err != nil {
		return fmt.Errorf("pass the connection of a user on to a voter: %w", err)
	}
	if err := user.SetDeadline(time.Time{}); err != nil {
		return errors.Join(err, to.Close())
	}
	p.work.Go(func() { Join(user, to) })
	return nil
}

// dropUsersEvery is how often a port checks whether it can still serve its users.
const dropUsersEvery = 500 * time.Millisecond

// dropUsers closes the connections of users while new ones are passed on, until ctx ends. After the
// node has lost its vote, it would refuse all their calls. They connect again, and reach a voter.
func (p *Port) dropUsers(ctx context.Context) {
	for retry.Pause(ctx, dropUsersEvery) {
		if users := p.tracked(func(nodeID string) bool { return nodeID == "" }); len(users) > 0 && p.voter() != "" {
			hangUp(users)
		}
	}
}

// Join copies between two connections until one of them ends, and closes both.
func Join(a, b net.Conn) {
	var copies sync.WaitGroup
	for _, way := range [][2]net.Conn{{a, b}, {b, a}} {
		copies.Go(func() {
			_, _ = io.Copy(way[0], way[1]) // an error means that a connection has ended
			_ = a.Close()
			_ = b.Close()
		})
	}
	copies.Wait()
}

// isNode reports whether the other side is a node. Without TLS, everybody may be.
func (c *openConn) isNode() bool {
	if c.state == nil {
		return true
	}
	_, ok := identity.PeerOf(*c.state)
	return ok
}

// IsVoter reports whether the other side may vote.
func (c *openConn) IsVoter() bool {
	if c.state == nil {
		return true
	}
	node, ok := identity.PeerOf(*c.state)
	return ok && node.Role == identity.Voter
}

// unread returns the connection as it was before its first byte was read.
func (c *openConn) unread(first byte) *openConn {
	return &openConn{Conn: identity.Unread(c.Conn, []byte{first}), state: c.state}
}

// portSecurity tells gRPC who is at the other end of a connection from the port, whose handshake is
// complete.
type portSecurity struct{}

var _ credentials.TransportCredentials = portSecurity{}

// ServerHandshake returns the caller's identity.
func (portSecurity) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	open, ok := conn.(*openConn)
	switch {
	case !ok:
		return conn, localInfo{}, nil
	case open.state == nil:
		return conn, credentials.TLSInfo{}, nil
	}
	return conn, credentials.TLSInfo{
		State: *open.state, CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

// ClientHandshake is not used.
func (portSecurity) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("the credentials are for servers")
}

// Info describes the credentials.
func (portSecurity) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone returns the credentials.
func (s portSecurity) Clone() credentials.TransportCredentials { return s }

// OverrideServerName does nothing.
func (portSecurity) OverrideServerName(string) error { return nil }

// localInfo belongs to connections through the node's socket.
type localInfo struct{ credentials.CommonAuthInfo }

// AuthType names the kind of connection.
func (localInfo) AuthType() string { return "socket" }
