package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// rentedHosts takes PocketBase through the life of an app on three rented hosts: requests, a
// deploy, a restore and the loss of its host. It needs the right to create network namespaces.
func rentedHosts(b *bench) {
	source := copyPocketBase(b)
	runIn(b, source, "go", "mod", "download") // the hosts can't reach the internet
	c, network, err := b.product.FormRented(b, 3)
	if err != nil {
		b.Fatalf("simulate rented hosts: %v", err)
	}
	b.threeVoters(c)
	deployVersion(b, c.Any(), source, 1, nil)
	home, other := hostOfApp(b, c)
	near, far := signInToPocketBase(b, home, home.Ingress(), home.PID()), signInToPocketBase(b, other, other.Ingress(), home.PID())
	host := network.Hosts()[slices.Index(c.Nodes(), home)]
	native := nativePocketBase(b, source, home, ":3000", host.Start)
	near.cpuFor(b, 30, pocketClient.create) // one page
	native.cpuFor(b, 30, pocketClient.create)
	servers := []namedPocket{{"at the app's host", near}, {"at another host", far}, {"native", native}}
	compareRequests(b, "lists of 30 records", pocketClient.list, servers)
	compareRequests(b, "creates", pocketClient.create, servers)
	compareDurableCreates(b, near, home, host)
	redeployWhileWriting(b, home, source, far)
	undoRecords(b, other, far)
	killHostOfApp(b, c)
}

// hostOfApp waits until all nodes have compiled the app. It returns the app's node, and another.
func hostOfApp(b *bench, c *rig.Cluster) (home, other *rig.Node) {
	rig.Wait(b, "the other nodes to compile the app", 10*time.Minute, func() error {
		running := c.Any().PS("--status", "running")
		if len(running) != 1 {
			return rig.Want("running instances", len(running), 1)
		}
		home = c.Get(running[0].NodeName)
		return rig.Want("ready nodes", len(home.Inspect(running[0].InstanceID).ReadyNodes), 2)
	})
	return home, c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *rig.Node) bool { return n != home })]
}

type namedPocket struct {
	name   string
	client pocketClient
}

// compareRequests reports the rate of each server, and its latency with one client.
func compareRequests(b *bench, what string, ask func(pocketClient) error, servers []namedPocket) {
	const alone = 100 // requests of one client in a turn
	turns, requests := map[string][]time.Duration{}, map[string][]time.Duration{}
	for range httpRounds {
		for _, s := range servers {
			began := time.Now()
			s.client.cpuFor(b, pocketRequests, ask)
			turns[s.name] = append(turns[s.name], time.Since(began))
			for range alone {
				began = time.Now()
				if err := ask(s.client); err != nil {
					b.Fatal(err)
				}
				requests[s.name] = append(requests[s.name], time.Since(began))
			}
		}
	}
	for _, s := range servers {
		report(b, fmt.Sprintf("%s per second, %s", what, s.name), int(pocketRequests/quantile(turns[s.name], 0.5).Seconds()), 0, "")
		report(b, fmt.Sprintf("%s by one client, %s, p50", what, s.name), quantile(requests[s.name], 0.5), 0, "")
		report(b, fmt.Sprintf("%s by one client, %s, p99", what, s.name), quantile(requests[s.name], 0.99), 0, "")
	}
}

// syncingEachCommit makes the native PocketBase durable. It sets synchronous=NORMAL by itself.
const syncingEachCommit = `package main

import (
	"context"

	"modernc.org/sqlite"
)

func init() {
	sqlite.RegisterConnectionHook(func(conn sqlite.ExecQuerierContext, _ string) error {
		_, err := conn.ExecContext(context.Background(), "PRAGMA synchronous = FULL", nil)
		return err
	})
}
`

// compareDurableCreates compares our rate with that of the version of -against, and with that of a
// native build that syncs each commit to the same disk.
func compareDurableCreates(b *bench, ours pocketClient, home *rig.Node, host rig.Host) {
	source := copyPocketBase(b)
	if err := os.WriteFile(filepath.Join(source, "sync.go"), []byte(syncingEachCommit), 0o600); err != nil {
		b.Fatal(err)
	}
	servers := []pocketClient{nativePocketBase(b, source, home, ":3001", host.Start), ours}
	if b.against != "" {
		servers = append(servers, otherPocketBase(b))
	}
	for _, clients := range []int{4, manyClients} {
		rates := inTurns(commitTurns, servers, func(c pocketClient) float64 { return rateOf(b, clients, commitTurn, c.create) })
		reportBeside(b, fmt.Sprintf("creates per second with %d clients", clients), rates[1:])
		b.reportLeast(fmt.Sprintf("the same, beside the native build with synchronous=FULL (%.0f)", rates[0]), rates[1], rates[0])
	}
}

// otherPocketBase runs PocketBase on the version of -against.
func otherPocketBase(b *bench) pocketClient {
	c, _, err := rig.NewProduct(b.against).FormRented(b, 3)
	if err != nil {
		b.Fatalf("simulate rented hosts: %v", err)
	}
	b.threeVoters(c)
	deployVersion(b, c.Any(), copyPocketBase(b), 1, nil)
	home, _ := hostOfApp(b, c)
	return signInToPocketBase(b, home, home.Ingress(), home.PID())
}

func redeployWhileWriting(b *bench, home *rig.Node, source string, client pocketClient) {
	var waits []time.Duration
	failed, began := 0, time.Now()
	peak := deployVersion(b, home, source, 2, func() error {
		sent := time.Now()
		if err := client.create(); err != nil {
			b.Logf("  %v", err)
			failed++
		}
		waits = append(waits, time.Since(sent))
		return nil
	})
	report(b, "a deploy of changed code, with its build", time.Since(began), 0, "")
	b.reportNone(fmt.Sprintf("failed creates meanwhile, of %d", len(waits)), float64(failed))
	report(b, "the longest wait of a create meanwhile", slices.Max(waits), 0, "")
	reportMemory(b, "peak of the app's node and its compiler meanwhile", peak, 0)
}

func undoRecords(b *bench, n *rig.Node, client pocketClient) {
	want, moment := countRecords(b, client), time.Now()
	client.cpuFor(b, 30, pocketClient.create)
	began := time.Now()
	n.JSON(new(any), "app", "restore", "--yes", "--timeout", "2m", "--to", moment.Format(time.RFC3339Nano), "pocketbase")
	if got := countRecords(b, client); got != want {
		b.Fatalf("the restored app has %d records, want %d", got, want)
	}
	report(b, fmt.Sprintf("`app restore` of %d records, until the app lists them", want), time.Since(began), 0, "")
}

func killHostOfApp(b *bench, c *rig.Cluster) {
	const rounds = 3
	var took []time.Duration
	lost := 0
	for range rounds {
		home, other := hostOfApp(b, c)
		client := signInToPocketBase(b, other, other.Ingress(), home.PID())
		want := countRecords(b, client) + 30
		client.cpuFor(b, 30, pocketClient.create)
		began := time.Now()
		home.Kill()
		lost += want - countRecords(b, client)
		took = append(took, time.Since(began))
		home.Restart()
		c.WaitFormed(3)
		rig.WaitReady(b, c.Nodes()...)
	}
	const what = "the app's node is killed, until the app answers again"
	report(b, what+", median", quantile(took, 0.5), 0, "")
	report(b, fmt.Sprintf("%s, worst of %d", what, rounds), quantile(took, 1), 0, "")
	b.reportNone("acknowledged records that were lost", float64(lost))
}

// countRecords waits until PocketBase answers.
func countRecords(b *bench, client pocketClient) int {
	var page struct{ TotalItems int }
	rig.Wait(b, "the records", patience, func() error {
		text, err := client.call(http.MethodGet, "notes/records", "")
		return cmp.Or(err, json.Unmarshal(text, &page))
	})
	return page.TotalItems
}
