package ingress

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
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

// overHTTPS returns the handler of the port for HTTPS. A challenge arrives there if a proxy in
// front of the nodes uses only HTTPS.
func (s *Server) overHTTPS(apps http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answer, _ := s.challenge(r); answer != "" {
			prove(w, answer)
			return
		}
		apps.ServeHTTP(w, r)
	})
}

// overHTTP returns the handler of a port for plain HTTP. It answers challenges, and redirects to
// the port for HTTPS. Hosts that get no certificate are served where they are.
func (s *Server) overHTTP(apps http.Handler, port string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch answer, ours := s.challenge(r); {
		case answer != "":
			prove(w, answer)
		case ours:
			closeAfter(w)
			http.Error(w, "there is no such challenge", http.StatusNotFound)
		case s.automatic == nil || s.HasFile(hostName(r.Host)):
			s.redirect(w, r, port)
		case s.routes(r.Context()) == nil: // browsers would remember a wrong redirect
			closeAfter(w)
			http.Error(w, errNoTable.text, errNoTable.status)
		case fact.GetsCertificate(s.table.Load().hostOf(hostName(r.Host))):
			s.redirect(w, r, port)
		default:
			apps.ServeHTTP(w, r)
		}
	})
}

var errPlainPassword = &statusError{
	http.StatusForbidden, "this site needs a password, which plain HTTP would expose; open it with https:// and its host name. " +
		"If it has none, give its route one, such as app.example.com/",
}

// checkPrivacy returns an error if a route would ask for its password over plain HTTP, although the
// node has HTTPS. The request's URL says how the client has connected, also behind a trusted proxy.
func (s *Server) checkPrivacy(to *route, r *http.Request) error {
	if !to.password || r.URL.Scheme == "https" || s.secure == nil && s.automatic == nil {
		return nil
	}
	client := addrOf(r.RemoteAddr)
	onHost := client.IsLoopback() || s.cfg.IsNode != nil && s.cfg.IsNode(client) // as the end of an SSH tunnel is
	if onHost && strings.HasSuffix("."+hostName(r.URL.Host), ".localhost") {
		return nil
	}
	return errPlainPassword
}

// challenge is [Automatic.ProveByHTTP] for any request.
func (s *Server) challenge(r *http.Request) (answer string, ours bool) {
	token, ok := strings.CutPrefix(r.URL.Path, challengePath)
	if !ok || s.automatic == nil {
		return "", false
	}
	return s.automatic.ProveByHTTP(hostName(r.Host), token)
}

func prove(w http.ResponseWriter, answer string) {
	closeAfter(w)
	w.Header().Set("Content-Type", "text/plain")
	fmt.Fprint(w, answer)
}

// closeAfter frees the connection of a client that has no reason to send a second request.
func closeAfter(w http.ResponseWriter) {
	w.Header().Set("Connection", "close")
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(headTime)) // it fails only for a closed connection
}

func (s *Server) redirect(w http.ResponseWriter, r *http.Request, port string) {
	closeAfter(w)
	if _, _, err := net.SplitHostPort(r.Host); err != nil && s.automatic != nil {
		port = "443" // the client came to port 80, so a proxy that passes that on also has 443
	}
	host, path := hostName(r.Host), r.URL.RequestURI()
	if _, notIP := netip.ParseAddr(host); notIP != nil && !fact.ValidHost(host) || !strings.HasPrefix(path, "/") {
		http.Error(w, "this port only redirects to HTTPS, which needs a host name and a path", http.StatusBadRequest)
		return
	}
	w.Header().Set("Location", "https://"+strings.TrimSuffix(net.JoinHostPort(host, port), ":443")+path)
	w.WriteHeader(http.StatusPermanentRedirect)
}
