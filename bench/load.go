package main

import (
	"bytes"
	"cmp"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"time"
)

const (
	// httpRounds is how often each server has its turn, and httpTurn how long.
	httpRounds = 5
	httpTurn   = 2 * time.Second
	// At a constant rate, turns are shorter and there are more of them. Virtual machines pause for
	// 0.1 s now and then, which must not affect most turns.
	rateRounds = 11
	rateTurn   = time.Second
	// httpConns is how many connections send requests.
	httpConns = 32
)

var (
	requestRate    = regexp.MustCompile(`(?m)^Requests/sec: +([0-9.]+)$`)
	requestHalf    = regexp.MustCompile(`(?m)^ +50% +([0-9.]+[mu]?s) *$`)
	requestTail    = regexp.MustCompile(`(?m)^ +99% +([0-9.]+[mu]?s) *$`)
	failedRequests = regexp.MustCompile(`(?m)^ +(Non-2xx|Socket errors).*$`)
)

// latency is what a load generator measured with a number of connections.
type latency struct {
	rate     float64 // requests per second
	p50, p99 time.Duration
}

// ask sends requests to a server for one turn, each connection one after another.
func ask(b *bench, url string, conns int) latency { return askFor(b, httpTurn, url, conns) }

// askFor is like ask, with a turn of whole seconds.
func askFor(b *bench, turn time.Duration, url string, conns int) (l latency) {
	out, err := exec.Command("wrk", "-t1", "-c"+strconv.Itoa(conns), "-d"+turn.String(), "--latency", url).CombinedOutput()
	if err != nil || failedRequests.Match(out) {
		b.Fatalf("wrk %s: %v\n%s", url, err, bytes.TrimSpace(out))
	}
	read := func(pattern *regexp.Regexp) string {
		found := pattern.FindSubmatch(out)
		if found == nil {
			b.Fatalf("wrk %s: no %s in\n%s", url, pattern, out)
		}
		return string(found[1])
	}
	if l.rate, err = strconv.ParseFloat(read(requestRate), 64); err == nil {
		l.p50, err = time.ParseDuration(read(requestHalf))
	}
	if err == nil {
		l.p99, err = time.ParseDuration(read(requestTail))
	}
	if err != nil {
		b.Fatal(err)
	}
	return l
}

// median returns the medians of several turns.
func median(turns []latency) latency {
	slices.SortFunc(turns, func(a, b latency) int { return cmp.Compare(a.rate, b.rate) })
	half := turns[len(turns)/2]
	slices.SortFunc(turns, func(a, b latency) int { return cmp.Compare(a.p50, b.p50) })
	half.p50 = turns[len(turns)/2].p50
	slices.SortFunc(turns, func(a, b latency) int { return cmp.Compare(a.p99, b.p99) })
	half.p99 = turns[len(turns)/2].p99
	return half
}

// rates returns how many requests per second each server answers. They take turns, so that other
// work of the machine affects all of them.
func rates(b *bench, urls ...string) []float64 {
	measured := make([][]float64, len(urls))
	for range httpRounds {
		for n, url := range urls {
			measured[n] = append(measured[n], ask(b, url, httpConns).rate)
		}
	}
	var medians []float64
	for _, all := range measured {
		medians = append(medians, slices.Sorted(slices.Values(all))[len(all)/2])
	}
	return medians
}

// latencies returns the median times of requests to two servers, with one connection each.
func latencies(b *bench, one, other string) (time.Duration, time.Duration) {
	took := map[string][]time.Duration{}
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	for range httpRounds {
		for _, url := range []string{one, other} {
			for range 1000 {
				began := time.Now()
				if err := getHello(client, url); err != nil {
					b.Fatal(err)
				}
				took[url] = append(took[url], time.Since(began))
			}
		}
	}
	return quantile(took[one], 0.5), quantile(took[other], 0.5)
}

// load is a constant rate of requests to a server.
type load struct {
	url  string
	rate float64 // per second
}

// tails returns the 99th percentile of the time that requests take. It is the median of several
// turns of each load.
func tails(b *bench, loads ...load) []time.Duration {
	measured := make([][]time.Duration, len(loads))
	for range rateRounds {
		for n, l := range loads {
			took, err := sendAt(l.rate, l.url)
			if err != nil {
				b.Fatalf("%s: %v", l.url, err)
			}
			measured[n] = append(measured[n], quantile(took, 0.99))
		}
	}
	var medians []time.Duration
	for _, all := range measured {
		medians = append(medians, quantile(all, 0.5))
	}
	return medians
}
