//go:build all

package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// acmeCluster is a cluster that gets its certificates from Pebble.
type acmeCluster struct {
	*rig.Cluster

	t         *testing.T
	authority *pebble.Authority
	port      int // for HTTPS
}

// formACME starts nodes on loopback, with the ports at which Pebble asks.
func formACME(t *testing.T, p rig.Product, nodes int, cfg pebble.Config, flags ...string) *acmeCluster {
	t.Helper()
	a := pebble.Start(t, cfg)
	ports := []string{"--ingress-port", strconv.Itoa(pebble.TLSPort), "--ingress-redirect-port", strconv.Itoa(pebble.HTTPPort)}
	c := &acmeCluster{p.New(t, slices.Concat(a.Flags(), ports, flags)...), t, a, pebble.TLSPort}
	c.form(make([]rig.Host, nodes))
	return c
}

func (c *acmeCluster) form(hosts []rig.Host) {
	c.t.Helper()
	c.Setenv(c.authority.Env...)
	for i, host := range hosts {
		if n := c.NodeOn(fmt.Sprintf("n%d", i+1), host); i == 0 {
			n.Start()
		} else {
			n.Start("--join", c.Nodes()[0].IP)
		}
	}
	c.WaitFormed(len(hosts))
}

// serve starts a site on each node that answers "welcome" for some hosts.
func (c *acmeCluster) serve(hosts ...string) {
	c.t.Helper()
	dir := c.t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "index.html"), []byte("welcome\n"), 0o600); err != nil {
		c.t.Fatal(err)
	}
	args := []string{"--name", hosts[0], "--static", dir, "--count", strconv.Itoa(len(c.Nodes()))}
	for _, host := range hosts {
		args = append(args, "--http", host+"/")
	}
	c.Any().Run(args...)
}

// client returns a client that opens a new connection to a node for each request. It checks
// certificates as of their beginning, because some are valid for seconds only.
func (c *acmeCluster) client(n *rig.Node) *http.Client {
	return &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, ForceAttemptHTTP2: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return n.Dial(ctx, net.JoinHostPort(n.IP, strconv.Itoa(c.port)))
		},
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
			leaf, chain := s.PeerCertificates[0], x509.NewCertPool()
			for _, one := range s.PeerCertificates[1:] {
				chain.AddCert(one)
			}
			_, err := leaf.Verify(x509.VerifyOptions{
				DNSName: s.ServerName, Roots: c.authority.Roots, Intermediates: chain, CurrentTime: leaf.NotBefore,
			})
			return err
		}},
	}}
}

// visit returns the serial number of a site's certificate on a node. It returns an error unless the
// site answers in HTTP/2.
func (c *acmeCluster) visit(n *rig.Node, host string) (serial string, err error) {
	resp, err := c.client(n).Get("https://" + host + "/")
	if err != nil {
		return "", fmt.Errorf("%s: %w", n.Name, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.ProtoMajor != 2 || string(body) != "welcome\n") {
		err = fmt.Errorf("%s answers %s %s: %s", n.Name, resp.Proto, resp.Status, body)
	}
	return resp.TLS.PeerCertificates[0].SerialNumber.String(), err
}

// waitServed waits until all nodes serve a site with the same certificate, which is not one of old.
func (c *acmeCluster) waitServed(host string, old ...string) (serial string) {
	c.t.Helper()
	rig.Wait(c.t, "a new certificate for "+host, time.Minute, func() error {
		var all []string
		for _, n := range c.Running() {
			one, err := c.visit(n, host)
			if err != nil {
				return err
			}
			all = append(all, one)
		}
		if len(all) == 0 {
			c.t.Fatal("all nodes have exited")
		}
		if serial = all[0]; len(slices.Compact(all)) > 1 || slices.Contains(old, serial) {
			return fmt.Errorf("the nodes have %v", all)
		}
		return nil
	})
	return serial
}

// hostCertificate is a certificate in the JSON output.
type hostCertificate struct {
	Host, State, Error, Reason string

	ExpiresAt time.Time `json:"expires_at"`
	RenewAt   time.Time `json:"renew_at"`
	RetryAt   time.Time `json:"retry_at"`
}

// waitListed waits until `wasmatrix routes` lists a certificate with a reason, and with some words
// in its state or error.
func (c *acmeCluster) waitListed(host, reason, words string) (found hostCertificate) {
	c.t.Helper()
	rig.Wait(c.t, fmt.Sprintf("%s to be listed with %q", host, words), time.Minute, func() error {
		var routes []struct{ Certificates []hostCertificate }
		if err := c.Any().TryJSON(&routes, "routes"); err != nil {
			return err
		}
		for _, r := range routes {
			for _, found = range r.Certificates {
				if found.Host == host && found.Reason == reason && strings.Contains(found.State+" "+found.Error, words) {
					return nil
				}
			}
		}
		return fmt.Errorf("the list is %+v", routes)
	})
	return found
}

// wantAccepted checks how many requests of a kind the authority has accepted.
func (c *acmeCluster) wantAccepted(kind string, want int) {
	c.t.Helper()
	if got := c.authority.Accepted(kind); got != want {
		c.t.Errorf("the authority has accepted %d requests for %s, want %d", got, kind, want)
	}
}

// refuse makes the authority answer the requests of a kind with an ACME error.
func (c *acmeCluster) refuse(kind string, status int, problem, retryAfter string, seen func()) {
	c.authority.Intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if !strings.HasPrefix(r.URL.Path, kind) {
			next.ServeHTTP(w, r)
			return
		}
		seen()
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", retryAfter)
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"type": "urn:ietf:params:acme:error:%s", "detail": "not <b>today</b>"}`, problem)
	})
}

// output returns what a command of one word prints for people. It must succeed.
func (c *acmeCluster) output(args ...string) string {
	c.t.Helper()
	r := c.Any().CLI(slices.Insert(args, 1, "-o", "table")...)
	if r.Code != 0 {
		c.t.Fatal(r.Err())
	}
	return r.Stdout
}

func wantWords(t *testing.T, what, text string, words ...string) {
	t.Helper()
	for _, want := range words {
		if !strings.Contains(text, want) {
			t.Errorf("%s lacks %q:\n%s", what, want, text)
		}
	}
}
