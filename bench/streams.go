package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const (
	// streamsMemory is the node's --max-memory in MiB.
	streamsMemory = 1600
	// wantedStreams are opened at once, as after a deploy, and are kept for streamsFor.
	wantedStreams = 1000
	streamsFor    = 30 * time.Second
)

// eventStreams opens streams to a Go guest, and asks the same instance for JSON meanwhile. Then it
// opens more streams than the node can hold.
func eventStreams(b *bench) {
	module := b.built(guest.BuildGo(context.Background(), filepath.Join(b.root, "bench", "testdata", "work"), "-buildmode=c-shared"))
	node := b.product.Form(b, 1, "--max-memory", strconv.Itoa(streamsMemory)+"MiB").Any()
	node.Run("--name", "work", "--http", "/", "--memory", "256MiB", "--timeout", "5m", module)
	url := "http://" + node.IP + ":8080"
	rig.Wait(b, "the route", time.Minute, func() error { return getHello(http.DefaultClient, url) })
	alone, before := askFor(b, 2*time.Second, url+"/json", workConns), ownPSS(b, node)

	ctx, cancel := context.WithCancel(context.Background())
	var s streams
	defer s.ended.Wait()
	defer cancel()
	began := time.Now()
	s.add(ctx, url+"/events", wantedStreams)
	b.add(row{what: "1,000 streams opened at once, until each has an event", result: show(time.Since(began), "")})
	beside := askFor(b, streamsFor, url+"/json", workConns)
	open := s.open.Load()
	b.add(row{
		what: "streams that are still open after 30 s, on a node with 1,600 MiB", result: strconv.FormatInt(open, 10),
		target: "≥ 1,000", missed: open < wantedStreams,
	})
	report(b, "memory (PSS) per stream", float64(ownPSS(b, node)-before)/float64(max(open, 1))/(1<<20), 0, "MiB")
	b.add(row{
		what: "requests per second for JSON", result: fmt.Sprintf("beside the streams: %.0f; alone: %.0f", beside.rate, alone.rate),
	})

	most := uint64(0)
	for range 20 {
		s.add(ctx, url+"/events", wantedStreams/10)
		most = max(most, memoryOf(b, node).PSS)
	}
	full := askFor(b, 10*time.Second, url+"/json", workConns)
	b.add(row{
		what:   "after 2,000 more streams",
		result: fmt.Sprintf("%d are open; %.0f requests per second for JSON", s.open.Load(), full.rate),
	})
	report(b, "memory (PSS) of the node meanwhile, at most", float64(max(most, memoryOf(b, node).PSS))/mib, streamsMemory, "MiB")
}

func memoryOf(b *bench, node *rig.Node) rig.Memory {
	m, err := node.Memory()
	if err != nil {
		b.Fatal(err)
	}
	return m
}

// ownPSS leaves out the compilers, like ownRSS.
func ownPSS(b *bench, node *rig.Node) uint64 {
	m := memoryOf(b, node)
	return m.PSS - m.Compilers
}

// streams are responses that a client keeps reading.
type streams struct {
	open  atomic.Int64
	ended sync.WaitGroup
}

// add opens more streams. It returns when each has sent a line or has failed.
func (s *streams) add(ctx context.Context, url string, count int) {
	var begun sync.WaitGroup
	for range count {
		begun.Add(1)
		s.ended.Go(func() { s.read(ctx, url, sync.OnceFunc(begun.Done)) })
	}
	begun.Wait()
}

// read counts a stream while it is open. A stream that fails is just not counted.
func (s *streams) read(ctx context.Context, url string, begun func()) {
	defer begun()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		return
	}
	defer func() { _ = resp.Body.Close() }() // it has ended
	body := bufio.NewReader(resp.Body)
	if _, err := body.ReadString('\n'); err != nil || resp.StatusCode != http.StatusOK {
		return
	}
	s.open.Add(1)
	defer s.open.Add(-1)
	begun()
	_, _ = io.Copy(io.Discard, body) // until either side ends it
}
