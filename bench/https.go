package main

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// httpsHost is the name of the site in httpsCost.
const httpsHost = "www.example.test"

// httpsCost compares HTTP/2 with a certificate from an ACME authority and with the same one as a
// file. wrk doesn't speak HTTP/2, so the client is in this process.
func httpsCost(b *bench) {
	authority, port := pebble.Start(b, pebble.Config{}), strconv.Itoa(pebble.TLSPort)
	source := filepath.Join(b.root, "bench", "testdata", "hello.c")
	hello := b.built(guest.BuildC(context.Background(), source, "-mexec-model=reactor"))
	client := func(n *rig.Node, reuse bool) *http.Client {
		transport := &http.Transport{
			ForceAttemptHTTP2: true, DisableKeepAlives: !reuse, TLSClientConfig: &tls.Config{RootCAs: authority.Roots},
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return n.Dial(ctx, n.IP+":"+port) },
		}
		b.Cleanup(transport.CloseIdleConnections)
		return &http.Client{Transport: transport}
	}
	start := func(flags ...string) (*rig.Node, time.Duration) {
		c := b.product.New(b, append(flags, "--ingress-port", port)...)
		c.Setenv(authority.Env...)
		n := c.Node("n1")
		n.Start()
		c.WaitFormed(1)
		authority.Name(n.IP, httpsHost)
		n.Run("--name", "site", "--http", httpsHost+"/", hello)
		return n, rig.Wait(b, "HTTPS", time.Minute, func() error { return getHello(client(n, false), "https://"+httpsHost) })
	}
	automatic, took := start(append(authority.Flags(), "--ingress-redirect-port", strconv.Itoa(pebble.HTTPPort))...)
	report(b, "from the first route to the first response, with a local authority", took, time.Minute, "")

	dir := b.TempDir()
	pair, err := os.ReadFile(filepath.Join(automatic.DataDir, "https", httpsHost+".pem"))
	for _, name := range []string{"site.crt", "site.key"} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), pair, 0o600))
	}
	if err != nil {
		b.Fatal(err)
	}
	withFile, _ := start("--ingress-tls", dir)
	for _, reuse := range []bool{true, false} {
		what := "requests per second in HTTP/2"
		if !reuse {
			what = "handshakes per second"
		}
		rates := inTurns(httpRounds, []*http.Client{client(withFile, reuse), client(automatic, reuse)}, func(c *http.Client) float64 {
			return rateOf(b, httpConns, httpTurn, func() error { return getInHTTP2(c) })
		})
		report(b, what+", --ingress-tls", rates[0], 0, "")
		b.reportLeast(what+", --ingress-acme", rates[1], rates[0]*0.9)
	}
}

func getInHTTP2(client *http.Client) error {
	resp, err := client.Get("https://" + httpsHost)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it has been read
	return errors.Join(rig.Want("the protocol", resp.Proto, "HTTP/2.0"), isHello(resp))
}
