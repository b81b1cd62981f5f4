//go:build all

package e2e

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// DNS names a node without a vote, which has no copy of the replicated keys.
func TestCertificatesAreRenewedWhileRequestsRun(t *testing.T) {
	t.Parallel()
	const host = "www.example.test"
	c := formACME(t, product, 2, pebble.Config{Lifetime: 9 * time.Second}, "--voters", "1")
	c.authority.Name(c.Followers()[0].IP, host)
	var allowed atomic.Int64 // after so many certificates, the authority is down
	allowed.Store(1)
	c.authority.Intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.HasSuffix(c.authority.URL, r.URL.Path) && int64(c.authority.Accepted(pebble.Finalize)) >= allowed.Load() {
			panic(http.ErrAbortHandler) // each attempt begins with the directory
		}
		next.ServeHTTP(w, r)
	})
	c.serve(host)
	first := c.waitServed(host)
	var visitors sync.WaitGroup
	var stop atomic.Bool
	defer visitors.Wait()
	defer stop.Store(true)
	for _, n := range c.Nodes() {
		visitors.Go(func() {
			for tick := time.Tick(20 * time.Millisecond); !stop.Load(); <-tick {
				if _, err := c.visit(n, host); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	allowed.Store(2)
	second := c.waitServed(host, first)
	listed := c.waitListed(host, "authority_down", c.authority.URL)
	if listed.ExpiresAt.Sub(listed.RenewAt).Round(time.Second) != 3*time.Second {
		t.Errorf("the renewal is not due with a third of the lifetime left: %+v", listed)
	}
	if now := c.waitServed(host); now != second {
		t.Errorf("while the authority is down, the certificate has changed from %s to %s", second, now)
	}
	allowed.Store(3)
	c.waitServed(host, second)
	wantWords(t, "events", c.output("events"), "certificate.obtained", "renewal=true", "certificate.failed")
}

func TestFailedCertificatesSayWhatToMend(t *testing.T) {
	t.Parallel()
	c := formACME(t, product, 1, pebble.Config{})
	n := c.Any()
	for _, port := range []int{pebble.HTTPPort, pebble.TLSPort} {
		other := httptest.NewUnstartedServer(http.NotFoundHandler())
		ln, err := net.Listen("tcp", net.JoinHostPort(c.Address(200), strconv.Itoa(port)))
		if err = errors.Join(err, other.Listener.Close()); err != nil {
			t.Fatal(err)
		}
		other.Config.ErrorLog = log.New(io.Discard, "", 0)
		if other.Listener = ln; port == pebble.TLSPort {
			other.StartTLS()
		} else {
			other.Start()
		}
		defer other.Close()
	}
	c.authority.Name(n.IP, "good.example.test")
	c.authority.Name(c.Address(200), "elsewhere.example.test")
	c.authority.Name(c.Address(201), "closed.example.test")
	c.serve("good.example.test", "elsewhere.example.test", "closed.example.test", "unknown.example.test", "localhost", "10.1.2.3")
	c.waitServed("good.example.test")
	var explained []string
	for _, want := range [][3]string{
		{"elsewhere.example.test", "wrong_server", "DNS for elsewhere.example.test points elsewhere"},
		{"closed.example.test", "port_closed", "Port 80 of closed.example.test is closed"},
		{"unknown.example.test", "dns", "DNS has no usable address for unknown.example.test"},
	} {
		c.waitListed(want[0], want[1], "port 443 fails, too")
		explained = append(explained, want[2])
		series := fmt.Sprintf(`wasmatrix_ingress_certificate_failing{host=%q,reason=%q}`, want[0], want[1])
		if value, err := n.Metric(series); value != 1 {
			t.Errorf("%s is %v: %v", series, value, err)
		}
	}
	c.wantAccepted(pebble.NewOrder, 7)
	wantWords(t, "routes", c.output("routes"), append(explained, "wasmatrix routes --retry closed.example.test")...)
	wantWords(t, "events", c.output("events"), explained...)
	for _, path := range []string{"/", "/routes"} {
		_, page, err := n.Get(path)
		wantWords(t, fmt.Sprintf("page %s (%v)", path, err), page, explained...)
	}

	c.authority.Name(n.IP, "unknown.example.test")
	wantWords(t, "the retry", c.output("routes", "--retry", "Unknown.example.test."), "trying again")
	c.waitServed("unknown.example.test")
	mustRefuse(t, n, "nothing has failed", "routes", "--retry", "good.example.test")
	mustRefuse(t, n, "orders no certificate", "routes", "--retry", "localhost")
	rig.Wait(t, "the limit for failures", time.Minute, func() error {
		return rig.Want("limited", strings.Contains(c.output("routes", "--retry", "closed.example.test"), "The limits"), true)
	})
	c.wantAccepted(pebble.NewOrder, 7+1+3) // five for that name
}

func TestPausesOfCertificatesSurviveRestarts(t *testing.T) {
	t.Parallel()
	c := formACME(t, product, 1, pebble.Config{})
	n := c.Any()
	c.serve("unknown.example.test")
	failed := c.waitListed("unknown.example.test", "dns", "port 443 fails, too")
	var refused atomic.Int32
	c.refuse(pebble.NewOrder, http.StatusTooManyRequests, "rateLimited", "7200", func() { refused.Add(1) })
	c.serve("limited.example.test")
	limited := c.waitListed("limited.example.test", "rate_limit", "not <b>today</b>")
	wantWords(t, "the error", limited.Error, "until "+limited.RetryAt.UTC().Format(time.DateTime))
	if _, page, err := n.Get("/routes"); !strings.Contains(page, "not &lt;b&gt;today") {
		t.Errorf("the page doesn't have the authority's words as text: %v\n%s", err, page)
	}
	for range 3 {
		n.Kill()
		n.Restart()
		for _, before := range []hostCertificate{limited, failed} {
			if now := c.waitListed(before.Host, before.Reason, ""); now != before && time.Now().Before(before.RetryAt) {
				t.Errorf("a restart has changed %+v to %+v", before, now)
			}
		}
	}
	wantWords(t, "the retry", c.output("routes", "--retry", "limited.example.test"), "The limits of the authority")
	if refused.Load() != 1 {
		t.Errorf("the node has sent %d orders in spite of the rate limit", refused.Load()-1)
	}
}

// Port 80 is closed, so the authority asks on the port for HTTPS.
//
//test:nightly
func TestSlowOrRefusingAuthorityAffectsOnlyThatName(t *testing.T) {
	t.Parallel()
	c := formACME(t, product, 1, pebble.Config{}, "--ingress-redirect-port", "5003")
	c.authority.Name(c.Any().IP, "slow.example.test", "quick.example.test")
	var stuck atomic.Bool
	free := make(chan struct{})
	release := sync.OnceFunc(func() { close(free) })
	defer release()
	c.authority.Intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Path == pebble.NewOrder && stuck.CompareAndSwap(false, true) {
			<-free
		}
		next.ServeHTTP(w, r)
	})
	c.serve("slow.example.test")
	rig.Wait(t, "the first order", time.Minute, func() error { return rig.Want("stuck", stuck.Load(), true) })
	c.serve("quick.example.test")
	c.waitServed("quick.example.test")
	release()
	c.waitServed("slow.example.test")

	c.refuse(pebble.NewOrder, http.StatusBadRequest, "rejectedIdentifier", "", func() {})
	c.serve("forbidden.example.test")
	c.waitListed("forbidden.example.test", "refused", "issues no certificate for this name")
	var asked atomic.Int32
	c.refuse(pebble.NewOrder, http.StatusServiceUnavailable, "serverInternal", "3600", func() { asked.Add(1) })
	c.serve("later.example.test")
	listed := c.waitListed("later.example.test", "authority_down", "asked for a pause")
	if time.Until(listed.RetryAt) < 50*time.Minute {
		t.Errorf("the next attempt is at %s", listed.RetryAt)
	}
	if asked.Load() > 2 { // one for each name that has failed
		t.Errorf("the node has sent %d orders to an authority in maintenance", asked.Load())
	}
	c.waitServed("quick.example.test")
}

func TestStrangersCauseNoOrdersForCertificates(t *testing.T) {
	t.Parallel()
	files, trusting := certificate(t) // for example.com
	c := formACME(t, product, 2, pebble.Config{}, "--voters", "1", "--ingress-tls", files,
		"--ingress-acme-allow", "Listed.apps.test", "--ingress-acme-ask", "/allowed")
	agent := c.Followers()[0]
	c.authority.Name(agent.IP, "good.apps.test", "bad.apps.test", "listed.apps.test", "good.other.test", "example.com")
	c.Any().Run("--name", "tenants", "--http", "*.apps.test/", "--http", "example.com/",
		guest.C(t, filepath.Join("testdata", "tenants.c")))
	c.waitListed("example.com", "", "file")
	resp, err := trusting.Get(fmt.Sprintf("https://%s:%d/", agent.IP, c.port))
	if err != nil {
		t.Fatalf("the certificate from the file: %v", err)
	}
	_ = resp.Body.Close()

	c.waitServed("good.apps.test")
	strangers := []string{"bad.apps.test", "good.other.test", "apps.test", "good_.apps.test"}
	for i := range 100 {
		strangers = append(strangers, fmt.Sprintf("x%d.apps.test", i))
	}
	for _, host := range strangers {
		if _, err := c.visit(agent, host); err == nil {
			t.Errorf("%s has got a certificate", host)
		}
	}
	c.waitServed("listed.apps.test")
	c.waitListed("listed.apps.test", "", "valid")
	for host, want := range map[string]int{"good.apps.test": http.StatusNotFound, "other.apps.test": http.StatusPermanentRedirect} {
		r := request(t, http.MethodGet, fmt.Sprintf("http://%s:%d/.well-known/acme-challenge/guess", agent.IP, pebble.HTTPPort), nil)
		r.Host, r.Close = host, true
		resp, err := new(http.Transport).RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		if body, _ := io.ReadAll(resp.Body); resp.StatusCode != want {
			t.Errorf("an unknown challenge of %s gets %s: %s", host, resp.Status, body)
		}
		_ = resp.Body.Close()
	}
	c.wantAccepted(pebble.NewOrder, 2)
}

func TestKeysOfCertificatesStayPrivate(t *testing.T) {
	t.Parallel()
	c := formACME(t, product, 1, pebble.Config{})
	n := c.Any()
	c.authority.Name(n.IP, "www.example.test")
	c.serve("www.example.test")
	c.waitServed("www.example.test")
	mustRefuse(t, n, "provider id", "provider", "start", "kv", "--id", "/acme")
	mustRefuse(t, n, "/acme", "run", "--capability", "/acme=kv:read", actor(t))
	seen := n.Log() + n.CLI("routes").Stdout + n.CLI("events").Stdout + n.CLI("provider", "ls").Stdout
	if strings.Contains(seen, "PRIVATE KEY") || strings.Contains(seen, `"/acme"`) {
		t.Errorf("users see a key or its provider:\n%s", seen)
	}
	viewer, err := n.Token("viewer")
	if err != nil {
		t.Fatal(err)
	}
	if r := n.CLIAs(viewer.Reveal(), "routes", "--retry", "www.example.test"); !strings.Contains(r.Stderr, "may not call") {
		t.Errorf("a viewer retries: %+v", r)
	}
}

// Operators turn it on one node at a time.
func TestVoterWithoutACMEIsNamedUntilItHasIt(t *testing.T) {
	t.Parallel()
	authority := pebble.Start(t, pebble.Config{})
	c := &acmeCluster{product.New(t, "--voters", "1"), t, authority, pebble.TLSPort}
	c.Setenv(authority.Env...)
	voter, agent := c.Node("n1"), c.Node("n2")
	voter.Start()
	agent.Start(append(authority.Flags(), "--join", voter.IP, "--ingress-port", strconv.Itoa(pebble.TLSPort),
		"--ingress-redirect-port", strconv.Itoa(pebble.HTTPPort))...)
	c.WaitFormed(2)
	authority.Name(agent.IP, "www.example.test")
	c.serve("www.example.test")
	wantWords(t, "status", c.output("status"), "voters run without --ingress-acme: set it on n1")
	voter.Kill()
	voter.Start(append(authority.Flags(), "--ingress-port", "0")...)
	rig.Wait(t, "HTTPS", time.Minute, func() error { _, err := c.visit(agent, "www.example.test"); return err })
	if status := c.output("status"); strings.Contains(status, "--ingress-acme") {
		t.Errorf("the warning stays:\n%s", status)
	}
}

// The new cluster's issuer has read the keys before they were restored.
func TestRestoredClusterOrdersNoCertificateAgain(t *testing.T) {
	t.Parallel()
	const host = "www.example.test"
	old, file := formACME(t, product, 1, pebble.Config{}), filepath.Join(t.TempDir(), "snapshot")
	old.authority.Name(old.Any().IP, host)
	old.serve(host)
	first := old.waitServed(host)
	old.Any().JSON(new(any), "operator", "snapshot", "save", file)
	old.Any().Kill()

	flags := append(old.authority.Flags(), "--ingress-port", strconv.Itoa(pebble.TLSPort), "--ingress-redirect-port", "0")
	c := &acmeCluster{product.New(t, flags...), t, old.authority, pebble.TLSPort}
	c.form(make([]rig.Host, 1))
	c.serve("unknown.example.test")
	c.waitListed("unknown.example.test", "dns", "failed")
	c.Any().JSON(new(any), "operator", "snapshot", "restore", "--force", "--overwrite", file)
	c.serve(host)
	if now := c.waitServed(host); now != first {
		t.Errorf("the certificate has changed from %s to %s", first, now)
	}
	c.wantAccepted(pebble.Finalize, 1)
}
