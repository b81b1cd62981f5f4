package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const (
	// wantedWebSockets are opened at once, and get broadcasts messages, one at a time.
	wantedWebSockets = 1000
	broadcasts       = 20
)

// webSockets opens WebSockets to a Go guest on one of three nodes with TLS, and sends messages to
// all of them. Then it opens more than the node can hold.
func webSockets(b *bench) {
	dir := filepath.Join(b.root, "e2e", "testdata", "websockets", "sdk")
	module := b.built(guest.BuildGo(context.Background(), dir, "-buildmode=c-shared"))
	c := b.product.Form(b, 3, "--max-memory", strconv.Itoa(streamsMemory)+"MiB")
	node := c.Get(c.Any().Run("--name", "chat", "--http", "/", "--capability", "messaging=msg:publish,msg:subscribe",
		"--timeout", "5m", module)[0].NodeName)
	url := "http://" + node.IP + ":8080"
	rig.Wait(b, "the route", time.Minute, func() error { return getOK(url) })
	alone, before := askFor(b, 2*time.Second, url, workConns), ownPSS(b, node)

	var room chatRoom
	defer room.close()
	began := time.Now()
	for range 3 { // like browsers, clients return if they have waited too long for a guest
		room.join(url+"/chat", wantedWebSockets-len(room.conns))
	}
	b.add(row{what: "1,000 WebSockets opened at once", result: show(time.Since(began), "")})
	b.add(row{
		what: "idle WebSockets on a node with 1,600 MiB", result: strconv.Itoa(len(room.conns)),
		target: "≥ 1,000", missed: len(room.conns) < wantedWebSockets,
	})
	perConn := func() float64 {
		return float64(ownPSS(b, node)-before) / float64(max(len(room.conns), 1)) / (1 << 20)
	}
	report(b, "memory (PSS) per WebSocket", perConn(), 0, "MiB")
	took := make([]time.Duration, broadcasts)
	computed := b.cpuTime(node)
	for n := range took {
		took[n] = room.broadcast(b)
	}
	computed = b.cpuTime(node) - computed
	slices.Sort(took)
	report(b, "one message to all of them, until the last has it, p50", took[broadcasts/2].Seconds()*1000, 200, "ms")
	report(b, "the same, slowest of 20", took[broadcasts-1].Seconds()*1000, 0, "ms")
	report(b, "the node's CPU time for each", computed.Seconds()*1000/broadcasts, 0, "ms")
	report(b, "memory (PSS) per WebSocket after 20 messages", perConn(), 0, "MiB")

	room.join(url+"/chat", wantedWebSockets)
	beside := askFor(b, 2*time.Second, url, workConns)
	room.full = true
	room.broadcast(b)
	b.reportNone("WebSockets that the full node has closed", float64(room.closed))
	b.add(row{what: "open WebSockets after 1,000 more were tried", result: strconv.Itoa(len(room.conns) - room.closed)})
	b.add(row{what: "requests per second", result: fmt.Sprintf("beside those: %.0f; alone: %.0f", beside.rate, alone.rate)})
	report(b, "memory (PSS) of the node then", float64(memoryOf(b, node).PSS)/(1<<20), streamsMemory, "MiB")
}

func getOK(url string) error {
	resp, err := http.Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return rig.Want("status", resp.StatusCode, http.StatusOK)
}

// chatRoom holds the clients of a chat.
type chatRoom struct {
	conns  []*websocket.Conn
	full   bool // the node may close connections because it is short of memory
	closed int  // how many it has closed
}

// join adds clients. Those that are refused are just not counted.
func (r *chatRoom) join(url string, count int) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	conns := make([]*websocket.Conn, count)
	var dialing sync.WaitGroup
	for n := range conns {
		dialing.Go(func() { conns[n], _, _ = websocket.Dial(ctx, url, nil) }) //nolint:bodyclose // Dial does that
	}
	dialing.Wait()
	r.conns = append(r.conns, slices.DeleteFunc(conns, func(c *websocket.Conn) bool { return c == nil })...)
}

// broadcast lets the first client send a message, and returns how long it takes to reach all.
func (r *chatRoom) broadcast(b *bench) time.Duration {
	if len(r.conns) == 0 {
		b.Fatal("no WebSocket is open")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	began := time.Now()
	if err := r.conns[0].Write(ctx, websocket.MessageText, []byte(`{"from":"ada","text":"Hello, everybody!"}`)); err != nil {
		b.Fatal(err)
	}
	for _, c := range r.conns {
		if _, _, err := c.Read(ctx); r.full && websocket.CloseStatus(err) == websocket.StatusTryAgainLater {
			r.closed++
		} else if err != nil {
			b.Fatal(err)
		}
	}
	return time.Since(began)
}

func (r *chatRoom) close() {
	for _, c := range r.conns {
		_ = c.CloseNow() // the node may have closed it
	}
}
