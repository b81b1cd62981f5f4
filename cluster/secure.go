package cluster

import (
	"crypto/cipher"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// helloLimit is how long a caller may take until its TLS handshake shows who it wants to reach.
const helloLimit = 5 * time.Second

// security encrypts gossip: packets with a key that all nodes have, and streams with TLS. Its
// methods do nothing on a nil security.
type security struct {
	identity *identity.Keeper
	// strangers serves the TLS connections of callers that don't gossip: users, and nodes that want
	// to join.
	strangers func(net.Conn)
	// foreign is told the address of a caller that is a node of another cluster.
	foreign func(addr string)
}

// newSecurity returns nil if gossip isn't encrypted.
func newSecurity(cfg Config, foreign func(addr string)) *security {
	if cfg.Identity == nil {
		return nil
	}
	return &security{identity: cfg.Identity, strangers: cfg.Strangers, foreign: foreign}
}

// seal encrypts a packet.
func (s *security) seal(packet []byte) ([]byte, error) {
	if s == nil {
		return packet, nil
	}
	box, err := chacha20poly1305.NewX(s.identity.Current().GossipKeys[0])
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, box.NonceSize(), box.NonceSize()+len(packet)+box.Overhead())
	_, _ = rand.Read(nonce) // never fails
	return box.Seal(nonce, nonce, packet, nil), nil
}

var errNotOurs = errors.New("the packet is not from a node of this cluster")

// open decrypts a packet with the key that fits.
func (s *security) open(packet []byte) ([]byte, error) {
	if s == nil {
		return packet, nil
	}
	for _, key := range s.identity.Current().GossipKeys {
		var box cipher.AEAD
		box, err := chacha20poly1305.NewX(key)
		if err != nil {
			return nil, err
		}
		if len(packet) < box.NonceSize() {
			break
		}
		nonce, sealed := packet[:box.NonceSize()], packet[box.NonceSize():]
		if plain, err := box.Open(nil, nonce, sealed, nil); err == nil {
			return plain, nil
		}
	}
	return nil, errNotOurs
}

// client protects a connection to the node with this id, which may be "" if it isn't known.
func (s *security) client(conn net.Conn, nodeID string) net.Conn {
	switch {
	case s == nil:
		return conn
	case nodeID == "":
		return tls.Client(conn, s.identity.ToAny())
	}
	return tls.Client(conn, s.identity.Client(nodeID))
}

// server protects a connection from another node. It returns nil if the caller is a stranger.
func (s *security) server(conn net.Conn) (net.Conn, error) {
	if s == nil {
		return conn, nil
	}
	if err := conn.SetReadDeadline(time.Now().Add(helloLimit)); err != nil {
		return nil, err
	}
	name, unread, err := identity.ServerName(conn)
	if err != nil {
		return nil, err
	}
	if !s.identity.IsForNode(name) {
		if err := conn.SetReadDeadline(time.Time{}); err != nil {
			return nil, err
		}
		s.strangers(unread)
		return nil, nil
	}
	// memberlist would log each failure, and strangers could fill the log.
	secured := tls.Server(unread, s.identity.Server())
	if err := conn.SetDeadline(time.Now().Add(helloLimit)); err != nil {
		return nil, err
	}
	if err := secured.Handshake(); err != nil {
		if identity.IsForeignNode(secured, err) {
			s.foreign(conn.RemoteAddr().String())
		}
		return nil, err
	}
	return secured, conn.SetDeadline(time.Time{})
}
