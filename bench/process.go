package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// processes compares an ordinary Go server as a process, as a pool and as a native program. Then it
// replaces the process on three nodes, and kills its host.
func processes(b *bench) {
	source := filepath.Join(b.root, "e2e", "testdata", "process")
	run := func(n *rig.Node, flags ...string) string {
		n.Run(slices.Concat([]string{"--name", "web", "--http", "/", "--capability", "sql=sql:read,sql:write", "--timeout", "5m"},
			flags, []string{source})...)
		return "http://" + n.IP + ":8080"
	}
	ready := b.product.Precompiled(b, "run", "--process", source) // as nodes do in the background
	node, other := ready.Form(b, 1).Any(), b.formed(1).Any()
	process, pool := run(node, "--process", "--volume", "/"), run(other, "--process=false")
	native := startNative(b, source, node.IP+":3000")
	for _, path := range []string{"/json", "/query", "/insert"} {
		var own, pooled []time.Duration
		for range 3 {
			own, pooled = append(own, cpuPerRequest(b, node, process+path)), append(pooled, cpuPerRequest(b, other, pool+path))
		}
		a, c := quantile(own, 0.5), quantile(pooled, 0.5)
		report(b, fmt.Sprintf("CPU for %s: %s, compared to the pool's %s", path, show(a, ""), show(c, "")),
			a.Seconds()/c.Seconds(), 1.2, "times")
		b.add(row{what: "requests per second for " + path, result: fmt.Sprintf("%.0f; native: %.0f",
			askFor(b, time.Second, process+path, workConns).rate, askFor(b, time.Second, native+path, workConns).rate)})
	}
	report(b, "a query beside a long statement, compared to alone", besideStatement(b, process), 2, "times")
	report(b, "the same, native", besideStatement(b, native), 0, "times")
	idleSockets(b, node, process)
	node.Kill()
	other.Kill()

	c := ready.Form(b, 3)
	b.threeVoters(c)
	process = run(c.Any(), "--process", "--volume", "/")
	file, insert := askFor(b, 2*time.Second, process+"/sync?v=text", 1).p50,
		askFor(b, 2*time.Second, process+"/insert?v=text", 1).p50
	report(b, fmt.Sprintf("a synced small file: %s, compared to an insert's %s", show(file, ""), show(insert, "")),
		file.Seconds()/insert.Seconds(), 2, "times")
	replaceUnderLoad(b, c.Any(), process)
	c.Get(c.Any().PS("--status", "running")[0].NodeName).Kill()
	killed := time.Now()
	rig.Wait(b, "the process", time.Minute, func() error { return getOK("http://" + c.Any().IP + ":8080/files/synced") })
	report(b, "its host is killed, until another one serves its file", time.Since(killed), 10*time.Second, "")
}

func startNative(b *bench, source, address string) string {
	dir := b.TempDir()
	runIn(b, source, "env", "CGO_ENABLED=1", "go", "build", "-o", filepath.Join(dir, "native"), ".")
	cmd := exec.Command(filepath.Join(dir, "native"))
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "ADDR="+address)
	runNative(b, cmd, (*exec.Cmd).Start)
	rig.Wait(b, "the native program", time.Minute, func() error { return getOK("http://" + address) })
	return "http://" + address
}

// runNative starts a server, which ends with the figure.
func runNative(b *bench, cmd *exec.Cmd, start func(*exec.Cmd) error) {
	if err := start(cmd); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have failed already
		_ = cmd.Wait()
	})
}

func cpuPerRequest(b *bench, n *rig.Node, url string) time.Duration {
	before := b.cpuTime(n)
	rate := askFor(b, time.Second, url, workConns).rate
	return time.Duration(float64(b.cpuTime(n)-before) / rate)
}

// besideStatement returns how much longer a query takes while another one computes.
func besideStatement(b *bench, server string) float64 {
	const endless = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT count(*) FROM c"
	alone := askFor(b, 2*time.Second, server+"/query", 1).p50
	var slow sync.WaitGroup
	defer slow.Wait()
	slow.Go(func() {
		client := http.Client{Timeout: 10 * time.Second}
		if resp, err := client.Get(server + "/sql?v=" + url.QueryEscape(endless)); err == nil {
			b.Errorf("the statement has ended early: %v", resp.Body.Close())
		}
	})
	return askFor(b, 9*time.Second, server+"/query", 1).p50.Seconds() / alone.Seconds()
}

func idleSockets(b *bench, n *rig.Node, server string) {
	const sockets = 10_000
	before := ownPSS(b, n)
	defer openSockets(b, server, sockets).close()
	report(b, "memory (PSS) of the node per idle WebSocket, with 10,000", float64(ownPSS(b, n)-before)/sockets/1024, 100, "KiB")
}

// openSockets opens some thousand WebSockets to a server.
func openSockets(b *bench, server string, count int) *chatRoom {
	const each = 1000 // a node limits the WebSockets of one address
	room := &chatRoom{}
	for client := range byte(count / each) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2+client)}}
		options := &websocket.DialOptions{HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext}}}
		for range each {
			c, _, err := websocket.Dial(context.Background(), server+"/socket", options) //nolint:bodyclose // Dial does that
			if err != nil {
				b.Fatal(err)
			}
			room.conns = append(room.conns, c)
		}
	}
	return room
}

func replaceUnderLoad(b *bench, n *rig.Node, server string) {
	var clients sync.WaitGroup
	var done atomic.Bool
	var failed atomic.Int64
	longest := make([]time.Duration, workConns)
	for client := range longest {
		clients.Go(func() {
			for !done.Load() {
				began := time.Now()
				if getOK(server+"/insert") != nil {
					failed.Add(1)
				}
				longest[client] = max(longest[client], time.Since(began))
			}
		})
	}
	for version := range 3 {
		if r := n.CLI("update", "--env", fmt.Sprint("VERSION=", version), "web"); r.Code != 0 {
			b.Errorf("update: %v", r.Err())
		}
	}
	done.Store(true)
	clients.Wait()
	b.reportNone("three updates under load: failed requests", float64(failed.Load()))
	report(b, "the longest wait of a request then", slices.Max(longest), 0, "")
}
