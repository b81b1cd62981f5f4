package access

import (
	"crypto/tls"
	"fmt"
	"net/netip"
	"time"
)

// Programs that don't know our certificates, such as NATS clients, compare a server's certificate
// with the name or address that they connect to. Voters issue such certificates for themselves.

const (
	// clientCertificateKept is how long such a certificate is used.
	clientCertificateKept = 24 * time.Hour
	// maxClientCertificates limits how many are kept. There is one for each name that clients use for
	// a node.
	maxClientCertificates = 4096
	// maxServerName is longer than any host name. Longer names would only fill the memory.
	maxServerName = 255
)

// certificate is a certificate for a name or an address.
type certificate struct {
	*tls.Certificate

	at time.Time // when it was issued
}

// ForClients returns the configuration for connections of clients that verify the server with the
// cluster's authority. They have connected to a node, at the given address if it is known.
//
// The certificate has the name that the client asks for, whatever that is: DNS may have any name
// for a node, and a client that trusts the authority trusts all nodes alike. Some clients ask for
// none, so it also has the name and the addresses of the node.
func (s *Server) ForClients(nodeID string, dialed netip.Addr) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			node, _ := s.cluster.Member(nodeID)
			hosts := []string{node.Name}
			if len(hello.ServerName) <= maxServerName {
				hosts = append(hosts, hello.ServerName)
			}
			addrs := append(s.cluster.HostAddrs(nodeID), netip.IPv6Loopback(), netip.AddrFrom4([4]byte{127, 0, 0, 1}))
			if dialed.IsValid() {
				addrs = append(addrs, dialed)
			}
			return s.certificateFor(hosts, addrs)
		},
	}
}

func (s *Server) certificateFor(hosts []string, addrs []netip.Addr) (*tls.Certificate, error) {
	key := fmt.Sprint(hosts, addrs)
	s.certificatesMu.Lock()
	defer s.certificatesMu.Unlock()
	now := s.cluster.Clock().Now().Round(0) // a certificate ages by the wall clock
	if known, ok := s.certificates[key]; ok && now.Sub(known.at).Abs() < clientCertificateKept {
		return known.Certificate, nil
	}
	security, err := s.settings()
	if err != nil {
		return nil, err
	}
	authority, err := authorityOf(security)
	if err != nil {
		return nil, err
	}
	issued, err := authority.IssueForClients(hosts, addrs, now)
	if err != nil {
		return nil, err
	}
	if s.certificates == nil || len(s.certificates) >= maxClientCertificates {
		s.certificates = map[string]certificate{}
	}
	s.certificates[key] = certificate{issued, now}
	return issued, nil
}
