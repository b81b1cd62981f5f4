package identity

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Keeper holds a node's current identity, and configures its TLS connections. Connections that are
// open when the identity changes continue. A nil Keeper belongs to a node without TLS.
type Keeper struct {
	current atomic.Pointer[Identity]
	revoked atomic.Pointer[map[string]bool]

	mu       sync.Mutex // guards the fields below
	onRevoke []func()
	accepted map[string][]net.Conn // by node id; see BetweenVoters
}

// NewKeeper returns a keeper for an identity.
func NewKeeper(id *Identity) *Keeper {
	k := &Keeper{}
	k.current.Store(id)
	k.revoked.Store(&map[string]bool{})
	return k
}

// Current returns the node's identity.
func (k *Keeper) Current() *Identity { return k.current.Load() }

// MayVote reports whether the node may become a voter. All nodes without TLS may.
func (k *Keeper) MayVote() bool { return k == nil || k.Current().Node.Role == Voter }

// Replace sets the node's identity for new connections.
func (k *Keeper) Replace(id *Identity) { k.current.Store(id) }

// OnRevoke has a function called after each change of the list of revoked nodes. It ends the
// connections of those nodes that are already open.
func (k *Keeper) OnRevoke(do func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.onRevoke = append(k.onRevoke, do)
}

// Revoke replaces the list of nodes whose certificates are no longer valid. It reports whether that
// changes anything.
func (k *Keeper) Revoke(nodeIDs []string) (changed bool) {
	revoked := make(map[string]bool, len(nodeIDs))
	for _, id := range nodeIDs {
		revoked[id] = true
	}
	if maps.Equal(*k.revoked.Swap(&revoked), revoked) {
		return false
	}
	k.mu.Lock()
	actions := slices.Clone(k.onRevoke)
	var ended []net.Conn
	for id, conns := range k.accepted {
		if revoked[id] {
			ended = append(ended, conns...)
			delete(k.accepted, id)
		}
	}
	k.mu.Unlock()
	for _, conn := range ended {
		_ = conn.Close()
	}
	for _, do := range actions {
		do()
	}
	return true
}

// Revoked returns the ids of the revoked nodes.
func (k *Keeper) Revoked() []string { return slices.Sorted(maps.Keys(*k.revoked.Load())) }

// IsRevoked reports whether a node's certificates are no longer valid.
func (k *Keeper) IsRevoked(nodeID string) bool { return k != nil && (*k.revoked.Load())[nodeID] }

// AnyNode is the server name that nodes ask for when they don't know whom they call.
const AnyNode = "node"

// IsForNode reports whether a caller that asks for this server name is a node, and not a user.
func (k *Keeper) IsForNode(serverName string) bool {
	return serverName == AnyNode || serverName == k.Current().Node.ID
}

// Server returns the configuration for connections to this node. Nodes must have a certificate.
// Users prove who they are later.
func (k *Keeper) Server(protocols ...string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			id := k.Current()
			cfg := &tls.Config{
				MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{id.tlsCertificate()}, NextProtos: protocols,
				// A resumed session would skip the check for revoked certificates.
				SessionTicketsDisabled: true,
			}
			if k.IsForNode(hello.ServerName) {
				cfg.ClientAuth = tls.RequireAnyClientCert
				cfg.VerifyConnection = func(state tls.ConnectionState) error { return k.verify(state, "") }
			}
			return cfg, nil
		},
	}
}

// Client returns the configuration for connections to the node with this id.
func (k *Keeper) Client(nodeID string, protocols ...string) *tls.Config {
	return k.client(nodeID, nodeID, protocols)
}

// ToVoter returns the configuration for connections to a node that may vote, whichever it is.
func (k *Keeper) ToVoter() *tls.Config { return k.client(AnyNode, VoterName, nil) }

// ToAny returns the configuration for connections to any node of the cluster.
func (k *Keeper) ToAny() *tls.Config { return k.client(AnyNode, "", nil) }

func (k *Keeper) client(serverName, expected string, protocols []string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: serverName, NextProtos: protocols,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			cert := k.Current().tlsCertificate()
			return &cert, nil
		},
		InsecureSkipVerify: true, //nolint:gosec // verify replaces it
		VerifyConnection:   func(state tls.ConnectionState) error { return k.verify(state, expected) },
	}
}

// verify returns an error unless the other side is a node of the cluster whose certificate has this
// name. An empty name stands for any.
func (k *Keeper) verify(state tls.ConnectionState, name string) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("the other node sent no certificate")
	}
	cert, roots := state.PeerCertificates[0], x509.NewCertPool()
	roots.AddCert(anchor(k.Current().Authority))
	_, err := cert.Verify(x509.VerifyOptions{
		Roots: roots, DNSName: name, CurrentTime: time.Now(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err != nil {
		return fmt.Errorf("certificate of node %s: %w", cert.Subject.CommonName, explain(err))
	}
	node, err := NodeOf(cert)
	if err != nil {
		return err
	}
	if k.IsRevoked(node.ID) {
		return fmt.Errorf("certificate of node %s: %w", node.ID, ErrRevoked)
	}
	return nil
}

// ErrRevoked means that `wasmatrix node revoke` was used on a node.
var ErrRevoked = errors.New("it was revoked; to add the host again, empty its data directory and use a join token")

// explain adds what to do to an error of package x509.
func explain(err error) error {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return fmt.Errorf("%w; compare the clocks of both hosts", err)
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return errors.New("it belongs to another cluster, and clusters can't be merged; " +
			"to move a node, empty its data directory, and start it with the join token of the other cluster")
	}
	return err
}

// PeerOf returns the node at the other end of a connection. ok is false if it is a user.
func PeerOf(state tls.ConnectionState) (node Node, ok bool) {
	if len(state.PeerCertificates) == 0 {
		return Node{}, false
	}
	node, err := NodeOf(state.PeerCertificates[0])
	return node, err == nil
}

// keptPerNode is how many accepted connections of a node BetweenVoters remembers. The servers that
// use it have one connection for each pair of nodes.
const keptPerNode = 4

// accept remembers a connection, to end it when its node is revoked. It returns an error if that
// has just happened.
func (k *Keeper) accept(nodeID string, conn net.Conn) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.IsRevoked(nodeID) {
		return ErrRevoked
	}
	if k.accepted == nil {
		k.accepted = map[string][]net.Conn{}
	}
	older := k.accepted[nodeID]
	k.accepted[nodeID] = append(older[max(0, len(older)-keptPerNode+1):], conn)
	return nil
}

// BetweenVoters returns the configuration for both ends of connections without a server name. It
// returns nil for a nil Keeper. Revoking a node ends those that it has opened.
func (k *Keeper) BetweenVoters() *tls.Config {
	if k == nil {
		return nil
	}
	cfg := k.ToVoter()
	cfg.ClientAuth = tls.RequireAnyClientCert
	cfg.SessionTicketsDisabled = true
	cfg.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return cfg.GetClientCertificate(nil)
	}
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		one, verify := cfg.Clone(), cfg.VerifyConnection
		one.VerifyConnection = func(state tls.ConnectionState) error {
			if err := verify(state); err != nil {
				return err
			}
			node, _ := PeerOf(state) // verify has checked it
			return k.accept(node.ID, hello.Conn)
		}
		return one, nil
	}
	return cfg
}
