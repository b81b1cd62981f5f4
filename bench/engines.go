package main

import (
	"time"
)

// besideEngines compares providers with their backends, in the same process.
func besideEngines(b *bench) {
	get := b.goBench("runtime", "^BenchmarkGet$", "200000x")
	added := b.metric(get, "Get/guest_in_C ns/op") - b.metric(get, "Get/bare_map ns/op")
	report(b, "`kv get` by a C guest, overhead over a Go map", time.Duration(added), 1500*time.Nanosecond, "")

	put := b.goBench("store/kv/replica", "^Benchmark(Put|BareApply)$", "3000x")
	ours, theirs := b.metric(put, "Put/callers=1 p50-µs"), b.metric(put, "BareApply/callers=1 p50-µs")
	report(b, "`kv set` in `raft:` on 3 nodes, p50", time.Duration(ours*1000), 0, "")
	report(b, "`kv set` in `raft:`, compared to hashicorp/raft alone", ours/theirs, 1.5, "times")
	b.reportLeast("`kv set` in `raft:`, 64 callers, calls per second", b.metric(put, "Put/callers=64 calls/s"), 5000)

	message := b.goBench("store/messaging", "^BenchmarkAcrossNodes$", "20000x")
	ours, theirs = b.metric(message, "AcrossNodes/engine/16 p50-ns"), b.metric(message, "AcrossNodes/bare/16 p50-ns")
	report(b, "message to another node, p50", time.Duration(ours), 0, "")
	report(b, "message to another node, compared to NATS alone", ours/theirs, 2, "times")

	request := b.goBench("provider/http", "^BenchmarkBesideNetHTTP$", "2000x")
	report(b, "HTTP request, compared to net/http alone", b.metric(request, "BesideNetHTTP/get/100 times"), 1.15, "times")
	report(b, "HTTP request with 1 MiB, compared to net/http alone",
		b.metric(request, "BesideNetHTTP/get/1048576 times"), 1.15, "times")
}
