package jsnet

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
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

// startTLS makes the handshake on an open connection, and returns the Handshake of wire.ts.
func startTLS(call *native.Call, c *conn) native.Later {
	var options tlsOptions
	call.DecodeUpTo(maxOptions, 1, &options)
	var distrust error
	config, err := options.config(&distrust)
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
		return describe(secure.ConnectionState(), distrust)
	})
}

// config returns a configuration that also tells why it doesn't trust a server that it accepts.
func (o *tlsOptions) config(distrust *error) (*tls.Config, error) {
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
		if err := o.verify(state.PeerCertificates, roots); err != nil {
			*distrust = &tls.CertificateVerificationError{Err: err}
		}
		if o.AnyServer {
			return nil
		}
		return *distrust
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

// verify returns an error unless a server's certificates are trusted, and have its name.
func (o *tlsOptions) verify(sent []*x509.Certificate, roots *x509.CertPool) error {
	leaf, options := sent[0], x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, issuer := range sent[1:] {
		options.Intermediates.AddCert(issuer)
	}
	chains, err := leaf.Verify(options)
	if err != nil || o.AnyName {
		return err
	}
	// Private certificates often have only a common name, which Node.js accepts. Verify has not
	// checked that name against the constraints of the issuers.
	constrains := func(c *x509.Certificate) bool { return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0 }
	if roots != nil && len(leaf.DNSNames) == 0 && !slices.ContainsFunc(chains[0], constrains) {
		leaf = &x509.Certificate{DNSNames: []string{leaf.Subject.CommonName}, IPAddresses: leaf.IPAddresses}
	}
	return leaf.VerifyHostname(o.ServerName)
}

// publicKey returns the bytes that Node.js has in pubkey, whose hash apps pin.
func publicKey(c *x509.Certificate) []byte {
	if key, ok := c.PublicKey.(*ecdsa.PublicKey); ok {
		if point, err := key.Bytes(); err == nil {
			return point
		}
	}
	return c.RawSubjectPublicKeyInfo
}

func describe(state tls.ConnectionState, distrust error) (any, error) {
	const layout = "Jan _2 15:04:05 2006 GMT"
	leaf, code := state.PeerCertificates[0], ""
	if e, ok := errors.AsType[*native.Error](coded(distrust)); ok {
		code = e.Code
	}
	var names []string
	for _, name := range leaf.DNSNames {
		if !strings.Contains(name, ",") { // it would read as two names
			names = append(names, "DNS:"+name)
		}
	}
	for _, ip := range leaf.IPAddresses {
		names = append(names, "IP Address:"+ip.String())
	}
	return native.AsJSON(map[string]any{
		"version": strings.Replace(tls.VersionName(state.Version), " ", "v", 1), "cipher": tls.CipherSuiteName(state.CipherSuite),
		"protocol": state.NegotiatedProtocol, "distrust": code, "raw": leaf.Raw, "pubkey": publicKey(leaf),
		"certificate": map[string]any{
			"subject": map[string]string{"CN": leaf.Subject.CommonName}, "issuer": map[string]string{"CN": leaf.Issuer.CommonName},
			"valid_from": leaf.NotBefore.Format(layout), "valid_to": leaf.NotAfter.Format(layout),
			"subjectaltname": strings.Join(names, ", "), "serialNumber": strings.ToUpper(leaf.SerialNumber.Text(16)),
		},
	})
}
