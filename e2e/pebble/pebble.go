package pebble

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

// The ports at which the authority asks for the answers to challenges, instead of 80 and 443.
const (
	HTTPPort = 5002
	TLSPort  = 5001
)

// The beginnings of the paths of some requests to the authority.
const (
	NewAccount  = "/sign-me-up"
	NewOrder    = "/order-plz"
	Challenge   = "/chalZ/"
	Finalize    = "/finalize-order/"
	RenewalInfo = "/draft-ietf-acme-ari-03/renewalInfo/"
)

// ExternalID is the key id of the external account.
const ExternalID = "kid-1"

var quiet = log.New(io.Discard, "", 0)

// T is the part of [testing.T] that an authority needs.
type T interface {
	Helper()
	Fatal(args ...any)
	Cleanup(undo func())
	TempDir() string
}

// Config configures an authority.
type Config struct {
	// Where it receives requests; nil for a port on loopback.
	Listener net.Listener
	// How long its certificates are valid. Default: 90 days.
	Lifetime time.Duration
	// The key of the external account [ExternalID], which it then requires. Default: none.
	ExternalKey string
	// The address of the DNS server that it asks. Default: its own, which [Authority.Name] fills.
	Resolver string
	// It asks for the answers to challenges at the ports 80 and 443.
	StandardPorts bool
}

// Front handles a request to the authority. It may pass it on to next.
type Front func(w http.ResponseWriter, r *http.Request, next http.Handler)

// Authority is a running authority.
type Authority struct {
	// URL is that of its directory.
	URL string
	// Env are the variables with which a node trusts the authority, and connects to it directly.
	Env []string
	// Roots verify the certificates that it issues, and Own the one of its URL.
	Roots, Own *x509.CertPool
	// OwnFile contains Own.
	OwnFile string

	t        T
	lifetime time.Duration
	external string
	standard bool   // it uses the standard ports
	resolver string // the address of its DNS server

	mu       sync.Mutex // guards the fields below
	api      http.Handler
	front    Front
	names    map[string]net.IP
	accepted []string // the paths of the requests that the authority itself has accepted
}

// Start starts an authority that lasts as long as the test.
func Start(t T, cfg Config) *Authority {
	t.Helper()
	// Pebble would otherwise sleep before each check, and reuse half of the earlier results.
	if err := errors.Join(os.Setenv("PEBBLE_VA_NOSLEEP", "1"), os.Setenv("PEBBLE_AUTHZREUSE", "0")); err != nil {
		t.Fatal(err)
	}
	a := &Authority{Roots: x509.NewCertPool(), Own: x509.NewCertPool(), names: map[string]net.IP{}}
	a.t, a.lifetime, a.external = t, cfg.Lifetime, cfg.ExternalKey
	a.resolver, a.standard = cmp.Or(cfg.Resolver, a.serveDNS(t)), cfg.StandardPorts
	a.Reinstall()
	server := httptest.NewUnstartedServer(http.HandlerFunc(a.serve))
	if cfg.Listener != nil {
		_ = server.Listener.Close() // never used
		server.Listener = cfg.Listener
	}
	host, _, _ := net.SplitHostPort(server.Listener.Addr().String()) // it comes from a listener
	own, trusted := selfSigned(t, net.ParseIP(host))
	server.TLS, server.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{own}}, quiet
	server.StartTLS()
	a.Own.AddCert(server.Certificate())
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	a.OwnFile = trusted
	a.URL, a.Env = server.URL+wfe.DirectoryPath, []string{"SSL_CERT_FILE=" + trusted, "NO_PROXY=*"}
	a.Env = append(a.Env, "GODEBUG=x509sslcertoverrideplatform=1") // macOS ignores the file without it
	return a
}

// Reinstall makes the authority forget all accounts and orders, and gives it another root.
func (a *Authority) Reinstall() {
	store := db.NewMemoryStore()
	profile := ca.Profile{ValidityPeriod: uint64(cmp.Or(a.lifetime, 90*24*time.Hour).Seconds())}
	signer := ca.New(quiet, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": profile})
	plain, secure := HTTPPort, TLSPort
	if a.standard {
		plain, secure = 80, 443
	}
	validator := va.New(quiet, plain, secure, false, a.resolver, store)
	api := wfe.New(quiet, store, validator, signer, []string{"pebble.test"}, false, a.external != "", 0, 0)
	if a.external != "" {
		if err := store.AddExternalAccountKeyByID(ExternalID, a.external); err != nil {
			a.t.Fatal(err)
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.Roots.AddCert(signer.GetRootCert(0).Cert)
	a.api = api.Handler()
}

// Flags returns the flags with which a node uses the authority.
func (a *Authority) Flags() []string {
	return []string{"--ingress-acme", "admin@example.test", "--ingress-acme-ca", a.URL}
}

// Name gives host names an IPv4 address in the authority's DNS.
func (a *Authority) Name(ip string, names ...string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range names {
		a.names[dns.Fqdn(name)] = net.ParseIP(ip)
	}
}

// Intercept puts a handler in front of the authority; nil for none.
func (a *Authority) Intercept(front Front) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.front = front
}

// Accepted returns how many requests of a kind, such as [NewOrder], the authority has accepted.
func (a *Authority) Accepted(kind string) (n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, path := range a.accepted {
		if strings.HasPrefix(path, kind) {
			n++
		}
	}
	return n
}

func (a *Authority) serve(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	front, api := a.front, a.api
	a.mu.Unlock()
	counted := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		api.ServeHTTP(&counter{ResponseWriter: w, authority: a, path: r.URL.Path}, r)
	})
	if front == nil {
		counted(w, r)
	} else {
		front(w, r, counted)
	}
}

// counter notes a request if its response is a success. Pebble rejects some nonces on purpose.
type counter struct {
	http.ResponseWriter

	authority *Authority
	path      string
}

func (c *counter) WriteHeader(status int) {
	if status < http.StatusBadRequest {
		c.authority.mu.Lock()
		c.authority.accepted = append(c.authority.accepted, c.path)
		c.authority.mu.Unlock()
	}
	c.ResponseWriter.WriteHeader(status)
}

// serveDNS starts the DNS server, and returns its address.
func (a *Authority) serveDNS(t T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &dns.Server{Listener: ln, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		answer := new(dns.Msg).SetReply(question)
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, q := range question.Question {
			if ip := a.names[q.Name]; ip != nil && q.Qtype == dns.TypeA {
				answer.Answer = append(answer.Answer, &dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass}, A: ip})
			}
		}
		_ = w.WriteMsg(answer) // the authority reports that it got none
	})}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.ActivateAndServe() }) // ends with the listener
	t.Cleanup(func() { _ = ln.Close(); serving.Wait() })
	return ln.Addr().String()
}

// selfSigned returns a certificate for the authority's own address, and the file that contains it.
// It is valid for a month before and after now, so that nodes may have wrong clocks.
func selfSigned(t T, ip net.IP) (tls.Certificate, string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), IPAddresses: []net.IP{ip},
		NotBefore: time.Now().AddDate(0, -1, 0), NotAfter: time.Now().AddDate(0, 1, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "authority.pem")
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, path
}
