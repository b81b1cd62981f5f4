package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const (
	// database is the one that testdata/querier.c uses.
	database = "bench"
	// itemRows is the number of rows in the table that guests select from, and in a large transaction.
	itemRows = 100_000
	// manyWriters insert at once.
	manyWriters = 64
	// manySlow statements run at once.
	manySlow = 100
)

// sqlCalls measures single statements, beside those of PostgreSQL and beside kv set.
func sqlCalls(b *bench) {
	c, peer := withTable(b), connectPostgres(b)
	var made any
	c.Any().JSON(&made, "provider", "start", "sql", "--id", "postgres", "--backend", peer.url)
	seconds, keys := fmt.Sprint(loadSeconds), fmt.Sprint(itemRows)
	for _, provider := range []string{"sql", "postgres"} {
		query(b, c, provider, nil, "bulk", keys, "500")
	}
	leader, other := databaseLeader(b, c)

	near, inPeer := query(b, c, "sql", on(leader), "select", seconds, keys)[0], peer.selects()
	report(b, "select by key, guest on the leader's node, p50", near.p50, 30*time.Microsecond, "")
	report(b, "the same, p99", near.p99, 0, "")
	report(b, "select by key in PostgreSQL over loopback, p50", inPeer, 0, "")
	report(b, "select by key on the leader's node, compared to PostgreSQL", float64(near.p50)/float64(inPeer), 1, "times")
	far := query(b, c, "sql", on(other), "select", seconds, keys)[0]
	report(b, "select by key, guest on a follower, p50", far.p50, 300*time.Microsecond, "")
	report(b, "select by key, guest with `postgres://`, p50", query(b, c, "postgres", nil, "select", seconds, keys)[0].p50, 0, "")

	runLoaders(b, c, 1, nil, "get", "kv") // the first write starts the group
	keysLeader, keysOther := leaderBy(b, c, "wasmatrix_kv_replica_is_leader")
	for _, place := range []struct {
		name    string
		sql, kv *rig.Node
	}{{"the leader's node", leader, keysLeader}, {"another node", other, keysOther}} {
		insert, set := query(b, c, "sql", on(place.sql), "insert", seconds)[0], runLoaders(b, c, 1, on(place.kv), "set", "kv")[0]
		report(b, "insert, committed, guest on "+place.name+", p50", insert.p50, 0, "")
		report(b, "`kv set`, guest on "+place.name+", p50", set.p50, 0, "")
		report(b, "insert on "+place.name+", compared to `kv set`", float64(insert.p50)/float64(set.p50), 1.5, "times")
	}
	report(b, "insert, committed, in PostgreSQL, p50", quantile(peer.inserts(1), 0.5), 0, "")

	many := query(b, c, "sql", []string{"--count", fmt.Sprint(manyWriters)}, "insert", seconds)
	b.reportLeast("64 guests inserting, transactions per second", callsPerSecond(many), 5000)
	report(b, "64 clients inserting in PostgreSQL, transactions per second", len(peer.inserts(manyWriters))/loadSeconds, 0, "")
	stillLeads(b, c, leader)
}

// sqlBulk measures a large transaction.
func sqlBulk(b *bench) {
	c := withTable(b)
	leader, other := databaseLeader(b, c)
	took := func(n *rig.Node, atOnce string) time.Duration {
		return query(b, c, "sql", on(n), "bulk", fmt.Sprint(itemRows), atOnce)[0].p50
	}
	const what = "100,000 rows in one transaction, "
	report(b, what+"one per statement, guest on the leader's node", took(leader, "1"), 3*time.Second, "")
	report(b, what+"one per statement, guest on another node", took(other, "1"), 0, "") // 100,000 round trips
	report(b, what+"500 per statement, guest on another node", took(other, "500"), 3*time.Second, "")
	report(b, what+"one per statement, in PostgreSQL", connectPostgres(b).bulk(), 0, "")
	stillLeads(b, c, leader)
}

// sqlSlow measures quick statements beside many that never end.
func sqlSlow(b *bench) {
	c := withTable(b)
	seconds, keys := fmt.Sprint(loadSeconds), fmt.Sprint(itemRows)
	query(b, c, "sql", nil, "bulk", keys, "500")
	leader, other := databaseLeader(b, c)
	wasm := b.built(guest.BuildC(context.Background(), filepath.Join(b.root, "bench", "testdata", "querier.c")))
	for _, slow := range []struct{ name, database, text string }{
		{"loop", database, "WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up) SELECT count(*) FROM up"},
		// A function can't be paused, so these take all places of their database.
		{"function", "other", "SELECT instr(printf('%.*c', 1200000 + value, 'a'), printf('%.*c', 600000, 'a') || 'b') " +
			"FROM generate_series(1, 100000)"},
	} {
		c.Any().Run("--name", slow.name, "--count", fmt.Sprint(manySlow), "--restart", "never", "--memory", "16MiB",
			"--capability", "sql=sql:read,sql:database:"+slow.database, wasm, "--", "sql", "once", slow.database, slow.text)
		beside := fmt.Sprintf(" beside %d statements in a %s in the database %s, p50", manySlow, slow.name, slow.database)
		report(b, "select from another node"+beside, query(b, c, "sql", on(other), "select", seconds, keys)[0].p50, 0, "")
		report(b, "insert from another node"+beside, query(b, c, "sql", on(other), "insert", seconds)[0].p50, 0, "")
		stillLeads(b, c, leader)
		var stopped any
		c.Any().JSON(&stopped, "stop", slow.name)
	}
}

// withTable returns a cluster whose database has an empty table.
func withTable(b *bench) *rig.Cluster {
	c := labeled(b)
	rig.Wait(b, "the table", time.Minute, func() error { return createItems(c) })
	return c
}

func createItems(c *rig.Cluster) error {
	return sql(c.Any(), database, "CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, v TEXT)")
}

// sql runs the command sql through a node.
func sql(via *rig.Node, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*patience) // for loading 10 GiB
	defer cancel()
	if said, err := via.Command(ctx, append([]string{"sql"}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("sql %q: %w: %s", args, err, said)
	}
	return nil
}

// query runs testdata/querier.c.
func query(b *bench, c *rig.Cluster, provider string, flags []string, args ...string) []loaded {
	grant := provider + "=sql:read,sql:write,sql:database:" + database
	flags = append([]string{"--name", "querier", "--capability", grant}, flags...)
	return timeCalls(b, c, "querier.c", flags, append([]string{provider}, args...)...)
}

func databaseLeader(b *bench, c *rig.Cluster) (leader, other *rig.Node) {
	return leaderBy(b, c, "wasmatrix_sql_replica_is_leader")
}

// leaderBy returns the running node on which a metric is 1, and another one.
func leaderBy(b *bench, c *rig.Cluster, metric string) (leader, other *rig.Node) {
	rig.Wait(b, metric, time.Minute, func() error {
		leaders := 0
		for _, n := range c.Running() {
			if leads, err := n.Metric(metric); err != nil {
				return err
			} else if leads == 1 {
				leader, leaders = n, leaders+1
			} else {
				other = n
			}
		}
		return rig.Want("leaders", leaders, 1)
	})
	return leader, other
}

func stillLeads(b *bench, c *rig.Cluster, leader *rig.Node) {
	if now, _ := databaseLeader(b, c); now != leader {
		b.Fatalf("%s has replaced %s as the leader of the databases, so guests ran on the wrong nodes", now.Name, leader.Name)
	}
}
