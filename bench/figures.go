package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	mib = 1 << 20
	kib = 1 << 10
)

// patience limits how long a request may take. It is much longer than all targets.
const patience = 2 * time.Minute

func binarySize(b *bench) {
	info, err := os.Stat(b.product.Node)
	if err != nil {
		b.Fatal(err)
	}
	report(b, "size of the binary", float64(info.Size())/1e6, 80, "MB")
}

// idleNodes measures the resource usage of idle nodes.
func idleNodes(b *bench) {
	c := b.formed(3)
	leader := c.Leader()
	settle(10 * time.Second) // the cluster is busy at first
	const watched = 20 * time.Second
	before := map[*rig.Node]time.Duration{}
	for _, n := range c.Nodes() {
		before[n] = b.cpuTime(n)
	}
	settle(watched)
	var rss, leads, follows float64
	for _, n := range c.Nodes() {
		rss = max(rss, float64(b.rss(n))/mib)
		share := 100 * float64(b.cpuTime(n)-before[n]) / float64(watched)
		if n == leader {
			leads = share
		} else {
			follows = max(follows, share)
		}
	}
	report(b, "memory (RSS) of an idle node, largest of 3", rss, 60, "MiB")
	report(b, "CPU of an idle follower", follows, 1, "% of a core")
	report(b, "CPU of an idle leader", leads, 1, "% of a core")
}

// startCached measures single starts on an open connection.
func startCached(b *bench) {
	c := b.formed(3)
	wasm := b.small()
	info, err := os.Stat(wasm)
	if err != nil {
		b.Fatal(err)
	}
	hash := b.warm(c, wasm)
	for _, via := range []struct {
		role string
		node *rig.Node
		p50  time.Duration
		p99  time.Duration
	}{
		{"the leader", c.Leader(), 3 * time.Millisecond, 25 * time.Millisecond},
		{"a follower", c.Followers()[0], 3 * time.Millisecond, 25 * time.Millisecond},
	} {
		client := b.dial(via.node)
		var took []time.Duration
		for range 500 {
			began := time.Now()
			b.start(client, hash, 1)
			took = append(took, time.Since(began))
		}
		what := fmt.Sprintf("start a cached %d KB module through %s", info.Size()/1000, via.role)
		report(b, what+", p50", quantile(took, 0.50), via.p50, "")
		report(b, what+", p99", quantile(took, 0.99), via.p99, "")
	}
}

// countThousand measures `run --count 1000`, from the start of the command to its exit.
func countThousand(b *bench) {
	for _, module := range []struct {
		what, path string
		args       []string
		most       time.Duration
	}{
		{"a small C module", b.small(), []string{"forever"}, 3 * time.Second},
		{"a Go module", b.large(), nil, 20 * time.Second},
	} {
		c := b.formed(3)
		b.warm(c, module.path)
		var took, stops []time.Duration
		for i := range 3 {
			name := fmt.Sprintf("batch%d", i)
			began := time.Now()
			args := append([]string{"run", "--count", "1000", "--memory", "8MiB", "--name", name,
				"--timeout", patience.String(), module.path, "--"}, module.args...)
			var started []rig.Instance
			c.Any().JSON(&started, args...)
			took = append(took, time.Since(began))
			if len(started) != 1000 {
				b.Fatalf("%d of 1000 instances started", len(started))
			}
			began = time.Now()
			c.Any().JSON(&started, "stop", "--timeout", patience.String(), name)
			stops = append(stops, time.Since(began))
		}
		info, err := os.Stat(module.path)
		if err != nil {
			b.Fatal(err)
		}
		report(b, fmt.Sprintf("`run --count 1000` of %s (%d KB), median of 3", module.what, info.Size()/1000),
			quantile(took, 0.5), module.most, "")
		report(b, "`stop` of these instances, median of 3", quantile(stops, 0.5), 0, "")
	}
}

// tenThousandIdle measures a node with 10,000 idle instances.
func tenThousandIdle(b *bench) {
	c := b.formed(1)
	n := c.Any()
	hash := b.warm(c, b.small())
	client := b.dial(n)
	settle(2 * time.Second)
	const instances = 9_990 // --max-instances is 10,000, including the instance from warm
	before := b.ownRSS(n)
	for range instances / 999 {
		b.start(client, hash, 999)
	}
	settle(5 * time.Second)
	after := b.ownRSS(n)
	report(b, "memory (RSS) per instance, with 10,000 idle ones", float64(after-before)/instances/kib, 60, "KiB")
	var took []time.Duration
	for range 5 {
		began := time.Now()
		if listed := n.PS(); len(listed) < instances {
			b.Fatalf("ps lists %d of %d instances", len(listed), instances)
		}
		took = append(took, time.Since(began))
	}
	report(b, "`ps` with 10,000 instances", quantile(took, 0.5), time.Second, "")
	took = took[:0]
	for range 50 {
		began := time.Now()
		scrape(b, n)
		took = append(took, time.Since(began))
	}
	report(b, "`GET /metrics` with 10,000 instances, p50", quantile(took, 0.5), 20*time.Millisecond, "")
	report(b, "`GET /metrics` with 10,000 instances, p95", quantile(took, 0.95), 20*time.Millisecond, "")
}

// scrape reads a node's metrics.
func scrape(b *bench, n *rig.Node) {
	resp, err := http.Get(n.PlainHTTP() + "/metrics")
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // nothing was written
	if size, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK || size == 0 {
		b.Fatalf("/metrics: %s, %d bytes, %v", resp.Status, size, err)
	}
}

// leaderKilled measures how long clients that retry have to wait for a start after the leader was
// killed.
func leaderKilled(b *bench) {
	c := b.formed(3)
	hash := b.warm(c, b.small())
	var took []time.Duration
	for range b.rounds {
		leader := c.Leader()
		client := b.dial(c.Followers()[0])
		began := time.Now()
		leader.Kill()
		b.start(client, hash, 1)
		took = append(took, time.Since(began))
		leader.Restart()
		c.WaitFormed(3)
		b.threeVoters(c)
	}
	const what = "leader killed until the next start succeeds"
	report(b, what+", median", quantile(took, 0.5), 1500*time.Millisecond, "")
	report(b, fmt.Sprintf("%s, worst of %d", what, b.rounds), quantile(took, 1), 3*time.Second, "")
}

// rebuildFacts runs the control plane's benchmark of a new leader that loads all instance records.
func rebuildFacts(b *bench) {
	took := b.metric(b.goBench("controlplane", "^BenchmarkRebuild", "5x"), "Rebuild100kFactsFrom10Agents ns/op")
	report(b, "new leader loads 100,000 instance records from 10 agents", time.Duration(took), time.Second, "")
}
