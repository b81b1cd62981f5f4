//go:build all && linux

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// releasedWithEarlyCommits is version 0.6, which added early commits, histories that are shortened
// app by app, the reach of backups, the setting database, and files' times of creation.
const releasedWithEarlyCommits = "9a529c85"

const diaryHost = "diary.example.test"

// diaryDisk is the size of each node's disk. The history of rows gets a tenth of it.
const diaryDisk = 500 << 20

// diary is a cluster of that version, with the app in testdata/diary.
type diary struct {
	*rig.Cluster

	created     string    // the period in which the app's file was created
	filled      string    // a time at which the app had the entries "old" and "older"
	backup, key string    // the URL and the key of the continuous backup
	reach       time.Time // the oldest state of that backup
	snapshot    string
}

// A client makes bursts of commits while the nodes stop.
//
//test:long
//test:nightly
func TestFormat6OpensWithEarlyCommitsAndShortenedHistories(t *testing.T) {
	t.Parallel()
	old, _ := buildReleased(t, releasedWithEarlyCommits)
	d := formDiary(t, old.WithJavaScript(t))
	d.fill(t)
	d.shortenHistory(t)
	d.save(t)
	w := startWriter(t, d.Nodes(), func(via *rig.Node, id int) error {
		return hostAnswerHas(via, diaryHost, fmt.Sprint("/store/", id), "200 stored")
	})
	d.waitEarlyCommits(t)
	upgradeAll(t, d.Cluster, product.WithJavaScript(t))
	w.waitForMore(t, "a write after the upgrade")
	d.hasOldData(t, d.Any())
	d.waitEarlyCommits(t)
	w.stop()
	for _, id := range w.acknowledged() {
		waitHostServes(t, d.Nodes()[id%3], diaryHost, fmt.Sprint("/load/", id), "intact")
	}
	d.usesOldHistory(t)
	d.restores(t)
}

func formDiary(t *testing.T, p rig.Product) *diary {
	t.Helper()
	var hosts []rig.Host
	for range 3 {
		disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), diaryDisk)
		if err != nil {
			t.Skip(err)
		}
		hosts = append(hosts, rig.Host{DataDir: disk.Path()})
	}
	d := &diary{Cluster: p.FormOn(t, hosts)}
	waitVoters(t, d.Cluster, 3)
	return d
}

func (d *diary) fill(t *testing.T) {
	t.Helper()
	n, began := d.Any(), time.Now()
	n.JSON(new(any), "deploy", "--timeout", "2m", filepath.Join("testdata", "diary"))
	waitHostServes(t, n, diaryHost, "/store/older", "stored")
	d.created = fmt.Sprint(began.UnixMilli(), "-", time.Now().UnixMilli()+1)
	query(t, n, "busy", "CREATE TABLE t AS SELECT randomblob(1) AS content")
	waitHostServes(t, n, diaryHost, "/store/old", "stored")
	d.filled = time.Now().Format(time.RFC3339Nano)
	waitHostServes(t, n, diaryHost, "/store/undone", "stored")
}

// shortenHistory changes another database until each voter has dropped the oldest of those changes.
func (d *diary) shortenHistory(t *testing.T) {
	t.Helper()
	for _, n := range d.Nodes() {
		rig.Wait(t, "a shortened history on "+n.Name, 5*time.Minute, func() error {
			query(t, d.Any(), "busy", "UPDATE t SET content = randomblob(1500000)")
			files, err := filepath.Glob(filepath.Join(n.DataDir, "databases", "*", "history", "*"))
			return errors.Join(err, rig.Want("a shortened file", slices.ContainsFunc(files, isShortened), true))
		})
	}
}

func isShortened(historyFile string) bool {
	content, _ := os.ReadFile(historyFile) // the node may have just replaced it
	return bytes.HasPrefix(content, []byte("wmhist\x02"))
}

// save starts a continuous backup, and saves a snapshot.
func (d *diary) save(t *testing.T) {
	t.Helper()
	n := d.Any()
	d.backup, d.snapshot = "file://"+t.TempDir(), filepath.Join(t.TempDir(), "snapshot")
	_, d.key = startBackup(n, d.backup)
	rig.Wait(t, "the reach of the backup", 2*time.Minute, func() error {
		var b api.Backup
		if err := n.TryJSON(&b, "backup", "status"); err != nil || b.OldestAt == nil {
			return errors.Join(err, fmt.Errorf("the backup is %+v", b))
		}
		d.reach = *b.OldestAt
		return nil
	})
	n.JSON(new(any), "operator", "snapshot", "save", "--timeout", "1m", d.snapshot)
}

func (d *diary) waitEarlyCommits(t *testing.T) {
	t.Helper()
	rig.Wait(t, "early commits", 2*time.Minute, func() error {
		return rig.Want("a node with some", slices.ContainsFunc(d.Nodes(), func(n *rig.Node) bool {
			count, err := n.Metric("wasmatrix_sql_early_commits_total")
			return err == nil && count > 0
		}), true)
	})
}

func (d *diary) hasOldData(t *testing.T, n *rig.Node) {
	t.Helper()
	waitHostServes(t, n, diaryHost, "/load/old", "intact")
	waitHostServes(t, n, diaryHost, "/born/"+d.created, "then")
	wantRows(t, n, "diary", "SELECT count(*) FROM entries WHERE name = 'older'", "[[8]]")
}

// usesOldHistory restores the quiet app across the shortened files. The busy database can't go back
// that far.
func (d *diary) usesOldHistory(t *testing.T) {
	t.Helper()
	n := d.Any()
	rig.WaitReady(t, d.Nodes()...)
	mustRefuse(t, n, "reaches back only to", "sql", "--yes", "--timeout", "2m", "--restore", "busy", "--to", d.filled)
	n.JSON(new(any), "app", "restore", "--yes", "--timeout", "2m", "--to", d.filled, "diary")
	waitHostServes(t, n, diaryHost, "/load/undone", "no row")
	waitHostServes(t, n, diaryHost, "/store/new", "stored")
	d.hasOldData(t, n)
	n.JSON(new(any), "operator", "verify", "--timeout", "2m")
}

// restores checks the old version's snapshot, and the backup that both versions have written.
func (d *diary) restores(t *testing.T) {
	t.Helper()
	if b := waitGood(t, d.Any(), time.Now()); b.OldestAt == nil || !b.OldestAt.Equal(d.reach) || len(b.Losses) > 0 {
		t.Errorf("the backup reached back to %s, and is now %+v", d.reach, b)
	}
	for _, n := range d.Nodes() {
		n.Kill()
	}
	for newEntry, from := range map[string][]string{"no row": {d.snapshot}, "intact": {d.backup, "--backup-key", d.key}} {
		n := product.WithJavaScript(t).New(t).Node("new")
		n.Start(append([]string{"--join-token", "", "--bootstrap-from"}, from...)...)
		d.hasOldData(t, n)
		waitHostServes(t, n, diaryHost, "/load/new", newEntry)
		n.Kill()
	}
}

// A module has the script's source, and each node makes its own snapshot with its own engine.
func TestScriptOfFormat6AnswersAlikeAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	released, _ := buildReleased(t, releasedWithEarlyCommits)
	c := released.Form(t, 1)
	n := c.Any()
	source := newScriptProject(t).write("app.js", `import { AsyncLocalStorage } from 'node:async_hooks';
const storage = new AsyncLocalStorage(), rows = JSON.parse('[{"name":"a<b","price":1.255}]');
export default {
  fetch: () => storage.run('kept', async () => {
    await null;
    const shown = rows.map((row) => ({ ...row, name: row.name.replace(/(<)/g, '&lt;'), price: row.price.toFixed(2) }));
    return Response.json([shown, RegExp.$1, storage.getStore()]);
  }),
};`)
	want := `[[{"name":"a&lt;b","price":"1.25"}],"<","kept"]`
	n.Run("--http", "/", "--timeout", "3m", source)
	waitHostServes(t, n, n.IP, "/", want)
	upgradeAll(t, c, product.WithJavaScript(t))
	waitHostServes(t, n, n.IP, "/", want)
}
