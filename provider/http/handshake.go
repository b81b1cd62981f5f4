package httpclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/wasmatrix/wasmatrix/capability"
)

// maxSettings limits the fields of a handshake. Go knows about 40 ciphers and curves.
const maxSettings = 128

// Handshake implements [capability.HTTPConn].
func (n *conn) Handshake(ctx context.Context, r *capability.HTTPRequest) (state []capability.HTTPField, err error) {
	if n.server.url.Scheme != "https" || n.shaken.Swap(true) || len(r.Header) > maxSettings {
		return nil, capability.Errorf(capability.InvalidRequest, "only https has a handshake: once, with up to %d fields", maxSettings)
	}
	defer func() {
		if err != nil {
			n.end()
		}
	}()
	cfg, err := tlsSettings(r.Header)
	if err != nil {
		return nil, err
	}
	if cfg.ServerName, err = n.serverName(r); err != nil {
		return nil, err
	}
	cfg.RootCAs = n.client.cfg.RootCAs
	ctx, wait := newPatience(ctx, n.client.limits(r))
	defer wait.end()
	wait.connect(n.server.host)
	secure := tls.Client(n, cfg)
	if err := secure.HandshakeContext(ctx); err != nil {
		if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
			state = appendChain([]capability.HTTPField{{Name: "Untrusted", Value: untrusted.Err.Error()}},
				"Certificate", untrusted.UnverifiedCertificates)
		}
		return state, n.server.failed(ctx, err)
	}
	n.http2 = secure.ConnectionState().NegotiatedProtocol == "h2"
	if err := n.start(ctx, secure); err != nil {
		return nil, err
	}
	return describe(secure.ConnectionState()), nil
}

// tlsSettings reads a guest's settings. Package tls leaves out the numbers that it doesn't know, so
// a guest can't put bytes of its own into the handshake.
func tlsSettings(fields []capability.HTTPField) (*tls.Config, error) {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	for _, f := range fields {
		number, err := strconv.ParseUint(f.Value, 10, 16)
		switch isNumber := err == nil; {
		case f.Name == "Server-Name":
		case f.Name == "Verifier" && f.Value == "guest":
			cfg.InsecureSkipVerify = true //nolint:gosec // the guest checks the certificate
		case f.Name == "Protocol" && slices.Contains([]string{"h2", "http/1.1"}, f.Value):
			cfg.NextProtos = append(cfg.NextProtos, f.Value)
		case f.Name == "Min-Version" && isNumber:
			cfg.MinVersion = uint16(number)
		case f.Name == "Max-Version" && isNumber:
			cfg.MaxVersion = uint16(number)
		case f.Name == "Cipher" && isNumber:
			cfg.CipherSuites = append(cfg.CipherSuites, uint16(number))
		case f.Name == "Curve" && isNumber:
			cfg.CurvePreferences = append(cfg.CurvePreferences, tls.CurveID(number))
		case f.Name == "Renegotiation" && isNumber:
			cfg.Renegotiation = tls.RenegotiationSupport(number)
		default:
			return nil, capability.Errorf(capability.InvalidRequest, "unknown setting of TLS: %.40q is %.40q", f.Name, f.Value)
		}
	}
	return cfg, nil
}

// serverName returns the name for the handshake. Proxies choose a site by it, so it needs the same
// permission as a Host header.
func (n *conn) serverName(r *capability.HTTPRequest) (string, error) {
	name, err := canonicalHost(cmp.Or(r.Field("Server-Name"), n.server.host))
	if err != nil {
		return "", err
	}
	site := *n.server
	site.site = net.JoinHostPort(name, site.port)
	reach, err := site.allowed(r.Allow)
	if err != nil {
		return "", capability.Errorf(capability.PermissionDenied, "TLS with the server name %s, which counts as a Host: %w", name, err)
	}
	return name, n.check(reach)
}

func describe(s tls.ConnectionState) []capability.HTTPField {
	all := appendChain([]capability.HTTPField{
		{Name: "Chosen", Value: fmt.Sprintf("%d %d %d", s.Version, s.CipherSuite, s.CurveID)},
		{Name: "Server-Name", Value: s.ServerName}, {Name: "Protocol", Value: s.NegotiatedProtocol},
		{Name: "Ocsp", Value: string(s.OCSPResponse)}, {Name: "Unique", Value: string(s.TLSUnique)},
	}, "Certificate", s.PeerCertificates)
	for _, chain := range s.VerifiedChains {
		all = appendChain(all, "Chain", chain)
	}
	for _, timestamp := range s.SignedCertificateTimestamps {
		all = append(all, capability.HTTPField{Name: "Timestamp", Value: string(timestamp)})
	}
	return all
}

// appendChain adds one field with certificates in DER.
func appendChain(to []capability.HTTPField, name string, chain []*x509.Certificate) []capability.HTTPField {
	var all []byte
	for _, c := range chain {
		all = append(all, c.Raw...)
	}
	return append(to, capability.HTTPField{Name: name, Value: string(all)})
}
