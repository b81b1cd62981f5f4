//go:build all && linux

package e2e

import (
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// releasedWithShippedChanges is version 0.7, which added changed shipped files, patches for
// appends, WASI processes, dependencies of components, and unless-exists.
const releasedWithShippedChanges = "08e7be56"

// The server saves its settings unchanged, only reads its prices, and changes its notes.
const shopServer = `const fs = require('fs');
fs.writeFileSync('settings.txt', fs.readFileSync('settings.txt'));
const prices = new (require('node:sqlite').DatabaseSync)('prices.db');
require('http').createServer((request, response) => {
  if (request.method === 'POST') fs.appendFileSync('notes.txt', '+');
  const { price } = prices.prepare('SELECT price FROM prices').get();
  response.end([fs.readFileSync('settings.txt'), price, fs.readFileSync('notes.txt'), '.'].join());
}).listen(3000);`

// Three nodes are upgraded one by one. Then a release ships new content for all files.
//
//test:long
func TestFormat7IsUpgradedOneNodeAtATime(t *testing.T) {
	t.Parallel()
	old, _ := buildReleased(t, releasedWithShippedChanges)
	c, dir := old.WithJavaScript(t).Form(t, 3), t.TempDir()
	waitVoters(t, c, 3)
	n, prices := c.Any(), filepath.Join(dir, "data", "prices.db")
	addToApp(t, dir, map[string]string{
		"server.js": shopServer, "data/settings.txt": "open", "data/notes.txt": "first", "job.js": "export default { scheduled() {} }",
		"wasmatrix.yaml": `{app: shop, components: {
  web: {module: server.js, process: true, volume: /, writable-files: true, files: "data:/data", env: {PWD: /data},
    http: shop.test/, capability: {sql: [sql:read, sql:write]}},
  job: {module: job.js, schedule: "@every 1s"}}}`,
	})
	sqlite3(t, prices, "CREATE TABLE prices AS SELECT 10 AS price")
	n.JSON(new(any), "deploy", "--timeout", "5m", dir)
	n.JSON(new(any), "deploy", "--timeout", "5m", itemsApp(t, ""))
	waitHostServes(t, n, "shop.test", "/", "open,10,first,.")
	n.JSON(new(any), "secret", "set", "blog.KEY", "of 0.7")
	backup, snapshot := "file://"+t.TempDir(), filepath.Join(t.TempDir(), "snapshot")
	_, key := startBackup(n, backup)
	waitGood(t, n, time.Now())
	n.JSON(new(any), "operator", "snapshot", "save", "--timeout", "1m", snapshot)
	w, notes := startWriter(t, c.Nodes(), storeItem), "first"
	for at, upgraded := range c.Nodes() {
		rig.WaitReady(t, c.Nodes()...)
		if _, err := askHost(upgraded, http.MethodPost, "shop.test", "/"); err != nil {
			t.Fatal(err)
		}
		notes += "+"
		upgraded.Install(product)
		takeDown(t, upgraded, at != 1)
		upgraded.Restart()
		c.WaitFormed(3)
		w.waitForMore(t, "a write after the upgrade of "+upgraded.Name)
		waitHostServes(t, upgraded, "shop.test", "/", "open,10,"+notes+",.")
		if at == 0 {
			mustRefuse(t, upgraded, "copies", "app", "scale", "shop.web", "2") // the leader may be old or new
			mustRefuse(t, upgraded, "upgrade", "exec", "--no-pause", "shop.web")
		}
	}
	w.stop()
	hasItems(t, n, itemsHost, w.acknowledged())
	runs := func() (int, string) {
		var job struct {
			OnPartition string                  `json:"on_partition"`
			Runs        struct{ Succeeded int } `json:"scheduled_runs"`
		}
		n.JSON(&job, "inspect", "shop.job")
		return job.Runs.Succeeded, job.OnPartition
	}
	before, _ := runs()
	rig.Wait(t, "a run of the stored schedule", time.Minute, func() error {
		now, onPartition := runs()
		return rig.Want("it has run, and "+onPartition+" is stop", now > before && onPartition == "stop", true)
	})

	addToApp(t, dir, map[string]string{"data/settings.txt": "closed", "data/notes.txt": "second"})
	sqlite3(t, prices, "UPDATE prices SET price = 20")
	mustRefuse(t, n, "keeps its own file /data/notes.txt", "deploy", dir)
	n.JSON(new(any), "deploy", "--timeout", "5m", "--keep-changed", dir)
	waitHostServes(t, n, "shop.test", "/", "closed,20,"+notes+",.")
	n.JSON(new(any), "app", "rollback", "--timeout", "5m", "shop", "1")
	waitHostServes(t, n, "shop.test", "/", "open,10,"+notes+",.")
	n.JSON(new(any), "app", "scale", "--timeout", "5m", "shop.web", "2")
	waitGood(t, n, time.Now()) // a restore has the releases of the last increment before its time
	rolledBack := time.Now()
	protectsOldSecretsAndHosts(t, n)

	waitGood(t, n, time.Now())
	for _, n := range c.Nodes() {
		n.Kill()
	}
	for notes, from := range map[string][]string{
		"first": {snapshot}, notes: {backup, "--backup-key", key, "--bootstrap-to", rolledBack.Format(time.RFC3339Nano)},
	} {
		n := product.WithJavaScript(t).New(t).Node("new")
		n.Start(append([]string{"--join-token", "", "--bootstrap-from"}, from...)...)
		waitHostServes(t, n, "shop.test", "/", "open,10,"+notes+",.")
		n.Kill()
	}
}

// protectsOldSecretsAndHosts checks records that lack the origin and earlier values of a secret,
// and the list of host names.
func protectsOldSecretsAndHosts(t *testing.T, n *rig.Node) {
	t.Helper()
	dir := t.TempDir()
	addToApp(t, dir, map[string]string{
		"blog.js":        "export default { fetch: (_, env) => new Response(env.KEY) }",
		"wasmatrix.yaml": "{app: blog, components: {web: {module: blog.js, http: /, count: 1, app-secrets: [KEY]}}}",
	})
	mustRefuse(t, n, "set in another way", "deploy", "--set", "KEY=new", dir)
	n.JSON(new(any), "deploy", "--timeout", "5m", "--set", "KEY=new", "--yes", dir)
	waitHostServes(t, n, "blog.test", "/", "new")
	n.JSON(new(any), "secret", "undo", "--timeout", "1m", "blog.KEY")
	waitHostServes(t, n, "blog.test", "/", "of 0.7")

	n.JSON(new(any), "app", "rm", "--timeout", "1m", "shop")
	rig.Wait(t, "the host name to stay taken", time.Minute, func() error {
		return hostAnswerHas(n, "shop.test", "/", "has or had this host name")
	})
}
