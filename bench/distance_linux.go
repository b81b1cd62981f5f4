package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/sqlserver"
)

// distances are the round trips within a data center, and between two cities.
var distances = [2]time.Duration{rig.RentedRoundTrip, 20 * time.Millisecond}

// distantClients run transactions at once.
const distantClients = 32

// distance compares guests on the leader of their data with guests on another voter, and with
// PostgreSQL. It needs the right to create network namespaces.
func distance(b *bench) {
	network, err := rig.NewNetwork(b, 3)
	if err == nil {
		err = network.Rent()
	}
	if err != nil {
		b.Fatalf("simulate rented hosts: %v", err)
	}
	source, hosts := filepath.Join(b.root, "bench", "testdata", "distance"), network.Hosts()
	asProcess := []string{"--process", "--volume", "/data", "--capability", "sql=sql:read,sql:write", source}
	c := b.product.WithJavaScript(b).Precompiled(b, append([]string{"run", "--name", "web"}, asProcess...)...).New(b)
	startLabeled(b, c, c.NodeOn("n1", hosts[0]), c.NodeOn("n2", hosts[1]), c.NodeOn("n3", hosts[2]))
	workers := map[*rig.Node]pinned{}
	for _, n := range c.Nodes() {
		workers[n] = pin(b, n, "worker", "setup", "--capability", "sql=sql:read,sql:write",
			"--capability", "kv=kv:read,kv:write", "--capability", "blob=blob:read,blob:write", source+".js")
	}
	rig.WaitReady(b, c.Nodes()...)
	const leadsKeys = "wasmatrix_kv_replica_is_leader"
	leader, _ := databaseLeader(b, c)
	keysLeader, _ := leaderBy(b, c, leadsKeys)
	voter := c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *rig.Node) bool { return n != leader && n != keysLeader })]
	near, far := pin(b, leader, "process", "insert", asProcess...), pin(b, voter, "process", "insert", asProcess...)

	const none = 0.2 // round trips, with room for noise
	withKeys := [2]pinned{workers[keysLeader], workers[voter]}
	countRoundTrips(b, network, []distantCall{
		{"a process's transaction of ten statements", "transaction", "", [2]pinned{near, far}, 2.5},
		{"a Worker's batch of ten statements", "batch", "", [2]pinned{workers[leader], workers[voter]}, 2.5},
		{"a process's 50 queries, beside its own writes", "queries", "insert", [2]pinned{near, far}, 1},
		{"an unchanged key", "key", "", withKeys, none},
		{"ten such keys at once", "keys", "", withKeys, none},
		{"an unchanged blob", "blob", "", withKeys, none},
		{"writing a blob of 2 kB", "upload", "", withKeys, 4},
	})
	peer := replicatedPostgres(b, hosts)
	for _, d := range distances {
		network.SetRoundTrip(d)
		compareTransactions(b, d, near, far, peer)
	}
	stillLeads(b, c, leader)
	if now, _ := leaderBy(b, c, leadsKeys); now != keysLeader {
		b.Fatalf("%s has replaced %s as the leader of the keys, so guests ran on the wrong nodes", now.Name, keysLeader.Name)
	}
}

// pinned is a guest on one node, with a client on the same host.
type pinned struct {
	url    string
	client *http.Client
}

// pin runs a guest on a node, and waits until its first operation succeeds.
func pin(b *bench, n *rig.Node, kind, first string, args ...string) pinned {
	name := kind + "-" + n.Name
	n.Run(slices.Concat([]string{"--name", name, "--http", "/" + name, "--memory", "128MiB", "--timeout", "2m"}, on(n), args)...)
	p := pinned{"http://" + n.Ingress() + "/" + name + "/", clientOn(b, n, distantClients)}
	rig.Wait(b, name, patience, func() error { return p.call(first) })
	return p
}

func (p pinned) call(operation string) error {
	resp, err := p.client.Get(p.url + operation)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s%s: %s: %.200q", p.url, operation, resp.Status, body)
	}
	return err
}

// distantCall is an operation whose round trips are counted.
type distantCall struct {
	what, operation string
	beside          string    // an operation that runs 25 times a second meanwhile, or ""
	guests          [2]pinned // on the leader, and on another voter
	most            float64   // round trips on the other voter
}

// countRoundTrips divides the time that the longer distance adds to an operation by the time that
// it adds to a round trip. Syncs and computing cancel out.
func countRoundTrips(b *bench, network *rig.Network, calls []distantCall) {
	var trip [2]time.Duration
	for i, d := range distances {
		network.SetRoundTrip(d)
		trip[i] = network.RoundTrip(network.Hosts()[0], network.Hosts()[1])
		report(b, fmt.Sprintf("a round trip at %d ms, as measured", d.Milliseconds()), trip[i], 0, "")
	}
	for _, call := range calls {
		count := func(p pinned) float64 {
			var took [2]time.Duration
			for i, d := range distances {
				network.SetRoundTrip(d)
				took[i] = call.median(b, p)
			}
			return max(0, float64(took[1]-took[0])/float64(trip[1]-trip[0]))
		}
		report(b, "round trips for "+call.what+", on the leader", count(call.guests[0]), 0, "")
		report(b, "the same, on another voter", count(call.guests[1]), call.most, "")
	}
}

// median returns the usual time of the operation in a guest.
func (c distantCall) median(b *bench, p pinned) time.Duration {
	ctx, stop := context.WithCancelCause(context.Background())
	call := func(operation string) {
		if err := p.call(operation); err != nil {
			stop(err)
		}
	}
	var writers sync.WaitGroup
	tick := time.Tick(time.Second / 25)
	for range 2 { // one can't keep up at the longer distance
		writers.Go(func() {
			for c.beside != "" && ctx.Err() == nil {
				call(c.beside)
				<-tick
			}
		})
	}
	var took []time.Duration
	for first := time.Now(); ctx.Err() == nil && (len(took) < 9 || time.Since(first) < time.Second/2); {
		began := time.Now()
		call(c.operation)
		took = append(took, time.Since(began))
	}
	err := context.Cause(ctx)
	stop(nil)
	writers.Wait()
	if err != nil {
		b.Fatal(err)
	}
	return quantile(took, 0.5)
}

func compareTransactions(b *bench, d time.Duration, near, far pinned, peer []*pgconn.PgConn) {
	at := fmt.Sprintf("transactions per second at %d ms, ", d.Milliseconds())
	ours := func(where string, p pinned) float64 {
		rate, failures := transactionRate(func(int) error { return p.call("transaction") })
		report(b, at+where, rate, 0, "")
		b.reportNone("failed transactions meanwhile", float64(len(failures)))
		if len(failures) > 0 {
			b.Logf("  the first failure: %v", failures[0])
		}
		return rate
	}
	onLeader, onVoter := ours("on the leader", near), ours("on another voter", far)
	b.reportLeast("the other voter, compared to the leader", onVoter/onLeader, 0.6)
	// SQLite has one writer whatever the rows are, but PostgreSQL locks single rows.
	for apart, rows := range []string{"the same rows for all clients", "other rows for each client"} {
		rate, failures := transactionRate(func(client int) error { return transact(peer[client], 5*client*apart) })
		if len(failures) > 0 {
			b.Fatal(failures[0])
		}
		report(b, at+"in PostgreSQL with "+rows, rate, 0, "")
		b.add(row{what: "the other voter, compared to that", result: show(onVoter/rate, "times"), target: "≥ 1.00 times",
			missed: onVoter < rate})
	}
}

// transactionRate lets all clients repeat a transaction, and returns the successes per second.
func transactionRate(do func(client int) error) (rate float64, failures []error) {
	const warmUp, watched = time.Second, 5 * time.Second
	var mu sync.Mutex // guards the results
	var clients sync.WaitGroup
	began := time.Now().Add(warmUp)
	for client := range distantClients {
		clients.Go(func() {
			for time.Since(began) < watched {
				err := do(client)
				mu.Lock()
				if at := time.Since(began); err != nil {
					failures = append(failures, err)
				} else if at >= 0 && at < watched {
					rate += 1 / watched.Seconds()
				}
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	return rate, failures
}

// replicatedPostgres starts PostgreSQL on one host and a synchronous standby on the next. It
// returns connections from the third.
func replicatedPostgres(b *bench, hosts []rig.Host) (clients []*pgconn.PgConn) {
	primary := sqlserver.Postgres(b)
	primary.Admin("CREATE TABLE accounts (id int PRIMARY KEY, balance int); " +
		"INSERT INTO accounts SELECT generate_series(1, 1000), 0")
	standby := primary.Standby(b)
	primary.Admin("ALTER SYSTEM SET synchronous_standby_names = '*'")
	primary.Move(hosts[0].IP, hosts[0].Start)
	p := postgres{b, "postgres://postgres@" + primary.Addr + "/postgres?sslmode=disable"}
	standby.Admin("ALTER SYSTEM SET primary_conninfo = '" + p.url + "'")
	standby.Move(hosts[1].IP, hosts[1].Start)
	rig.Wait(b, "the standby", patience, func() error {
		return rig.Want("it", primary.Admin("SELECT client_addr, sync_state FROM pg_stat_replication"), hosts[1].IP+"|sync")
	})
	config, err := pgconn.ParseConfig(p.url)
	p.must(err)
	config.DialFunc = func(ctx context.Context, _, address string) (net.Conn, error) { return hosts[2].Dial(ctx, address) }
	ctx := context.Background()
	for range distantClients {
		conn, err := pgconn.ConnectConfig(ctx, config)
		p.must(err)
		b.Cleanup(func() { _ = conn.Close(ctx) })
		p.must(conn.Exec(ctx, "PREPARE look AS SELECT balance FROM accounts WHERE id = $1; "+
			"PREPARE pay AS UPDATE accounts SET balance = balance + 1 WHERE id = $1").Close())
		clients = append(clients, conn)
	}
	return clients
}

// transact runs the transaction of testdata/distance on the five rows after an id.
func transact(conn *pgconn.PgConn, after int) error {
	ctx := context.Background()
	err := conn.Exec(ctx, "BEGIN").Close()
	for id := after + 1; id <= after+5; id++ {
		for _, statement := range []string{"look", "pay"} {
			err = errors.Join(err, conn.ExecPrepared(ctx, statement, [][]byte{[]byte(strconv.Itoa(id))}, nil, nil).Read().Err)
		}
	}
	return errors.Join(err, conn.Exec(ctx, "COMMIT").Close())
}
