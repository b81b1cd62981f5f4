package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/builder/gobuild"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const (
	// Shared machines switch between two speeds, so each server has many short turns, and its best
	// one counts.
	workRounds = 5
	workTurn   = time.Second
	// Requests that are in flight at the end of a turn don't count, so slow apps need longer ones.
	slowTurn  = 3 * time.Second
	workConns = 16

	// workTable creates the rows that testdata/work selects from.
	workTable = `CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, name TEXT, price REAL);
		INSERT OR IGNORE INTO items WITH RECURSIVE ids(id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM ids WHERE id < 9999)
		SELECT id, 'Item <' || id || '>', id / 10.0 FROM ids`
)

// handler is a path of an app that does ordinary work.
type handler struct {
	path, what string
	// random is true if the answer differs between requests.
	random bool
	// untuned is true for work that nobody may profile to improve the compiler.
	untuned bool
}

var (
	computingInGo = []handler{
		{path: "/json", what: "Go: 100 items as JSON"},
		{path: "/page", what: "Go: a page from html/template"},
		{path: "/jpeg", what: "Go: decoding a JPEG of 320 by 240 pixels"},
		{path: "/bcrypt", what: "Go: bcrypt with cost 6"},
	}
	queryingInGo = []handler{
		{path: "/query", what: "Go: one query by key", random: true},
		{path: "/queries", what: "Go: twenty queries by key", random: true},
	}
	handlersInJavaScript = []handler{
		{path: "/", what: "JavaScript: Hono's hello"},
		{path: "/page", what: "JavaScript: a page from Preact"},
		{path: "/validate", what: "JavaScript: 50 items validated by Zod"},
		{path: "/react", what: "JavaScript: a page from React", untuned: true},
		{path: "/json", what: "JavaScript: 200 items as JSON, in and out"},
	}
)

// server is a running program that answers the requests of an app.
type server struct{ name, url string }

// workInGo compares a guest in Go with the same app as a native program.
func workInGo(b *bench) {
	source := filepath.Join(b.root, "bench", "testdata", "work")
	module := b.built(guest.BuildGo(context.Background(), source, "-buildmode=c-shared"))
	handlers := slices.Concat(computingInGo, queryingInGo)
	warm := variant{name: "warm"}
	for _, h := range computingInGo { // a guest that has queried can't be warm
		warm.flags = append(warm.flags, "--warm", h.path)
	}
	servers := inNodes(b, module, []variant{warm, reused}, "--capability", "sql=sql:read")

	dir := b.TempDir()
	native := filepath.Join(dir, "native")
	runIn(b, source, "go", "build", "-o", native, ".")
	servers = append(servers, server{"native", startServer(b, exec.Command(native, filepath.Join(dir, "db"), workTable))})
	compareServers(b, workTurn, handlers, servers)
}

// workInPlainGo compares an ordinary server with the same handlers in reused guests of our SDK.
func workInPlainGo(b *bench) {
	source := filepath.Join(b.root, "bench", "testdata", "work")
	withSDK := b.built(guest.BuildGo(context.Background(), source, "-buildmode=c-shared"))
	plain := filepath.Join(b.TempDir(), "plain.wasm")
	flags := os.Getenv("GOFLAGS")
	err := errors.Join(os.Setenv("GOFLAGS", flags+" -tags=plain"),
		gobuild.Build(context.Background(), source, gobuild.Server, plain, nil), os.Setenv("GOFLAGS", flags))
	if err != nil {
		b.Fatal(err)
	}
	servers := []server{
		inNode(b, "ordinary server", b.product, "--capability", "sql=sql:read", plain),
		inNode(b, "SDK, reused", b.product, "--capability", "sql=sql:read", "--http-reuse", withSDK),
	}
	hello := handler{path: "/", what: "Go: hello"}
	compareServers(b, workTurn, slices.Concat([]handler{hello}, computingInGo[:2], queryingInGo), servers)
}

// workInJavaScript compares a script with the same one in workerd, and as a component in a node and
// in wasmtime.
func workInJavaScript(b *bench) {
	dir := javaScriptDir(b)
	source, listener := filepath.Join(dir, "all.js"), filepath.Join(dir, "work-listener.js")
	warm := variant{name: "warm"}
	for _, h := range handlersInJavaScript {
		warm.flags = append(warm.flags, "--warm", h.path)
	}
	servers := inNodes(b, source, []variant{warm, reused}, "--memory", "128MiB")
	// A guest of componentize-js can answer only one request, so it is neither warmed nor reused.
	component := b.built(guest.BuildJavaScript(context.Background(), listener))
	servers = append(servers, inNode(b, "component", b.product, "--memory", "128MiB", component))
	servers = append(besideWasmtime(b, component, servers), server{"workerd", startWorkerd(b, listener)})
	rates := compareServers(b, slowTurn, handlersInJavaScript, servers)
	b.reportLeast("Hono's hello with --warm, compared to workerd", rates[0]["warm"]/rates[0]["workerd"], 0.4)
	if rates[0]["wasmtime"] > 0 {
		b.reportLeast("the page with --warm, compared to wasmtime", rates[1]["warm"]/rates[1]["wasmtime"], 0.8)
		b.reportLeast("the validation with --warm, compared to wasmtime", rates[2]["warm"]/rates[2]["wasmtime"], 1.2)
	}
}

// variant is a way to run an app.
type variant struct {
	name  string
	flags []string
}

const inOtherVersion = "fresh in the other version"

var reused = variant{"reused", []string{"--http-reuse"}}

// inNodes starts an app with fresh guests, in further variants, and with fresh guests in the
// version that -against names. Each has a node of its own.
func inNodes(b *bench, wasm string, variants []variant, flags ...string) []server {
	start := func(name string, product rig.Product, more ...string) server {
		return inNode(b, name, product, slices.Concat(flags, more, []string{wasm})...)
	}
	servers := []server{start("fresh", b.product)}
	for _, v := range variants {
		servers = append(servers, start(v.name, b.product, v.flags...))
	}
	if b.against != "" {
		servers = append(servers, start(inOtherVersion, rig.NewProduct(b.against)))
	}
	return servers
}

// inNode starts a node, and runs an app with these arguments on it.
func inNode(b *bench, name string, product rig.Product, args ...string) server {
	return server{name, observeInNode(b, product, args...).url}
}

func observeInNode(b *bench, product rig.Product, args ...string) observed {
	node := product.Form(b, 1).Any()
	rig.Wait(b, "the table", time.Minute, func() error { return sql(node, "work", workTable) })
	if why := node.Run(append([]string{"--name", "work", "--http", "/", "--timeout", "5m"}, args...)...)[0].NotWarm; why != "" {
		b.Fatalf("the guests are not warm: %s", why)
	}
	url := "http://" + node.IP + ":8080"
	rig.Wait(b, "the route", time.Minute, func() error { return getHello(http.DefaultClient, url) })
	return observed{url: url, pid: node.PID()}
}

// compareServers reports how many requests per second each server answers. It also returns these
// rates for each handler, by the server's name.
func compareServers(b *bench, turn time.Duration, handlers []handler, servers []server) (rates []map[string]float64) {
	for _, h := range handlers {
		sameAnswers(b, h, servers)
		best := make([]float64, len(servers))
		for range workRounds {
			for n, s := range servers {
				best[n] = max(best[n], askFor(b, turn, s.url+h.path, workConns).rate)
			}
		}
		var results []string
		byName := map[string]float64{}
		for n, s := range servers {
			results = append(results, fmt.Sprintf("%s: %.0f", s.name, best[n]))
			byName[s.name] = best[n]
		}
		b.add(row{what: h.what + ", requests per second", result: strings.Join(results, "; ")})
		rates = append(rates, byName)
	}
	return rates
}

// sameAnswers ends the measurement unless all servers do the same work for a handler.
func sameAnswers(b *bench, h handler, servers []server) {
	var first string
	for n, s := range servers {
		resp, err := http.Get(s.url + h.path)
		if err != nil {
			b.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close() // it has been read
		if n == 0 {
			first = string(body)
		}
		if err != nil || resp.StatusCode != http.StatusOK || !h.random && string(body) != first {
			b.Fatalf("%s, %s: %s, %v: %.200q, but %s answered %.200q", h.what, s.name, resp.Status, err, body, servers[0].name, first)
		}
	}
}
