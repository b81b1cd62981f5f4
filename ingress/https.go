package ingress

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
)

const (
	// challengeProtocol and challengePath are how an ACME authority asks, with and without TLS.
	challengeProtocol = "acme-tls/1"
	challengePath     = "/.well-known/acme-challenge/"
)

// Automatic provides the certificates that the cluster gets from an ACME authority.
type Automatic interface {
	// Certificate returns the certificate for a handshake, or nil.
	Certificate(hello *tls.ClientHelloInfo) *tls.Certificate
	// ProveByTLS returns the certificate that answers a challenge.
	ProveByTLS(host string) (*tls.Certificate, error)
	// ProveByHTTP returns the answer to a challenge, or "". ours reports whether the cluster orders
	// the certificates of that host.
	ProveByHTTP(host, token string) (answer string, ours bool)
}

// UseAutomatic makes the server speak HTTPS with these certificates, too. Call it before Run.
func (s *Server) UseAutomatic(a Automatic) { s.automatic = a }

func (s *Server) tlsConfig() *tls.Config {
	if s.automatic == nil {
		return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: s.secure.choose}
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12, GetCertificate: s.certificate, NextProtos: []string{"h2", "http/1.1", challengeProtocol},
	}
}

// certificate implements GetCertificate of [tls.Config]. Files come first for their names. For an
// unknown name without files, it returns nil, which makes the handshake fail with "unrecognized
// name".
func (s *Server) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if slices.Equal(hello.SupportedProtos, []string{challengeProtocol}) {
		return s.automatic.ProveByTLS(hello.ServerName)
	}
	if !s.HasFile(hello.ServerName) {
		if c := s.automatic.Certificate(hello); c != nil || s.secure == nil {
			return c, nil
		}
	}
	return s.secure.choose(hello)
}

// HasFile reports whether the directory of certificates has one for a name.
func (s *Server) HasFile(name string) bool {
	return s.secure != nil && s.secure.covers(name)
}

// RunRedirects answers plain HTTP until ctx ends: challenges, and everything else with a redirect
// to the port for HTTPS.
func (s *Server) RunRedirects(ctx context.Context, ln net.Listener, port int) error {
	server := &http.Server{
		Handler:     http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.redirect(w, r, port) }),
		ReadTimeout: headTime, WriteTimeout: headTime, IdleTimeout: time.Second, MaxHeaderBytes: maxHead, ErrorLog: s.debugLog(),
	}
	return run(ctx, server, func() error { return server.Serve(ln) })
}

func (s *Server) redirect(w http.ResponseWriter, r *http.Request, port int) {
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = strings.Trim(r.Host, "[]")
		if s.automatic != nil { // the client came to port 80, so a proxy that passes that on also has 443
			port = 443
		}
	}
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if token, ok := strings.CutPrefix(r.URL.Path, challengePath); ok && s.automatic != nil {
		if answer, ours := s.automatic.ProveByHTTP(host, token); answer != "" {
			w.Header().Set("Content-Type", "text/plain")
			fmt.Fprint(w, answer) //nolint:gosec // plain text from the issuer
			return
		} else if ours {
			http.Error(w, "there is no such challenge", http.StatusNotFound)
			return
		}
	}
	path := r.URL.RequestURI()
	if _, notIP := netip.ParseAddr(host); notIP != nil && !fact.ValidHost(host) || !strings.HasPrefix(path, "/") {
		http.Error(w, "this port only redirects to HTTPS, which needs a host name and a path", http.StatusBadRequest)
		return
	}
	w.Header().Set("Location", "https://"+strings.TrimSuffix(net.JoinHostPort(host, strconv.Itoa(port)), ":443")+path)
	w.WriteHeader(http.StatusPermanentRedirect)
}
