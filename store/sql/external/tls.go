package external

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"

	"github.com/wasmatrix/wasmatrix/capability"
)

// tlsConfig returns the configuration for a server's address, or nil for no TLS.
func tlsConfig(s capability.Settings, address string) *tls.Config {
	mode := s.SSLMode()
	if mode == capability.SSLDisable {
		return nil
	}
	host, _, _ := net.SplitHostPort(address)
	config := &tls.Config{ServerName: host, InsecureSkipVerify: mode != capability.SSLVerifyFull} //nolint:gosec // as the URL says
	if s.CA != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(s.CA))
	}
	if mode == capability.SSLVerifyCA {
		config.VerifyConnection = func(state tls.ConnectionState) error {
			options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
			for _, c := range state.PeerCertificates[1:] {
				options.Intermediates.AddCert(c)
			}
			_, err := state.PeerCertificates[0].Verify(options)
			return err
		}
	}
	return config
}

// untrusted reports whether an unknown authority has signed the server's certificate.
func untrusted(err error) bool {
	_, ok := errors.AsType[x509.UnknownAuthorityError](err)
	return ok
}
