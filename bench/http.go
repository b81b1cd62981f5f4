package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// httpRequests compares guests that answer HTTP requests with Go's net/http and with workerd.
func httpRequests(b *bench) {
	ctx := context.Background()
	c := b.formed(2)
	path := filepath.Join(b.root, "bench", "testdata", "hello")
	inC, other := startHandler(b, c, "c", b.built(guest.BuildC(ctx, path+".c", "-mexec-model=reactor")))
	inGo, _ := startHandler(b, c, "go", b.built(guest.BuildGo(ctx, path, "-buildmode=c-shared")))
	inQuickJS, _ := startHandler(b, c, "js", inQuickJS(b))
	native := netHTTP(b)
	workerd := startWorkerd(b, filepath.Join(javaScriptDir(b), "handler.js"))

	rates := rates(b, native, inC, inGo, inQuickJS, workerd)
	report(b, "requests per second to Go's net/http", rates[0], 0, "")
	report(b, "requests per second to a guest in C", rates[1], 0, "")
	report(b, "net/http, compared to a guest in C", rates[0]/rates[1], 2, "times")
	b.reportLeast("requests per second to a guest in Go", rates[2], 5000)
	report(b, "requests per second to workerd", rates[4], 0, "")
	b.reportLeast("requests per second to a guest in JavaScript on QuickJS", rates[3], rates[4]/2)

	tails := tails(b, load{native, rates[0] / 2}, load{inC, rates[1] / 2}, load{native, rates[1] / 2})
	report(b, fmt.Sprintf("Go's net/http at half of its rate, %.0f requests per second, p99", rates[0]/2), tails[0], 0, "")
	report(b, fmt.Sprintf("guest in C at half of its rate, %.0f requests per second, p99", rates[1]/2), tails[1], tails[0]*3/2, "")
	report(b, "Go's net/http at the same rate as that guest, p99", tails[2], 0, "")

	direct, forwarded := latencies(b, inC, other)
	report(b, "request to a guest in C, one connection, p50", direct, 0, "")
	report(b, "additional time through another node, p50", forwarded-direct, 300*time.Microsecond, "")
}

// httpUpdate replaces ten instances while they answer requests.
func httpUpdate(b *bench) {
	const rate = 2000
	c := b.formed(3)
	build := func(flag string) string {
		source := filepath.Join(b.root, "bench", "testdata", "hello.c")
		return b.built(guest.BuildC(context.Background(), source, "-mexec-model=reactor", flag))
	}
	old, next := build("-g0"), build("-g")
	c.Any().Run("--name", "ten", "--count", "10", "--http", "/ten", old)
	url := "http://" + c.Any().IP + ":8080/ten"
	rig.Wait(b, "the route of ten", time.Minute, func() error { return getHello(http.DefaultClient, url) })
	done := make(chan rig.Result, 1)
	go func() { done <- c.Any().CLI("update", "ten", next) }()
	r := row{what: fmt.Sprintf("update of 10 instances at %d requests per second, failed requests", rate), target: "0"}
	for sent, last := 0, false; !last; {
		select {
		case result := <-done:
			if last = true; result.Code != 0 {
				b.Fatalf("%+v", result)
			}
		default:
		}
		took, err := sendAt(rate, url) // the last turn begins after the update
		if err != nil {
			r.missed, r.result = true, err.Error()
			break
		}
		sent += len(took)
		r.result = fmt.Sprintf("0 of %d", sent)
	}
	b.add(r)
}

// idleRoutes measures routes that have had no request for some time, so that all guests are closed.
func idleRoutes(b *bench) {
	const routes = 100
	ctx := context.Background()
	c := b.formed(1)
	path := filepath.Join(b.root, "bench", "testdata", "hello")
	wasm, err := os.ReadFile(b.built(guest.BuildC(ctx, path+".c", "-mexec-model=reactor")))
	if err != nil {
		b.Fatal(err)
	}
	others := []struct {
		language, module string
		most             time.Duration // for the first request
		urls             []string
	}{
		{"Go", b.built(guest.BuildGo(ctx, path, "-buildmode=c-shared")), 100 * time.Millisecond, nil},
		{"Rust", b.built(guest.BuildRust(ctx, path+".rs", "--crate-type=cdylib")), 5 * time.Millisecond, nil},
	}
	dir := b.TempDir()
	var urlsC []string
	start := func(n int) {
		module := filepath.Join(dir, strconv.Itoa(n)+".wasm")
		section := []byte{0, 3, 1, 'n', byte(n)} // makes it another module
		if err := os.WriteFile(module, append(bytes.Clone(wasm), section...), 0o600); err != nil {
			b.Fatal(err)
		}
		url, _ := startHandler(b, c, "c"+strconv.Itoa(n), module)
		urlsC = append(urlsC, url)
	}
	start(routes)
	settle(idleGuests)
	before := b.ownRSS(c.Any())
	for n := range routes {
		start(n)
	}
	settle(idleGuests)
	report(b, "memory (RSS) per idle route, with 100 modules in C", float64(b.ownRSS(c.Any())-before)/routes/mib, 1, "MiB")
	for i := range others {
		o := &others[i]
		for n := range 5 {
			url, _ := startHandler(b, c, strings.ToLower(o.language)+strconv.Itoa(n), o.module)
			o.urls = append(o.urls, url)
		}
	}
	settle(idleGuests)
	report(b, "first request to an idle route in C, worst of 101", slowest(b, urlsC), 5*time.Millisecond, "")
	for _, o := range others {
		report(b, "first request to an idle route in "+o.language+", worst of 5", slowest(b, o.urls), o.most, "")
	}
}

// idleGuests is longer than guests wait for another request.
const idleGuests = 22 * time.Second

// slowest sends a request to each server, and returns the longest time.
func slowest(b *bench, urls []string) (most time.Duration) {
	for _, url := range urls {
		began := time.Now()
		if err := getHello(http.DefaultClient, url); err != nil {
			b.Fatal(err)
		}
		most = max(most, time.Since(began))
	}
	return most
}

// startHandler starts a guest that answers requests. It returns its URL on the guest's node and on
// another one.
func startHandler(b *bench, c *rig.Cluster, name, wasm string) (here, there string) {
	started := c.Any().Run("--name", name, "--http", "/"+name, wasm)[0]
	for _, n := range c.Nodes() {
		url := "http://" + n.IP + ":8080/" + name
		rig.Wait(b, "the route of "+name, time.Minute, func() error { return getHello(http.DefaultClient, url) })
		if n.Name == started.NodeName {
			here = url
		} else {
			there = url
		}
	}
	return here, there
}

// getHello sends a request to a server that must answer with "hello".
func getHello(client *http.Client, url string) error {
	resp, err := client.Get(url)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // it has been read
	return isHello(resp)
}

func isHello(resp *http.Response) error {
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	return rig.Want("the answer", resp.Status+" "+string(body), "200 OK hello\n")
}
