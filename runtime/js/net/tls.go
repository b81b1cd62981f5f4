package jsnet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

const (
	// maxOptions limits the options of TLS in bytes. Amazon's bundle of roots for RDS has 170 kB.
	maxOptions = 1 << 20
	// handshakeTime is Node's default.
	handshakeTime = 2 * time.Minute
)

// tlsOptions are those of wire.ts.
type tlsOptions struct {
	ServerName string   `json:"serverName"`
	Roots      string   `json:"roots"` // in PEM; empty for those of the host
	Cert       string   `json:"cert"`
	Key        string   `json:"key"`
	Protocols  []string `json:"protocols"`
	MinVersion string   `json:"minVersion"`
	MaxVersion string   `json:"maxVersion"`
	// ExtraRoots are trusted besides those of the host, unless there are Roots.
	ExtraRoots string `json:"extraRoots"`
	// Ciphers and Curves are lists with the names of OpenSSL. They may be empty.
	Ciphers string `json:"ciphers"`
	Curves  string `json:"curves"`
	// AnyName leaves the check of the name to the script, and AnyServer also that of the issuer.
	AnyName   bool `json:"anyName"`
	AnyServer bool `json:"anyServer"`
}

var versions = map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}

// verdict is the result of checking a server's certificates.
type verdict struct {
	chain    []*x509.Certificate // up to a trusted root, or else as the server has sent them
	distrust error
}

// startTLS makes the handshake on an open connection, and returns the Handshake of wire.ts.
func startTLS(call *native.Call, c *conn) native.Later {
	var options tlsOptions
	call.DecodeUpTo(maxOptions, 1, &options)
	var found verdict
	config, err := options.config(&found)
	return c.using(&c.writing, func(ctx context.Context, plain net.Conn) (any, error) {
		if _, nested := plain.(*tls.Conn); nested {
			err = native.Coded("EINVAL", "the connection already has TLS")
		}
		if err != nil {
			return nil, err
		}
		interrupted := plain.SetReadDeadline(time.Now())
		c.reading.Lock()
		defer c.reading.Unlock()
		ctx, cancel := context.WithTimeout(ctx, handshakeTime)
		defer cancel()
		secure := tls.Client(plain, config)
		c.set(secure, nil) // also after a failure, nothing is sent in plain text
		if err := errors.Join(interrupted, plain.SetReadDeadline(time.Time{}), secure.HandshakeContext(ctx)); err != nil {
			return nil, err
		}
		return describe(secure.ConnectionState(), found)
	})
}

// config returns a configuration that also tells why it doesn't trust a server that it accepts.
func (o *tlsOptions) config(found *verdict) (*tls.Config, error) {
	if o.ServerName == "" {
		return nil, native.TypeError("TLS needs the name of the server")
	}
	config := &tls.Config{
		ServerName: o.ServerName, NextProtos: o.Protocols, MinVersion: versions[o.MinVersion], MaxVersion: versions[o.MaxVersion],
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection does it
	}
	roots, err := o.roots()
	if err != nil {
		return nil, err
	}
	if err := o.restrict(config); err != nil {
		return nil, err
	}
	if o.Cert != "" || o.Key != "" {
		pair, err := tls.X509KeyPair([]byte(o.Cert), []byte(o.Key))
		if err != nil {
			return nil, native.TypeError("the options cert and key must be PEM, without a passphrase: %v", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chain, err := o.verify(state.PeerCertificates, roots)
		found.chain = chain
		if err != nil {
			found.distrust = &tls.CertificateVerificationError{Err: err}
		}
		if o.AnyServer {
			return nil
		}
		return found.distrust
	}
	return config, nil
}

// roots returns nil for those of the host.
func (o *tlsOptions) roots() (pool *x509.CertPool, err error) {
	switch {
	case o.Roots != "":
		if pool = x509.NewCertPool(); !pool.AppendCertsFromPEM([]byte(o.Roots)) {
			return nil, native.TypeError("the option ca has no certificate in PEM")
		}
	case o.ExtraRoots != "":
		if pool, err = x509.SystemCertPool(); err == nil {
			pool.AppendCertsFromPEM([]byte(o.ExtraRoots)) // Node.js, too, accepts a file without any
		}
	}
	return pool, err
}

// verify returns an error unless a server's certificates are trusted, and have its name. It always
// returns the chain of a [verdict].
func (o *tlsOptions) verify(sent []*x509.Certificate, roots *x509.CertPool) ([]*x509.Certificate, error) {
	leaf, options := sent[0], x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, issuer := range sent[1:] {
		options.Intermediates.AddCert(issuer)
	}
	chains, err := leaf.Verify(options)
	if err != nil {
		return sent, err
	}
	if o.AnyName {
		return chains[0], nil
	}
	// Private certificates often have only a common name, which Node.js accepts. Verify has not
	// checked that name against the constraints of the issuers.
	constrains := func(c *x509.Certificate) bool { return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0 }
	if roots != nil && len(leaf.DNSNames) == 0 && !slices.ContainsFunc(chains[0], constrains) {
		leaf = &x509.Certificate{DNSNames: []string{leaf.Subject.CommonName}, IPAddresses: leaf.IPAddresses}
	}
	return chains[0], leaf.VerifyHostname(o.ServerName)
}

func describe(state tls.ConnectionState, found verdict) (any, error) {
	code, chain := "", [][]byte{}
	if e, ok := errors.AsType[*native.Error](coded(found.distrust)); ok {
		code = e.Code
	}
	for _, certificate := range found.chain {
		chain = append(chain, certificate.Raw)
	}
	return native.AsJSON(map[string]any{
		"version": strings.Replace(tls.VersionName(state.Version), " ", "v", 1), "cipher": tls.CipherSuiteName(state.CipherSuite),
		"protocol": state.NegotiatedProtocol, "distrust": code, "chain": chain,
	})
}

// hostRoots returns the host's root certificates in DER.
func hostRoots(c *native.Call) (any, error) {
	c.Yield()
	roots, err := sockets.Roots()
	all := make([]any, len(roots))
	for n, der := range roots {
		all[n] = der
	}
	return all, err
}
