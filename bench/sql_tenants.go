package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const (
	// creators is how many guests create the databases of tenants.
	creators = 20
	// idleAfter is how long the leader may keep SQLite's connections to unused databases.
	idleAfter = 65 * time.Second
	// longPatience is for steps that take a moment for each tenant.
	longPatience = 30 * time.Minute
)

// sqlTenants measures a cluster with a small database for each of many tenants.
func sqlTenants(b *bench) {
	c := withTable(b)
	wasm := b.built(guest.BuildC(context.Background(), filepath.Join(b.root, "bench", "testdata", "tenants.c")))
	count := max(b.tenants/creators, 1) * creators
	what := humanize.Comma(int64(count)) + " databases: "
	before := map[*rig.Node]uint64{}
	for _, n := range c.Nodes() {
		before[n] = b.ownRSS(n)
	}
	reportMemory := func(when string) {
		var most uint64
		for _, n := range c.Nodes() {
			most = max(most, max(b.rss(n), before[n])-before[n])
		}
		report(b, what+"more memory (RSS) of a voter, "+when+", at most", float64(most)/mib, 300, "MiB")
	}

	began := time.Now()
	createTenants(b, c, wasm, count)
	report(b, what+fmt.Sprintf("creating them with %d guests", creators), time.Since(began), 0, "")
	settle(idleAfter)
	reportMemory("idle for a minute")
	leader, _ := databaseLeader(b, c)
	files, err := leader.Metric("process_open_fds")
	if err != nil {
		b.Fatal(err)
	}
	report(b, what+"open files and sockets of their leader", int(files), 0, "")

	for _, n := range c.Nodes() {
		n.Kill()
	}
	began = time.Now()
	for _, n := range c.Nodes() {
		n.Restart()
	}
	rig.Wait(b, "an answer", patience, func() error { return sql(leader, fmt.Sprint("tenant-", count-1), "SELECT id FROM items") })
	report(b, what+"restart of 3 killed voters until a select succeeds", time.Since(began), 10*time.Second, "")
	c.WaitFormed(3)
	settle(idleAfter)
	reportMemory("a minute after the restart")

	leader, follower := databaseLeader(b, c)
	follower.Kill()
	markDatabase(b, leader, 1)
	began = time.Now()
	follower.Restart()
	awaitCopy(b, leader, follower, 1)
	report(b, what+"restart of a killed voter until its copy is current", time.Since(began), 10*time.Second, "")

	operateTenants(b, c, what, count)
}

func createTenants(b *bench, c *rig.Cluster, wasm string, count int) {
	var guests []rig.Instance
	for n := range creators {
		guests = append(guests, c.Any().Run("--name", "tenants", "--restart", "never", "--memory", "16MiB",
			"--capability", "sql=sql:read,sql:write,sql:database:tenant-*", wasm, "--",
			fmt.Sprint(n*count/creators), fmt.Sprint(count/creators))...)
	}
	for _, i := range guests {
		rig.Wait(b, "a guest to exit", longPatience, func() error {
			settle(time.Second) // each question starts a process
			now := c.Any().Inspect(i.InstanceID)
			if now.Status == "failed" {
				b.Fatalf("a guest has failed: %v", c.Any().Logs(i.InstanceID))
			}
			return rig.Want("status", now.Status, "stopped")
		})
	}
}

// operateTenants measures what operators do with all databases at once.
func operateTenants(b *bench, c *rig.Cluster, what string, count int) {
	leader, follower := databaseLeader(b, c)
	timed := func(name string, args ...string) string {
		ctx, cancel := context.WithTimeout(context.Background(), longPatience)
		defer cancel()
		began, command := time.Now(), follower.Command(ctx, args...)
		command.Stderr = os.Stderr
		said, err := command.Output()
		if err != nil {
			b.Fatalf("%s: %v: %.1000s", name, err, said)
		}
		report(b, what+"`"+name+"`", time.Since(began), 0, "")
		return string(said)
	}
	if listed := strings.Count(timed("sql --list", "sql", "--list"), "tenant-"); listed != count {
		b.Fatalf("%d databases are listed", listed)
	}
	timed("operator verify", "operator", "verify")
	timed("operator snapshot save", "operator", "snapshot", "save", filepath.Join(b.TempDir(), "snapshot"))

	began, fresh := time.Now(), c.Node("n4")
	fresh.Start("--join", leader.IP)
	c.WaitFormed(4)
	follower.Leave(time.Minute)
	for _, version := range []int{2, 3} { // the first mark may arrive with the file
		markDatabase(b, leader, version)
		awaitCopy(b, leader, fresh, uint32(version))
	}
	report(b, what+"a node joins and a voter leaves, until the new voter has a copy", time.Since(began), 0, "")
}
