//go:build all

package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// Three hosts run nodes with the default ports, and the authority is on a fourth. DNS names one
// node that doesn't order. The one that does is killed before it gets the authority's response.
func TestThreeHostsGetAndKeepACertificateThroughFailures(t *testing.T) {
	t.Parallel()
	for name, step := range map[string]string{"KilledAtTheChallenge": pebble.Challenge, "KilledAtTheIssuance": pebble.Finalize} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			issuerIsKilledAt(t, step)
		})
	}
}

func issuerIsKilledAt(t *testing.T, step string) {
	t.Helper()
	const host = "www.example.test"
	network, err := rig.NewNetwork(t, 4)
	if err != nil {
		t.Skip(err)
	}
	outside := product.New(t).NodeOn("authority", network.Hosts()[3])
	ln, err := outside.Listen(outside.IP + ":14000")
	if err != nil {
		t.Fatal(err)
	}
	authority := pebble.Start(t, pebble.Config{Listener: ln})
	c := &acmeCluster{product.New(t, authority.Flags()...), t, authority, 443}
	c.form(network.Hosts()[:3])
	waitVoters(t, c.Cluster, 3)
	public := map[*rig.Node]string{}
	for i, n := range c.Nodes() {
		public[n] = c.Address(100 + i)
		forward(t, net.JoinHostPort(public[n], strconv.Itoa(pebble.HTTPPort)), outside, n.IP+":80")
	}
	waitReplicas(t, c.Cluster, "kv")
	var killed atomic.Pointer[rig.Node]
	served := make(chan struct{})
	authority.Intercept(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		<-served
		at := slices.IndexFunc(c.Nodes(), func(n *rig.Node) bool { return strings.HasPrefix(r.RemoteAddr, n.IP+":") })
		if r.URL.Path == pebble.NewOrder {
			authority.Name(public[c.Nodes()[(at+1)%3]], host)
		}
		if strings.HasPrefix(r.URL.Path, step) && killed.CompareAndSwap(nil, c.Nodes()[at]) {
			c.Nodes()[at].Kill()
		}
		next.ServeHTTP(w, r)
	})
	func() { defer close(served); c.serve(host) }()
	rig.Wait(t, "the order", time.Minute, func() error { return rig.Want("the running nodes", len(c.Running()), 2) })
	first := c.waitServed(host)
	killed.Load().Restart()
	c.WaitFormed(3)
	waitVoters(t, c.Cluster, 3)
	if again := c.waitServed(host); again != first {
		t.Errorf("the certificate has changed from %s to %s", first, again)
	}
	c.waitListed(host, "", "valid")
	c.wantAccepted(pebble.NewAccount, 1)
	c.wantAccepted(pebble.NewOrder, 1) // the next node has continued it
	c.wantAccepted(pebble.Finalize, 1)

	var last *rig.Node
	for _, i := range c.Any().PS() {
		if i.Status == "running" && i.NodeName != killed.Load().Name {
			last = c.Get(i.NodeName)
		}
	}
	plain := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return outside.Dial(ctx, last.IP+":80")
	}}
	defer plain.CloseIdleConnections()
	resp, err := plain.RoundTrip(request(t, http.MethodPost, "http://www.example.test/a%20b?c=d", nil))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if to := resp.Header.Get("Location"); resp.StatusCode != http.StatusPermanentRedirect || to != "https://www.example.test/a%20b?c=d" {
		t.Errorf("port 80 answers %s with %q", resp.Status, to)
	}

	for _, n := range c.Nodes() {
		if n != last {
			n.Kill()
		}
	}
	rig.Hold(t, "the last node serves", 2*time.Second, func() error { _, err := c.visit(last, host); return err })
	last.Kill()
	last.Restart()
	rig.Wait(t, "the certificate from the disk", 30*time.Second, func() error {
		serial, err := c.visit(last, host) // without a leader, it knows no routes
		if serial != first {
			return fmt.Errorf("the serial number is %q: %w", serial, err)
		}
		return nil
	})
}

// The unit's dynamic user opens ports 80 and 443, reaches the authority, and keeps the certificate.
func TestSystemdUnitGetsCertificates(t *testing.T) {
	t.Parallel()
	const site = "www.example.test"
	host := bootSystemd(t)
	c := &acmeCluster{Cluster: product.New(t), t: t, port: 443}
	inside := c.NodeOn("systemd", rig.HostOf(t, host.pid))
	ln, err := inside.Listen("127.0.0.1:14000")
	if err != nil {
		t.Fatal(err)
	}
	c.authority = pebble.Start(t, pebble.Config{Listener: ln})
	c.authority.Name(c.Address(100), site)
	forward(t, net.JoinHostPort(c.Address(100), strconv.Itoa(pebble.HTTPPort)), inside, "127.0.0.1:80")
	for path, text := range map[string]string{
		"/etc/wasmatrix/wasmatrix.yaml":               "name: n1\ningress-acme: me@example.test\ningress-acme-ca: " + c.authority.URL,
		"/run/units/wasmatrix.service.d/drop-in.conf": "[Service]\nWatchdogSec=60s\nEnvironment=SSL_CERT_FILE=/etc/wasmatrix/ca.pem",
		"/etc/wasmatrix/ca.pem":                       string(readFile(t, c.authority.OwnFile)),
		"/var/lib/site/index.html":                    "welcome",
	} {
		host.must("sh", "-c", `umask 022 && mkdir -p "${1%/*}" && printf '%s\n' "$2" >"$1"`, "sh", path, text)
	}
	host.must("systemctl", "daemon-reload")
	host.must("systemctl", "start", "wasmatrix")
	host.must("wasmatrix", "run", "--name", "site", "--timeout", "30s", "--static", "/var/lib/site", "--http", site+"/")
	rig.Wait(t, "HTTPS", time.Minute, func() error { _, err := c.visit(inside, site); return err })
	host.must("test", "-s", "/var/lib/wasmatrix/https/"+site+".pem")
}

// forward passes the connections to an address on loopback on, as if they came from a host. Pebble
// runs in this process, so it can't connect from there by itself.
func forward(t *testing.T, addr string, from *rig.Node, to string) {
	t.Helper()
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() { _ = ln.Close(); all.Wait() })
	all.Go(func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer client.Close()
				if server, err := from.Dial(t.Context(), to); err == nil {
					all.Go(func() { _, _ = io.Copy(server, client); _ = server.Close() })
					_, _ = io.Copy(client, server)
				}
			})
		}
	})
}

// By the node's clock, the certificate has expired when it arrives, and a rate limit is over.
func TestClockThatIsADayAheadCausesNoOrders(t *testing.T) {
	t.Parallel()
	if err := rig.CanStepClocks(t); err != nil {
		t.Skip(err)
	}
	c := formACME(t, product, 1, pebble.Config{Lifetime: 12 * time.Hour})
	n := c.Any()
	if err := n.StepClock(day); err != nil {
		t.Fatal(err)
	}
	c.authority.Name(n.IP, "www.example.test")
	c.serve("www.example.test")
	c.waitServed("www.example.test")
	c.waitListed("www.example.test", "", "valid")
	var refused atomic.Int32
	until := time.Now().Add(3 * time.Hour).UTC()
	c.refuse(pebble.NewOrder, http.StatusTooManyRequests, "rateLimited", until.Format(http.TimeFormat), func() { refused.Add(1) })
	c.serve("late.example.test")
	if listed := c.waitListed("late.example.test", "rate_limit", "failed"); listed.RetryAt.Sub(until).Abs() > time.Minute {
		t.Errorf("the next attempt is at %s, want %s", listed.RetryAt, until)
	}
	rig.Hold(t, "no more orders", 2*time.Second, func() error { return rig.Want("refused orders", refused.Load(), 1) })
	wantWords(t, "the log", n.Log(), "clock differs from that of the ACME authority", "duration=24h")
}

// By the node's clock, the certificate is not valid yet when it expires.
func TestClockThatIsADayBehindDelaysNoRenewal(t *testing.T) {
	t.Parallel()
	if err := rig.CanStepClocks(t); err != nil {
		t.Skip(err)
	}
	c := formACME(t, product.Insecure(), 1, pebble.Config{Lifetime: 9 * time.Second}) // its own certificate wouldn't be valid
	if err := c.Any().StepClock(-day); err != nil {
		t.Fatal(err)
	}
	c.authority.Name(c.Any().IP, "www.example.test")
	c.serve("www.example.test")
	c.waitServed("www.example.test", c.waitServed("www.example.test"))
}
