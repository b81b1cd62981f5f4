//go:build all

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// These tests check that the users of an app don't notice a deploy.

// deployFiles writes files into a directory, and deploys the app there.
func deployFiles(t *testing.T, n *rig.Node, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n.JSON(new(any), "deploy", "--timeout", "60s", filepath.Join(dir, "wasmatrix.yaml"))
}

// Each version writes to a column that its migration adds. The last migration rebuilds a table that
// another one refers to.
func TestSchemaChangesFailNoRequest(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 3)
	waitVoters(t, c, 3)
	dir, module := t.TempDir(), guest.C(t, filepath.Join("testdata", "sqlpage.c"))
	var answered atomic.Int64
	deploy := func(version int, migration string) {
		t.Helper()
		deployFiles(t, c.Any(), dir, map[string]string{
			fmt.Sprintf("sql/%d.sql", version): migration,
			"wasmatrix.yaml": fmt.Sprintf(`{app: board, migrations: sql, components: {web: {module: %q, http: /, count: 3,
  capability: {sql: [sql:read, sql:write]}, args: [%d, "INSERT INTO photos (album, v%[2]d) VALUES (1, 1)"]}}}`, module, version),
		})
		for _, n := range c.Running() {
			rig.Wait(t, "the new version", time.Minute, func() error { return answerHas(n, "/", fmt.Sprint("200 version ", version)) })
		}
	}
	deploy(1, `CREATE TABLE albums (id INTEGER PRIMARY KEY); INSERT INTO albums VALUES (1);
		CREATE TABLE photos (album REFERENCES albums ON DELETE CASCADE, v1);`)
	var clients sync.WaitGroup
	var done atomic.Bool
	stop := func() { done.Store(true); clients.Wait() }
	defer stop()
	for _, n := range c.Running() {
		clients.Go(func() {
			for ; !done.Load(); answered.Add(1) {
				if err := answerHas(n, "/", "200 version"); err != nil {
					t.Errorf("after %d requests: %v", answered.Load(), err)
					return
				}
			}
		})
	}
	deploy(2, "ALTER TABLE photos ADD COLUMN v2; CREATE INDEX by_album ON photos (album);")
	deploy(3, `ALTER TABLE photos ADD COLUMN v3; CREATE TABLE next (id INTEGER PRIMARY KEY, title NOT NULL DEFAULT '');
		INSERT INTO next (id) SELECT id FROM albums; DROP TABLE albums; ALTER TABLE next RENAME TO albums;`)
	stop()
	t.Logf("%d requests were answered", answered.Load())
	wantRows(t, c.Any(), "board", fmt.Sprintf("SELECT count(*) >= %d, count(v2) > 0, count(v3) > 0 FROM photos", answered.Load()),
		"[[1,1,1]]")
}

// A page loads a part of its code only when the user asks for it, two deploys later.
func TestOpenPageOutlivesItsRelease(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	deploy := func(hash string) {
		t.Helper()
		deployFiles(t, n, t.TempDir(), map[string]string{
			"wasmatrix.yaml": "{app: spa, id: test, components: {web: {static: dist, static-fallback: index.html, http: /}}}",
			"dist/index.html": fmt.Sprintf(`<!doctype html><link rel="icon" href="data:,"><button>more</button>`+
				`<script type="module" src="/assets/index-%s.js"></script>`, hash),
			"dist/assets/index-" + hash + ".js": fmt.Sprintf(`document.body.append("began %s");
				document.querySelector("button").onclick = () => import("./more-%[1]s.js");`, hash),
			"dist/assets/more-" + hash + ".js": fmt.Sprintf(`document.body.append("loaded %s")`, hash),
		})
	}
	deploy("BxK3a9Zq")
	url := "http://" + n.IP + ":8080/albums/7"
	p := browser.Start(t).Open(url, 800, 600)
	p.Shows("began BxK3a9Zq")
	deploy("D1wrgT4a")
	deploy("C7pLm2Xe")
	p.Do(chromedp.Evaluate[chromedp.Void](`document.querySelector("button").click()`))
	p.Shows("loaded BxK3a9Zq")
	p.Go(url)
	p.Shows("began C7pLm2Xe")
	if faults := p.Faults(); len(faults) > 0 {
		t.Errorf("%q", faults)
	}
}
