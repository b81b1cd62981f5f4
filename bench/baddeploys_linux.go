package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const versionsApp = `app: shop
migrations: sql
components:
  web:
    module: versions.mjs
    process: true
    volume: /data
    database: /data/shop.db
    http: /
    http-check: /up
    env: [FAULT=$FAULT]
    app-secrets: [KEY]
    capability: {sql: [sql:read, sql:write]}
`

// visitedApp is an app on rented hosts, whose deploys are measured while a visitor writes.
type visitedApp struct {
	node    *rig.Node
	dir     string
	visitor *http.Client
}

// visitedDeploy is what happened during one deploy.
type visitedDeploy struct {
	took, longestWait time.Duration
	failed            int
}

// badDeploys measures what visitors notice of bad and good deploys, with a trial and without. It
// needs the right to create network namespaces.
func badDeploys(b *bench) {
	c, _, err := b.product.WithJavaScript(b).FormRented(b, 3)
	if err != nil {
		b.Fatalf("simulate rented hosts: %v", err)
	}
	b.threeVoters(c)
	n := c.Any()
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return n.Dial(ctx, address) }
	app := visitedApp{n, b.TempDir(), &http.Client{Transport: &http.Transport{DialContext: dial}}}
	runIn(b, app.dir, "cp", filepath.Join(b.root, "bench", "testdata", "javascript", "versions.mjs"), ".")
	app.write(b, "wasmatrix.yaml", versionsApp)
	app.write(b, "sql/1.sql", "CREATE TABLE visits (id INTEGER PRIMARY KEY); CREATE TABLE bulk (v);")
	app.write(b, ".env", "KEY=right-key")
	n.JSON(new(any), "deploy", "--env-file", filepath.Join(app.dir, ".env"), "--set", "FAULT=none", app.dir)
	rig.WaitReady(b, c.Nodes()...)

	for _, fault := range []string{"crash", "hang", "check", "secret", "migration"} {
		app.badVersion(b, fault)
	}
	stored := 0
	for _, megabytes := range []int{10, 1000} {
		for ; stored < megabytes; stored += 10 {
			n.JSON(new(any), "sql", "--timeout", "2m", "shop",
				"INSERT INTO bulk SELECT randomblob(100000) FROM generate_series(1, 100)")
		}
		app.goodVersions(b, megabytes)
	}
}

func (app visitedApp) write(b *bench, name, content string) {
	path := filepath.Join(app.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		b.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		b.Fatal(err)
	}
}

// badVersion deploys a version with a fault. Without a trial, it fails as if it had passed one.
func (app visitedApp) badVersion(b *bench, fault string) {
	switch fault {
	case "secret":
		app.write(b, ".env", "KEY=wrong-key")
		defer app.write(b, ".env", "KEY=right-key")
	case "migration":
		app.write(b, "sql/2.sql", "DROP TABLE visits;")
		defer app.write(b, "sql/2.sql", "")
	}
	d := app.deploy(b, 1, fault)
	b.reportNone(fmt.Sprintf("a bad version (%s), refused after %s: failed requests", fault, show(d.took, "")), float64(d.failed))
	report(b, "  the longest wait", d.longestWait, time.Second, "")
	if fault != "migration" { // nothing would bring the table back
		d = app.deploy(b, 1, fault, "--no-trial")
		report(b, fmt.Sprintf("  the same with --no-trial, where %d requests fail", d.failed), d.longestWait, 15*time.Second, "")
	}
}

// goodVersions deploys with and without a trial, in turns.
func (app visitedApp) goodVersions(b *bench, megabytes int) {
	const turns = 7
	var took, waits [2][]time.Duration
	for turn := range 2 * turns {
		d := app.deploy(b, 0, fmt.Sprint("none-", megabytes, "-", turn), fmt.Sprint("--no-trial=", turn%2 == 1))
		took[turn%2], waits[turn%2] = append(took[turn%2], d.took), append(waits[turn%2], d.longestWait)
		if d.failed > 0 {
			b.Fatalf("%d requests have failed in a good deploy", d.failed)
		}
	}
	without, start := quantile(took[1], 0.5), quantile(waits[1], 0.5) // visitors wait for one start
	report(b, fmt.Sprintf("what the trial adds to a deploy of %s, with %d MB", show(without, ""), megabytes),
		max(0, quantile(took[0], 0.5)-without), start+time.Second, "")
	report(b, "  the longest wait in a good deploy, median", quantile(waits[0], 0.5), 0, "")
	report(b, "  the same with --no-trial", start, 0, "")
}

// deploy runs a deploy that must end with an exit code.
func (app visitedApp) deploy(b *bench, code int, fault string, flags ...string) (d visitedDeploy) {
	ctx, stop := context.WithCancel(context.Background())
	var visiting sync.WaitGroup
	visiting.Go(func() {
		for retry.Pause(ctx, 10*time.Millisecond) {
			sent := time.Now()
			resp, err := app.visitor.Get("http://" + app.node.Ingress())
			if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
				d.failed++
			}
			d.longestWait = max(d.longestWait, time.Since(sent))
		}
	})
	began := time.Now()
	r := app.node.CLI(slices.Concat([]string{"deploy", "--env-file", filepath.Join(app.dir, ".env"), "--set", "FAULT=" + fault},
		flags, []string{app.dir})...)
	took := time.Since(began)
	stop()
	visiting.Wait()
	if d.took = took; r.Code != code {
		b.Fatalf("deploy %s %s: exit code %d, want %d: %s%s", fault, flags, r.Code, code, r.Stdout, r.Stderr)
	}
	return d
}
