package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// deployNeighbor deploys the app in testdata/neighbor, and returns its URL.
func deployNeighbor(b *bench, c *rig.Cluster, app string) string {
	n := c.Leader()
	n.JSON(new(any), "deploy", "--timeout", "5m", "--set", "APP="+app,
		filepath.Join(b.built(rig.Root()), "bench/testdata/neighbor"))
	mustSQL(b, n, app, "CREATE TABLE orders(id)")
	url := "http://" + n.IP + ":8080/" + app + "/"
	rig.Wait(b, "the first order", patience, func() error { return visit(context.Background(), url+"order") })
	rig.WaitReady(b, c.Nodes()...)
	return url
}

var visitors = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1000}}

func visit(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return err
	}
	resp, err := visitors.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	said, err := io.ReadAll(resp.Body)
	return cmp.Or(err, rig.Want("the answer", string(said), "ok"))
}

// timesDuring returns how long the requests of a calm client take while a function runs.
func timesDuring(b *bench, url string, do func()) (took []time.Duration) {
	var client sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	client.Go(func() {
		for retry.Pause(ctx, 20*time.Millisecond) {
			began := time.Now()
			if err := visit(context.Background(), url); err != nil {
				b.Errorf("%s: %v", url, err)
			}
			took = append(took, time.Since(began))
		}
	})
	defer client.Wait()
	defer stop()
	do()
	stop()
	client.Wait()
	return took
}

func pausing(d time.Duration) func() { return func() { retry.Pause(context.Background(), d) } }

func reportSlowdown(b *bench, what string, beside, idle time.Duration) {
	report(b, fmt.Sprintf("%s (%s), compared to idle (%s)", what, show(beside, ""), show(idle, "")),
		float64(beside)/float64(idle), 5, "times")
}

// addRows adds so many MB to a database, in one transaction.
func addRows(b *bench, n *rig.Node, database string, mb int, value string) {
	mustSQL(b, n, database, fmt.Sprintf("CREATE TABLE IF NOT EXISTS bulk(v); INSERT INTO bulk SELECT %s FROM generate_series(1, %d)",
		value, mb*1000))
}

const randomText = "hex(randomblob(495))"

func besideLargeTransaction(b *bench) {
	c := b.formed(3)
	url := deployNeighbor(b, c, "calm") + "row"
	idle, began := timesDuring(b, url, pausing(20*time.Second)), time.Now()
	beside := timesDuring(b, url, func() {
		addRows(b, c.Leader(), "large", 300, randomText)
		report(b, "one transaction of 300 MB beside another app", time.Since(began), 0, "")
		pausing(5 * time.Second)() // its blocks are moved afterwards
	})
	reportSlowdown(b, "another app's commit meanwhile, p99", quantile(beside, 0.99), quantile(idle, 0.99))
	report(b, "its slowest commit", slices.Max(beside), 0, "")
}

func besideManyClients(b *bench) {
	c := b.formed(1, "--max-memory", "819MiB")
	busy, calm := deployNeighbor(b, c, "busy"), deployNeighbor(b, c, "calm")
	medianOf := func(kind string) time.Duration {
		return quantile(timesDuring(b, calm+kind, pausing(3*time.Second)), 0.5)
	}
	kinds, idle := []string{"hello", "row", "key", "blob"}, map[string]time.Duration{}
	for _, kind := range kinds {
		idle[kind] = medianOf(kind)
	}
	var clients sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	defer clients.Wait()
	defer stop()
	for range 500 {
		clients.Go(func() {
			for ctx.Err() == nil {
				if visit(ctx, busy+"order") != nil {
					retry.Pause(ctx, time.Second) // as Retry-After says
				}
			}
		})
	}
	pausing(3 * time.Second)()
	for _, kind := range kinds {
		reportSlowdown(b, "a calm app's median for a "+kind+" beside 500 clients of another", medianOf(kind), idle[kind])
	}
}

// catchingUp counts what crosses the loopback device while a voter catches up. The missed rows are
// in the same database as the others.
func catchingUp(b *bench) {
	c, has := b.formed(3), 0
	rig.Wait(b, "the table", time.Minute, func() error { return createItems(c) })
	c.Any().JSON(new(any), "provider", "update", "sql", "--set", "quota=8GiB")
	for _, mb := range []int{300, 3000} {
		for ; has < mb; has += 300 {
			addRows(b, c.Leader(), database, 300, "zeroblob(990)")
		}
		rig.WaitReady(b, c.Nodes()...)
		pausing(15 * time.Second)() // until the log is no longer kept for the last transfer
		away := c.Followers()[0]
		away.Kill()
		for range 10 {
			addRows(b, c.Leader(), database, 4, "randomblob(990)")
		}
		before, began := loopbackBytes(b), time.Now()
		away.Restart()
		rig.Wait(b, "the voter", 10*patience, away.Ready)
		what := fmt.Sprintf("a voter that missed 40 MB, beside %d MB", mb)
		report(b, what+": until it is ready", time.Since(began), 0, "")
		pausing(5 * time.Second)() // it fetches the history meanwhile
		report(b, what+": bytes, with the history", (loopbackBytes(b)-before)/1e6, 100, "MB")
	}
}

func loopbackBytes(b *bench) (bytes float64) {
	text, err := os.ReadFile("/sys/class/net/lo/statistics/rx_bytes")
	if err == nil {
		_, err = fmt.Sscan(string(text), &bytes)
	}
	if err != nil {
		b.Fatal(err)
	}
	return bytes
}
