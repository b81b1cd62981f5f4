package rpc

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// ErrCut is the error that Raft gets when it dials while its traffic is cut.
var ErrCut = errors.New("raft traffic of this node is cut off")

// RaftStream is the transport of one Raft group on the shared port, for raft.NewNetworkTransport.
//
// It tracks all its connections, so that Cut can close them.
type RaftStream struct {
	first    byte             // the first byte of its connections
	identity *identity.Keeper // nil without TLS
	inlet    *inlet

	mu    sync.Mutex // guards all below
	conns map[*raftConn]struct{}
	cut   bool
	shut  bool
}

var _ raft.StreamLayer = (*RaftStream)(nil)

func newRaftStream(first byte, advertise string, id *identity.Keeper) *RaftStream {
	return &RaftStream{first: first, identity: id, inlet: newInlet(advertised(advertise)), conns: make(map[*raftConn]struct{})}
}

// Accept waits for the next connection of a peer. There is none while the traffic is cut.
func (s *RaftStream) Accept() (net.Conn, error) { return s.inlet.Accept() }

// Addr returns the advertised address.
func (s *RaftStream) Addr() net.Addr { return s.inlet.Addr() }

// Dial connects to a peer's port and selects this Raft group.
func (s *RaftStream) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	var peer *tls.Config
	switch {
	case s.identity == nil:
	case s.first == messagesByte:
		peer = s.identity.ToAny()
	default:
		peer = s.identity.ToVoter()
	}
	c, err := s.connect(&net.Dialer{Timeout: timeout}, string(address), peer)
	if err != nil {
		return nil, err
	}
	if err := c.introduce(timeout); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	return c, nil
}

// DialNode connects to a node for HTTP requests. It returns an error if another node answers, or if
// the node doesn't accept requests. The connection breaks if the node takes no data for as long as
// silence.
func (s *RaftStream) DialNode(nodeID, address string, silence time.Duration) (net.Conn, error) {
	conn, err := DialPort(address, silence)
	if err != nil {
		return nil, err
	}
	return s.GreetNode(nodeID, conn)
}

// DialPort is the first half of [RaftStream.DialNode]: it opens the TCP connection.
func DialPort(address string, silence time.Duration) (net.Conn, error) {
	d := net.Dialer{Timeout: connectTimeout, Control: limitSilence(silence), KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: clientKeepalive, Interval: time.Second, Count: int(keepaliveTimeout / time.Second),
	}}
	return d.Dial("tcp", address)
}

// GreetNode is the second half of [RaftStream.DialNode]. It closes conn if it fails.
func (s *RaftStream) GreetNode(nodeID string, conn net.Conn) (net.Conn, error) {
	var peer *tls.Config
	if s.identity != nil {
		peer = s.identity.Client(nodeID)
	}
	c, err := s.secure(conn, peer)
	if err != nil {
		return nil, err
	}
	// Many requests at once need many handshakes, which take seconds on a busy host.
	if err = c.introduce(keepaliveTimeout); err == nil {
		err = c.awaitAccept(keepaliveTimeout)
	}
	if err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("%s doesn't accept requests: %w", conn.RemoteAddr(), err)
	}
	return c, nil
}

// connect opens a connection, which begins with a TLS handshake unless peer is nil.
func (s *RaftStream) connect(d *net.Dialer, address string, peer *tls.Config) (*raftConn, error) {
	// track checks this again; checking it here avoids a useless connection.
	if err := s.usable(); err != nil {
		return nil, err
	}
	conn, err := d.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	return s.secure(conn, peer)
}

// secure tracks a new connection, and adds TLS unless peer is nil. It closes conn if it fails.
func (s *RaftStream) secure(conn net.Conn, peer *tls.Config) (*raftConn, error) {
	if peer != nil {
		conn = tls.Client(conn, peer)
	}
	c, err := s.track(conn)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return c, nil
}

// Cut closes all connections of the Raft group in both directions, and rejects new ones until
// Restore. gRPC is not affected. After it returns, no byte is sent or received.
func (s *RaftStream) Cut() {
	s.mu.Lock()
	s.cut = true
	conns := s.takeAllLocked()
	s.mu.Unlock()
	closeAll(conns)
}

// Restore ends Cut. Raft reconnects by itself.
func (s *RaftStream) Restore() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut = false
}

// Close ends Accept and closes all connections. raft.NetworkTransport would leave accepted
// connections open, and wait for the peers to close them. gRPC is not affected.
func (s *RaftStream) Close() error {
	s.mu.Lock()
	s.shut = true
	conns := s.takeAllLocked()
	s.mu.Unlock()
	closeAll(conns)
	return s.inlet.Close()
}

// take accepts a peer's connection whose first byte was read.
func (s *RaftStream) take(conn net.Conn) {
	c, err := s.track(conn)
	if err != nil {
		_ = conn.Close()
		return
	}
	s.inlet.put(c)
	if s.first == requestsByte {
		// Until this arrives, the other node knows that no guest has seen its request.
		_, _ = c.Write([]byte{requestsByte}) // fails if the inlet is closed
	}
}

func (s *RaftStream) usable() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.usableLocked()
}

func (s *RaftStream) usableLocked() error {
	switch {
	case s.shut:
		return net.ErrClosed
	case s.cut:
		return ErrCut
	default:
		return nil
	}
}

// track registers conn, so that Cut and Close can close it.
func (s *RaftStream) track(conn net.Conn) (*raftConn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.usableLocked(); err != nil {
		return nil, err
	}
	c := &raftConn{Conn: conn, stream: s}
	s.conns[c] = struct{}{}
	return c, nil
}

func (s *RaftStream) forget(c *raftConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

func (s *RaftStream) takeAllLocked() map[*raftConn]struct{} {
	conns := s.conns
	s.conns = make(map[*raftConn]struct{})
	return conns
}

func closeAll(conns map[*raftConn]struct{}) {
	for c := range conns {
		// Close the inner connection: c.Close would take the lock again for each one.
		_ = c.Conn.Close()
	}
}

// raftConn is one connection of a RaftStream.
type raftConn struct {
	net.Conn

	stream *RaftStream
	to     string // the id of the node that was dialed, once it is known; guarded by stream.mu
}

// FromNode is a connection that a node with a certificate has opened.
type FromNode interface {
	// Peer returns that node. ok is false without TLS.
	Peer() (node identity.Node, ok bool)
}

var _ FromNode = (*raftConn)(nil)

// Peer returns the node at the other end of a connection that this node accepted. ok is false
// without TLS.
func (c *raftConn) Peer() (node identity.Node, ok bool) {
	open, accepted := c.Conn.(*openConn)
	if !accepted || open.state == nil {
		return node, false
	}
	return identity.PeerOf(*open.state)
}

// IsVoter reports whether the other side may vote.
func (c *raftConn) IsVoter() bool {
	open, accepted := c.Conn.(*openConn)
	return !accepted || open.IsVoter()
}

// Close closes the connection and removes it from its RaftStream.
func (c *raftConn) Close() error {
	c.stream.forget(c)
	return c.Conn.Close()
}

// introduce writes the byte that selects this Raft group.
func (c *raftConn) introduce(timeout time.Duration) error {
	if timeout > 0 { // also for the TLS handshake
		if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
	}
	if _, err := c.Write([]byte{c.stream.first}); err != nil {
		return err
	}
	c.stream.reached(c)
	return c.SetDeadline(time.Time{})
}

// awaitAccept waits until the other node has accepted the connection, see take.
func (c *raftConn) awaitAccept(timeout time.Duration) error {
	if err := c.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
		return err
	}
	return c.SetReadDeadline(time.Time{})
}

// advertised is an address that others dial. It may have a host name.
type advertised string

// Network returns "tcp".
func (advertised) Network() string { return "tcp" }

// String returns host:port.
func (a advertised) String() string { return string(a) }

// NetConn returns the wrapped connection, for [Uncount].
func (c *raftConn) NetConn() net.Conn { return c.Conn }
