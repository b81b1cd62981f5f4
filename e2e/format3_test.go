//go:build all

package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// releasedWithScripts is version 0.3, which added scripts, blobs, jobs, the history and continuous
// backups.
const releasedWithScripts = "5378124c"

// board is a cluster of that version, with the app in stories/testdata/board.
type board struct {
	*rig.Cluster

	beforeDelete time.Time // of the post "deleted"
	signed       string    // the path and query of a signed URL
	backup, key  string    // the URL and the key of the continuous backup
	backedUp     time.Time // a moment that the old version has written to that backup
	snapshot     string
}

// A script stores blobs, keys and rows while the nodes stop.
//
//test:long
func TestFormat3OpensWithScriptsBlobsJobsHistoryAndBackups(t *testing.T) {
	t.Parallel()
	old, source := buildReleased(t, releasedWithScripts)
	signer := guest.Go(t, filepath.Join(source, "e2e", "testdata", "blobs"), "-buildmode=c-shared")
	current := product.WithJavaScript(t)
	b := &board{Cluster: old.WithJavaScript(t).Precompiled(t, "run", "--http", "/", signer).Form(t, 3)}
	waitVoters(t, b.Cluster, 3)
	b.fill(t, signer)
	posts := startWriter(t, b.Nodes(), func(via *rig.Node, id int) error {
		return answerHas(via, fmt.Sprint("/api/store/", id), "200 stored")
	})
	posts.waitForMore(t, "posts before the upgrade")
	waitGood(t, b.Any(), time.Now()) // so that the old version writes the increment that ends after backedUp
	upgradeAll(t, b.Cluster, current)
	posts.waitForMore(t, "posts after the upgrade")
	hasPost(t, b.Any(), "old")
	posts.stop()
	for _, id := range posts.acknowledged() {
		hasPost(t, b.Nodes()[id%3], id)
	}
	b.usesOldData(t, signer)
	b.restores(t, current)
}

func (b *board) fill(t *testing.T, signer string) {
	t.Helper()
	n := b.Any()
	for _, version := range []string{"VERSION=1", "VERSION=2"} {
		n.JSON(new(any), "deploy", "--timeout", "2m", "--set", version, filepath.Join("stories", "testdata", "board"))
	}
	waitServes(t, n, "/api/store/old", "stored")
	query(t, n, "board", "INSERT INTO posts VALUES ('deleted')")
	b.beforeDelete = time.Now()
	query(t, n, "board", "DELETE FROM posts WHERE name = 'deleted'")

	n.JSON(new(any), "stop", "--timeout", "1m", "board.worker")
	waitServes(t, n, "/api/later/job", "queued")

	files := runSigner(t, n, signer)
	files.want(http.StatusOK, http.MethodPut, "/app/files/photo", noiseOf(3<<20))
	b.signed = files.sign("photo", "method=GET")
	n.JSON(new(any), "stop", "--timeout", "1m", "signer") // each upgraded node would compile it

	b.backup, b.snapshot = "file://"+t.TempDir(), filepath.Join(t.TempDir(), "snapshot")
	_, b.key = startBackup(n, b.backup)
	waitGood(t, n, time.Now())
	b.backedUp = time.Now()
	waitGood(t, n, b.backedUp)
	n.JSON(new(any), "operator", "snapshot", "save", "--timeout", "1m", b.snapshot)
}

// usesOldData checks the history, the first release, the waiting job, the signed URL and the
// copies.
func (b *board) usesOldData(t *testing.T, signer string) {
	t.Helper()
	n := b.Any()
	rig.WaitReady(t, b.Nodes()...)
	n.JSON(new(any), "operator", "verify", "--timeout", "2m")
	n.JSON(new(any), "sql", "--timeout", "1m", "--restore", "board", "--to", b.beforeDelete.Format(time.RFC3339Nano), "--as", "past")
	wantRows(t, n, "past", "SELECT name FROM posts ORDER BY name", `[["deleted"],["old"]]`)

	wantRows(t, n, "board", "SELECT name FROM posts WHERE name = 'job'", "[]")
	n.JSON(new(any), "app", "rollback", "--timeout", "2m", "board") // also starts the worker
	waitServes(t, n, "/api/version", "1")
	waitPosts(t, n, `"job"`)
	runSigner(t, n, signer).wantBody(noiseOf(3<<20), http.StatusOK, b.signed)
}

// restores checks what the old version has saved, and that the new one has continued its backup.
func (b *board) restores(t *testing.T, current rig.Product) {
	t.Helper()
	waitServes(t, b.Any(), "/api/store/new", "stored")
	waitGood(t, b.Any(), time.Now())
	verifies(t, b.Any(), "--backup-key", b.key, "--timeout", "2m")
	for _, n := range b.Nodes() {
		n.Kill()
	}
	for _, from := range []struct {
		flags []string
		posts string
	}{
		{[]string{b.snapshot}, `["job","old"]`},
		{[]string{b.backup, "--backup-key", b.key, "--bootstrap-to", b.backedUp.Format(time.RFC3339Nano)}, `["job","old"]`},
		{[]string{b.backup, "--backup-key", b.key}, `"job","new","old"]`},
	} {
		n := current.New(t).Node("new")
		n.Start(append([]string{"--join-token", "", "--bootstrap-from"}, from.flags...)...)
		waitPosts(t, n, `"old"`)
		n.JSON(new(any), "queue", "release", "--timeout", "1m", "board")
		waitPosts(t, n, from.posts)
		hasPost(t, n, "old")
		n.Kill()
	}
}

func runSigner(t *testing.T, n *rig.Node, module string) blobClient {
	t.Helper()
	n.Run("--timeout", "3m", "--name", "signer", "--http", "/app", "--capability", "blob=blob:read,blob:write", module)
	return blobClient{t, n}
}

// hasPost checks the blob, the key and the row of a post.
func hasPost(t *testing.T, n *rig.Node, name any) {
	t.Helper()
	waitServes(t, n, fmt.Sprint("/api/load/", name), fmt.Sprintf("blob %v by Zoë, new key %[1]v", name))
	waitPosts(t, n, fmt.Sprintf(`"%v"`, name))
}

// waitPosts waits until the list of posts contains a text.
func waitPosts(t *testing.T, n *rig.Node, part string) {
	t.Helper()
	rig.Wait(t, "the posts", 2*time.Minute, func() error { return answerHas(n, "/api/posts", part) })
}

// Version 0.3 has published a private Worker, run its undo script, and recorded no ids of its data.
//
//test:long
func TestFormat3KeepsWhatTheDeploysOfAWorkerHaveDone(t *testing.T) {
	t.Parallel()
	old, _ := buildReleased(t, releasedWithScripts)
	c, dir := old.Form(t, 1), t.TempDir()
	n, secrets := c.Any(), "--env-file="+filepath.Join(dir, "live.env")
	binds := func(binding, settings string) {
		addToApp(t, dir, map[string]string{"wrangler.json": `{"name": "shop", "main": "a.js", "workers_dev": false,
			"wasmatrix": {"count": 1` + settings + `}, "d1_databases": [{"binding": "` + binding + `", "database_name": "shop"}]}`})
	}
	addToApp(t, dir, map[string]string{
		"a.js": "export default { fetch: async (r, env) => " +
			"new Response(await (env.DB ?? env.MAIN).prepare('SELECT group_concat(x) AS x FROM t').first('x') + env.KEY) }",
		"live.env":                "KEY=,a#b",
		"migrations/1_t_down.sql": "DROP TABLE IF EXISTS t", "migrations/1_t_up.sql": "CREATE TABLE t AS SELECT 'old' AS x",
	})
	binds("DB", "")
	n.JSON(new(any), "deploy", "--timeout", "2m", secrets, dir)

	upgradeAll(t, c, product)
	waitServes(t, n, "/", "old,a#b")
	addToApp(t, dir, map[string]string{"live.env": "KEY=',a#b'"})
	binds("MAIN", "")
	r := n.CLI("deploy", "--timeout", "2m", "--route=/", secrets, dir)
	if r.Code != 1 || !strings.Contains(r.Stderr, "if the binding was renamed") {
		t.Errorf("a deploy that would hide the database: %v", r.Err())
	}
	binds("MAIN", `, "data": {"MAIN": "shop"}`)
	addToApp(t, dir, map[string]string{"migrations/2.sql": "INSERT INTO t VALUES ('new')"})
	for range 2 {
		if r := n.CLI("deploy", "--timeout", "2m", "--route=/", secrets, dir); r.Code != 0 {
			t.Errorf("exit code %d: %s", r.Code, r.Stderr)
		}
		waitServes(t, n, "/", "old,new,a#b")
	}
}
