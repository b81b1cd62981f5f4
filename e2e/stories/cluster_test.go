package stories

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func TestAppSurvivesItsLeaderAndThenAPowerFailure(t *testing.T) {
	t.Parallel()
	c := deployBoard(t, 3)
	serves(t, c.Any(), "/api/store/cat", "200 stored")
	rig.WaitReady(t, c.Nodes()...)
	leader := c.Leader()
	hostOf := func(n *rig.Node) string { host, _, _ := net.SplitHostPort(n.Ingress()); return host }
	if hostOf(c.Nodes()[0]) != hostOf(c.Nodes()[1]) { // some systems have only one loopback address
		awaitSafety(t, c.Any(), "yes ok none")
	}
	leader.Kill()
	rig.Wait(t, "all instances to run elsewhere", patience, func() error {
		all, err := c.Any().TryPS("--status", "running")
		all = slices.DeleteFunc(all, func(i rig.Instance) bool { return i.NodeName == leader.Name })
		return errors.Join(err, rig.Want("their number", len(all), 7))
	})
	hasCat(t, c.Any())
	serves(t, c.Any(), "/api/store/dog", "200 stored")
	awaitSafety(t, c.Any(), "no ok none")
	rig.Wait(t, "the app's page to say why", patience, func() error {
		_, body, err := c.Any().Get("/apps/board")
		return errors.Join(err, contains(body, "only 2 of 3 voters have a current copy"))
	})

	for _, n := range c.Nodes() {
		n.Kill()
	}
	for _, n := range c.Nodes() {
		n.Restart()
	}
	hasCat(t, leader)
	serves(t, leader, "/api/posts", `["cat","dog"]`)
}

func TestHostsAndUsersNeedTheirTokens(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	first, second := c.Any(), c.Node("second")
	second.Start("--join", first.Gossip(), "--join-token", identity.NewJoinToken(identity.Voter).Reveal())
	if code := second.WaitExit(patience); code == 0 || !strings.Contains(second.Log(), "join token") {
		t.Errorf("with another cluster's token, the exit code is %d", code)
	}
	var join, viewer struct{ Token string }
	first.JSON(&join, "join-token")
	second.Start("--join", first.Gossip(), "--join-token", join.Token)
	c.WaitFormed(2)

	first.JSON(&viewer, "token", "create", "--name", "me", "--role", "viewer")
	rig.Wait(t, "the token to work", patience, func() error { return second.CLIAs(viewer.Token, "ps").Err() })
	must(t, contains(second.CLIAs(viewer.Token, "secret", "set", "a", "b").Stderr, "PERMISSION_DENIED"))
	run(t, first, "token", "revoke", "me")
	rig.Wait(t, "the token to be refused", patience, func() error {
		return contains(second.CLIAs(viewer.Token, "ps").Stderr, "UNAUTHENTICATED")
	})
}

func TestClusterObtainsACertificateForARoute(t *testing.T) {
	t.Parallel()
	authority, port := pebble.Start(t, pebble.Config{}), strconv.Itoa(pebble.TLSPort)
	c := product.New(t, authority.Flags()...)
	c.Setenv(authority.Env...)
	n := c.Node("n1")
	authority.Name(n.IP, "board.example.test")
	n.Start("--ingress-port", port, "--ingress-redirect-port", strconv.Itoa(pebble.HTTPPort))
	c.WaitFormed(1)
	run(t, n, "run", "--http", "board.example.test/", "--static", board+"/public")
	browser := &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: authority.Roots},
		DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return n.Dial(ctx, n.IP+":"+port) },
	}}
	rig.Wait(t, "HTTPS", patience, func() error {
		return contains(answer(browser.Get("https://board.example.test/")), "200 <h1>The board")
	})
	run(t, n, "secret", "set", "logins", "kim:hunter2")
	run(t, n, "run", "--name", "staff", "--http", "/", "--basic-auth", "logins", "--static", board+"/public")
	plain := "http://" + net.JoinHostPort(n.IP, strconv.Itoa(pebble.HTTPPort))
	must(t, contains(answer(http.Get(plain)), "403 this site needs a password, which plain HTTP would expose"))
}

func TestGuestHasOnlyItsMemoryAndItsGrants(t *testing.T) {
	t.Parallel()
	outside := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "outside") }))
	defer outside.Close()
	n, host := product.Form(t, 1).Any(), outside.Listener.Addr().String()
	run(t, n, "run", "--name", "api", "--http", "/api", "--memory", "32MiB", board+"/index.js")
	serves(t, n, "/api/hoard", "out of memory")
	serves(t, n, "/api/fetch/"+host, "500 TypeError")
	run(t, n, "capability", "grant", "api", "http=http:request,http:domain:"+host)
	serves(t, n, "/api/fetch/"+host, "200 outside")
	run(t, n, "capability", "revoke", "api", "http")
	serves(t, n, "/api/fetch/"+host, "500 TypeError")
}

func TestPageMetricsTracesAndEventsShowAnInstance(t *testing.T) {
	t.Parallel()
	var traced, notified atomic.Bool
	monitor := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil && strings.Contains(string(body), "watched") {
			traced.CompareAndSwap(false, r.URL.Path == "/v1/traces")
			notified.CompareAndSwap(false, r.URL.Path == "/events")
		}
	}))
	defer monitor.Close()
	c := product.New(t, "--event-webhook", monitor.URL+"/events")
	c.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT="+monitor.URL, "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf", "OTEL_BSP_SCHEDULE_DELAY=100")
	n := c.Node("n1")
	n.Start()
	c.WaitFormed(1)
	run(t, n, "run", "--name", "watched", "--http", "/", greeter)
	rig.Wait(t, "the files of other programs not to count as data", patience, func() error {
		var status api.Status
		err := n.TryJSON(&status, "status")
		if text := status.DiskText(); !regexp.MustCompile(` [KM]?i?B data, .* other files$`).MatchString(text) {
			return errors.Join(err, fmt.Errorf("the disk has %q", text))
		}
		return err
	})
	for path, want := range map[string]string{
		"/instances": "watched", "/metrics": `wasmatrix_instances{status="running"} 1`, "/": "memory used", "/nodes/n1": "other files",
	} {
		rig.Wait(t, path, patience, func() error {
			_, body, err := n.Get(path)
			return errors.Join(err, contains(body, want))
		})
	}
	rig.Wait(t, "the monitor", patience, func() error {
		return errors.Join(rig.Want("that it has a span", traced.Load(), true), rig.Want("that it has an event", notified.Load(), true))
	})
}
