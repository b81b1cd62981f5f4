package identity

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"regexp"
	"time"
)

const (
	// VoterName is the server name in the certificates of nodes that may be voters. Users check it.
	VoterName = "wasmatrix"

	// validFor is how long a node's certificate is valid.
	validFor = 30 * 24 * time.Hour
	// renewAfter is the age at which a node renews its certificate.
	renewAfter = 10 * 24 * time.Hour
	// MaxSkew is how much earlier than now a new certificate becomes valid, for hosts whose clock is
	// slow.
	MaxSkew = time.Hour
)

// An authority is valid at all times. Users' tokens pin its certificate, so it could never be
// replaced if the founder's clock was wrong. RFC 5280, section 4.1.2.5, defines that end.
var noStart, noExpiry = time.Unix(0, 0), time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)

// Fingerprint identifies an authority.
type Fingerprint [sha256.Size]byte

// String returns the fingerprint in hexadecimal.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:]) }

// Authority is the certificate authority of a cluster.
type Authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewAuthority creates an authority.
func NewAuthority() (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("create the cluster's authority: %w", err)
	}
	template := &x509.Certificate{
		SerialNumber: serial(), Subject: pkix.Name{CommonName: "wasmatrix cluster"},
		NotBefore: noStart, NotAfter: noExpiry, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("create the cluster's authority: %w", err)
	}
	cert, err := x509.ParseCertificate(der)
	return &Authority{cert: cert, key: key}, err
}

// ParseAuthority reads an authority that Marshal has written.
func ParseAuthority(cert, key []byte) (*Authority, error) {
	parsed, err := x509.ParseCertificate(cert)
	if err != nil {
		return nil, fmt.Errorf("read the authority's certificate: %w", err)
	}
	private, err := x509.ParsePKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("read the authority's key: %w", err)
	}
	signer, ok := private.(*ecdsa.PrivateKey)
	if !ok || !signer.PublicKey.Equal(parsed.PublicKey) || !parsed.IsCA {
		return nil, errors.New("the authority's key doesn't belong to its certificate")
	}
	return &Authority{cert: parsed, key: signer}, nil
}

// Marshal returns the certificate, which isn't secret, and the private key.
func (a *Authority) Marshal() (cert, key []byte, err error) {
	key, err = x509.MarshalPKCS8PrivateKey(a.key)
	return a.cert.Raw, key, err
}

// Fingerprint identifies the authority.
func (a *Authority) Fingerprint() Fingerprint { return sha256.Sum256(a.cert.Raw) }

// Issue returns a certificate for a node's public key. Hosts may change their address, so it
// contains none.
func (a *Authority) Issue(node Node, public crypto.PublicKey, now time.Time) ([]byte, error) {
	if node.ID == "" || node.Role != Voter && node.Role != Agent {
		return nil, fmt.Errorf("no certificate for node id %q with role %q", node.ID, node.Role)
	}
	if _, ok := public.(*ecdsa.PublicKey); !ok {
		return nil, fmt.Errorf("no certificate for a key of type %T", public)
	}
	from := now.Add(-MaxSkew)
	names := []string{node.ID}
	if node.Role == Voter {
		names = append(names, VoterName)
	}
	template := &x509.Certificate{
		SerialNumber: serial(), DNSNames: names,
		Subject:   pkix.Name{CommonName: node.ID, OrganizationalUnit: []string{string(node.Role)}},
		NotBefore: from, NotAfter: from.Add(validFor), BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, public, a.key)
	if err != nil {
		return nil, fmt.Errorf("issue a certificate for node %s: %w", node.ID, err)
	}
	return der, nil
}

// host matches the names that clients accept in a certificate.
var host = regexp.MustCompile(`^[a-zA-Z0-9_]([a-zA-Z0-9_-]{0,62})(\.[a-zA-Z0-9_]([a-zA-Z0-9_-]{0,62}))*$`)

// maxHost is the longest host name.
const maxHost = 253

// IssueForClients returns a certificate for a server of the cluster that clients reach under these
// names and addresses. Invalid names are left out. Nodes don't accept it as that of another node.
func (a *Authority) IssueForClients(hosts []string, addrs []netip.Addr, now time.Time) (*tls.Certificate, error) {
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	from := now.Add(-MaxSkew)
	template := &x509.Certificate{
		SerialNumber: serial(), DNSNames: []string{VoterName}, Subject: pkix.Name{CommonName: "wasmatrix server"},
		NotBefore: from, NotAfter: from.Add(validFor), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, name := range hosts {
		if len(name) <= maxHost && host.MatchString(name) {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	for _, addr := range addrs {
		template.IPAddresses = append(template.IPAddresses, addr.AsSlice())
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key)
	if err != nil {
		return nil, fmt.Errorf("issue a certificate for %v, %v: %w", hosts, addrs, err)
	}
	return &tls.Certificate{Certificate: [][]byte{der, a.cert.Raw}, PrivateKey: key}, nil
}

// serial returns a random serial number with 127 bits.
func serial() *big.Int {
	var raw [16]byte
	_, _ = rand.Read(raw[:]) // never fails
	raw[0] &= 0x7f
	return new(big.Int).SetBytes(raw[:])
}

// Node is who a node is according to its certificate.
type Node struct {
	ID   string
	Role Role
}

// NodeOf returns whose certificate this is. The certificate must have been verified.
func NodeOf(cert *x509.Certificate) (Node, error) {
	n := Node{ID: cert.Subject.CommonName}
	if len(cert.Subject.OrganizationalUnit) == 1 {
		n.Role = Role(cert.Subject.OrganizationalUnit[0])
	}
	if n.ID == "" || n.Role != Voter && n.Role != Agent {
		return Node{}, fmt.Errorf("certificate %x doesn't belong to a node", cert.SerialNumber)
	}
	return n, nil
}

// RenewAt returns when a node should renew its certificate.
func RenewAt(cert *x509.Certificate) time.Time { return cert.NotBefore.Add(renewAfter) }

// ValidAt reports whether a time is within the period of a certificate.
func ValidAt(cert *x509.Certificate, t time.Time) bool {
	return !t.Before(cert.NotBefore) && t.Before(cert.NotAfter)
}

// VerifyVoter returns an error unless the server of a TLS connection may be a voter of the cluster
// with this authority. Users know nothing but the fingerprint, so the server must send the
// authority's certificate after its own.
func VerifyVoter(state tls.ConnectionState, authority Fingerprint, now time.Time) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("the server has no certificate")
	}
	roots := x509.NewCertPool()
	for _, cert := range state.PeerCertificates[1:] {
		if sha256.Sum256(cert.Raw) == authority {
			roots.AddCert(anchor(cert))
		}
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, DNSName: VoterName, CurrentTime: now})
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		return ErrOtherCluster
	}
	return explain(err)
}

// anchor returns a trusted authority's certificate without its start. An authority from version 0.7
// or earlier starts a day before its creation, by a clock that may have been far ahead. Trust in it
// comes from its fingerprint, and each certificate that it has issued keeps its own period.
func anchor(authority *x509.Certificate) *x509.Certificate {
	timeless := *authority
	timeless.NotBefore = noStart
	return &timeless
}

// ToCluster returns the configuration for a user's connections to a cluster.
func ToCluster(authority Fingerprint, protocols ...string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: VoterName, NextProtos: protocols,
		InsecureSkipVerify: true, //nolint:gosec // VerifyVoter replaces it
		VerifyConnection:   func(state tls.ConnectionState) error { return VerifyVoter(state, authority, time.Now()) },
	}
}

// ErrOtherCluster means that a server belongs to another cluster than the token.
var ErrOtherCluster = errors.New("the token belongs to another cluster; " +
	"check the address, or sign in again with `wasmatrix login ADDR --token TOKEN`")
