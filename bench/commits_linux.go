package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/internal/wake"
)

const (
	// The versions take commitTurns turns of commitTurn each, and the median counts. The speed of a
	// shared machine changes every few seconds.
	commitTurns, commitTurn = 15, time.Second
	manyClients             = 32
	downloadMB              = 8 << 20 / 1e6
	elections               = 20
)

// writerApps are the servers of the figure rented/commits, on a follower of one cluster.
type writerApps struct {
	cluster      *rig.Cluster
	home         *rig.Node
	inGo, inNode pinned
}

// oneConnection measures servers that write through one connection, with early-commits, and
// compares them with the version of -against. It needs the right to create network namespaces.
func oneConnection(b *bench) {
	versions := []writerApps{startWriters(b, b.product)}
	if b.against != "" {
		versions = append(versions, startWriters(b, rig.NewProduct(b.against)))
	}
	inserts := func(p pinned, clients int) float64 {
		return rateOf(b, clients, commitTurn, func() error { return p.call("insert") })
	}
	for _, load := range []struct {
		what    string
		turns   int
		measure func(writerApps) float64
	}{
		{"commits per second, one client", commitTurns, func(w writerApps) float64 { return inserts(w.inGo, 1) }},
		{"the same, 4 clients", commitTurns, func(w writerApps) float64 { return inserts(w.inGo, 4) }},
		{"the same, 32 clients", commitTurns, func(w writerApps) float64 { return inserts(w.inGo, manyClients) }},
		{"the same in Node.js", commitTurns, func(w writerApps) float64 { return inserts(w.inNode, manyClients) }},
		{"inserts per second in a request with 1,000", 1, func(w writerApps) float64 { return w.importRate(b) }},
		{"a download beside four writers, in MB/s", commitTurns, func(w writerApps) float64 { return w.downloadRate(b) }},
		{"reads per second at p50, beside ten writes", commitTurns, func(w writerApps) float64 { return w.readRate(b) }},
	} {
		reportBeside(b, load.what, inTurns(load.turns, versions, load.measure))
	}
	b.reportNone(fmt.Sprintf("restarts of a healthy process with a queue, in %d elections", elections), versions[0].electAgain(b))
}

func startWriters(b *bench, p rig.Product) (w writerApps) {
	network, err := rig.NewNetwork(b, 3)
	if err == nil {
		err = network.Rent()
	}
	if err != nil {
		b.Fatalf("simulate rented hosts: %v", err)
	}
	c, hosts := p.New(b), network.Hosts()
	w.cluster = startLabeled(b, c, c.NodeOn("n1", hosts[0]), c.NodeOn("n2", hosts[1]), c.NodeOn("n3", hosts[2]))
	rig.WaitReady(b, c.Nodes()...)
	w.home = c.Get("n2")
	flags := []string{"--process", "--early-commits", "--volume", "/data", "--timeout", "10m"}
	w.inGo = pin(b, w.home, "go", "insert", slices.Concat(flags, writesSQL, []string{commitsInGo(b)})...)
	script := filepath.Join(b.root, "bench", "testdata", "javascript", "commits.mjs")
	w.inNode = pin(b, w.home, "node", "insert", slices.Concat(flags, writesSQL, []string{script})...)
	w.leaderElsewhere(b)
	return w
}

// leaderElsewhere returns the leader of the databases, after it has made sure that the servers run
// on a follower.
func (w writerApps) leaderElsewhere(b *bench) *rig.Node {
	leader, other := databaseLeader(b, w.cluster)
	if leader != w.home {
		return leader
	}
	w.home.JSON(new(any), "operator", "raft", "transfer", "--to", other.Name)
	return other
}

var writesSQL = []string{"--capability", "sql=sql:read,sql:write"}

func commitsInGo(b *bench) string { return filepath.Join(b.root, "bench", "testdata", "commits") }

// reportBeside adds our rate, and compares it with the second one if there is one.
func reportBeside(b *bench, what string, rates []float64) {
	r := row{what: what, result: fmt.Sprintf("%.0f", rates[0])}
	if len(rates) > 1 {
		ratio := rates[0] / rates[1]
		r.result += fmt.Sprintf("; the other version: %.0f; %.2f times", rates[1], ratio)
		r.target, r.missed = fmt.Sprintf("≥ %.2f times", notSlower), ratio < notSlower
	}
	b.add(r)
}

// keepCalling has clients call an operation after each pause. stop returns the number of failures.
func (p pinned) keepCalling(clients int, pause time.Duration, operation string) (stop func() int64) {
	ctx, cancel := context.WithCancel(context.Background())
	var failed atomic.Int64
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			for range wake.Every(ctx, max(pause, time.Microsecond)) {
				if p.call(operation) != nil {
					failed.Add(1)
				}
			}
		})
	}
	return func() int64 {
		cancel()
		all.Wait()
		return failed.Load()
	}
}

// besideWrites runs a measurement while clients insert.
func (w writerApps) besideWrites(b *bench, clients int, pause time.Duration, measure func() float64) float64 {
	stop := w.inGo.keepCalling(clients, pause, "insert")
	defer func() {
		if failed := stop(); failed > 0 {
			b.Errorf("%d inserts have failed", failed)
		}
	}()
	return measure()
}

func (w writerApps) importRate(b *bench) float64 {
	began := time.Now()
	if err := w.inGo.call("import"); err != nil {
		b.Fatal(err)
	}
	return 1000 / time.Since(began).Seconds()
}

func (w writerApps) downloadRate(b *bench) float64 {
	return w.besideWrites(b, 4, 0, func() float64 {
		return downloadMB * rateOf(b, 1, commitTurn, func() error { return w.inGo.call("download") })
	})
}

func (w writerApps) readRate(b *bench) float64 {
	return w.besideWrites(b, 1, 100*time.Millisecond, func() float64 {
		var took []time.Duration
		rateOf(b, 1, commitTurn, func() error {
			began := time.Now()
			err := w.inGo.call("read")
			took = append(took, time.Since(began))
			return err
		})
		return 1 / quantile(took, 0.5).Seconds()
	})
}

// electAgain kills the leader of the databases again and again, while a process writes at full
// speed and its queue gets five jobs a second. It returns the restarts of that process.
func (w writerApps) electAgain(b *bench) float64 {
	c, name := w.cluster, "queued-"+w.home.Name
	queued := pin(b, w.home, "queued", "insert", slices.Concat(writesSQL, []string{
		"--capability", "queue=queue:send:" + name + "/jobs", "--env", "QUEUE=" + name + "/jobs",
		"--process", "--volume", "/data", "--early-commits", commitsInGo(b),
	})...)
	worker := b.built(guest.BuildC(context.Background(), filepath.Join(b.root, "bench", "testdata", "jobs.c")))
	w.home.Run("--name", "worker", "--count", "3", "--queue", name+"/jobs", "--memory", "1MiB", worker)
	stopWrites, stopJobs := queued.keepCalling(8, 0, "insert"), queued.keepCalling(1, 200*time.Millisecond, "job")
	for range elections {
		leader := w.leaderElsewhere(b)
		settle(2 * time.Second)
		leader.Kill()
		databaseLeader(b, c)
		leader.Restart()
		c.WaitFormed(3)
		rig.WaitReady(b, c.Nodes()...)
	}
	b.Logf("  meanwhile, %d inserts and %d jobs have failed", stopWrites(), stopJobs())
	resent := 0
	for _, entry := range w.home.Logs(w.home.Inspect(name).InstanceID) {
		if strings.Contains(entry.Line, "commits again") {
			resent++
		}
	}
	report(b, "elections after which the node has sent commits again", resent, 0, "")
	return float64(w.home.Inspect(name).Restarts)
}
