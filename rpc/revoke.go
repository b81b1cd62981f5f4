package rpc

import (
	"crypto/tls"
	"maps"
	"net"
	"slices"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// Certificates are only checked when a connection opens. So when a node is revoked, the connections
// that it has already opened, and those to it, are closed.

// trackedConn is a connection that another node or a user has opened.
type trackedConn struct {
	*tls.Conn

	nodeID string // empty for a user
	port   *Port
}

// Close closes the connection.
func (c *trackedConn) Close() error {
	c.port.mu.Lock()
	delete(c.port.callers, c)
	c.port.mu.Unlock()
	return c.Conn.Close()
}

func (p *Port) track(conn *tls.Conn, nodeID string) net.Conn {
	c := &trackedConn{conn, nodeID, p}
	p.mu.Lock()
	p.callers[c] = struct{}{}
	p.mu.Unlock()
	if p.identity.IsRevoked(nodeID) { // since the handshake
		_ = conn.NetConn().Close()
	}
	return c
}

// dropRevoked closes all connections of the port with revoked nodes.
func (p *Port) dropRevoked() {
	hangUp(p.tracked(p.identity.IsRevoked))
	p.mu.Lock()
	streams := slices.Collect(maps.Values(p.streams))
	p.mu.Unlock()
	for _, s := range streams {
		s.dropRevoked()
	}
}

// tracked returns the open connections of some callers.
func (p *Port) tracked(of func(nodeID string) bool) []*trackedConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(p.callers)), func(c *trackedConn) bool { return !of(c.nodeID) })
}

func hangUp(conns []*trackedConn) {
	for _, c := range conns {
		_ = c.NetConn().Close() // without a farewell, which could block
	}
}

// reached remembers which node a connection has reached, after the handshake.
func (s *RaftStream) reached(c *raftConn) {
	secured, ok := c.Conn.(*tls.Conn)
	if !ok {
		return
	}
	node, _ := identity.PeerOf(secured.ConnectionState())
	s.mu.Lock()
	c.to = node.ID
	s.mu.Unlock()
	if s.identity.IsRevoked(node.ID) { // since the handshake
		_ = secured.NetConn().Close()
	}
}

// Reached returns the id of the node that this node has dialed, or "" without TLS.
func (c *raftConn) Reached() string {
	c.stream.mu.Lock()
	defer c.stream.mu.Unlock()
	return c.to
}

// dropRevoked closes the connections that this node has opened to revoked nodes.
func (s *RaftStream) dropRevoked() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if secured, ok := c.Conn.(*tls.Conn); ok && s.identity.IsRevoked(c.to) {
			_ = secured.NetConn().Close()
		}
	}
}

// dropRevoked closes the connections to revoked nodes.
func (p *Peers) dropRevoked(id *identity.Keeper) {
	p.mu.Lock()
	var dropped []Conn
	for to, conn := range p.conns {
		if id.IsRevoked(to.nodeID) {
			delete(p.conns, to)
			dropped = append(dropped, conn.Conn)
		}
	}
	p.mu.Unlock()
	for _, conn := range dropped {
		_ = conn.Close()
	}
}
