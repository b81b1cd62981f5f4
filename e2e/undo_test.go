//go:build all

package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestPreviewsNeitherEndUndoNorEscapeAnErasure(t *testing.T) {
	t.Parallel()
	disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), 400<<20) // the history gets 40 MiB
	if err != nil {
		t.Skip(err)
	}
	n, app := product.New(t).NodeOn("n1", rig.Host{DataDir: disk.Path()}), filepath.Join("testdata", "shopfront")
	n.Start()
	rig.Wait(t, "the node", time.Minute, n.Ready)
	now := func() string { return time.Now().Format(time.RFC3339Nano) }
	const tenMiB = "CREATE TABLE t AS SELECT randomblob(65000) FROM generate_series(1, 160)"
	tells(t, n, 0, "", "deploy", app)
	query(t, n, "billing", "CREATE TABLE t(v)")
	query(t, n, "shop", "CREATE TABLE first(v)")
	early := now()
	query(t, n, "billing", "DROP TABLE t")
	query(t, n, "shop", tenMiB)
	open := map[string]string{}
	for _, name := range []string{"1", "2", "3", "4", "5"} {
		tells(t, n, 0, "", "deploy", app, "--preview", name)
		open[name] = now()
		tells(t, n, 0, "", "app", "rm", "shop", "--preview", name)
	}
	forgets := func(name string) {
		t.Helper()
		rig.Wait(t, "the history to lose a preview", time.Minute, func() error {
			return rig.Want("its being listed", strings.Contains(n.CLI("sql", "--list", "--deleted").Stdout, "shop-"+name), false)
		})
		tells(t, n, 1, "reaches back only", "app", "restore", "shop-"+name, "--to", open[name], "--plan")
	}
	forgets("1")
	tells(t, n, 0, "", "sql", "--restore", "shop", "--to", early, "--as", "copy")
	tells(t, n, 0, "", "app", "restore", "shop-5", "--to", open["5"], "--plan")

	tells(t, n, 0, "", "deploy", app, "--preview", "6")
	tells(t, n, 1, "history of its previews.*keep their copies of the data: shop-6", "app", "erase-history", "shop", "--yes")
	forgets("5")
	tells(t, n, 0, "keep their copies of the data: shop-6", "app", "rm", "shop", "--data", "--yes")

	for _, name := range []string{"billing.a", "billing.b", "billing.c"} {
		query(t, n, name, tenMiB)
	}
	tells(t, n, 0, "undo may fail", "app", "restore", "billing", "--to", early, "--plan")
}

func TestLostContentsAreRepairedAndNothingIsRolledBack(t *testing.T) {
	t.Parallel()
	c, url, saved := product.Form(t, 3), "file://"+t.TempDir(), filepath.Join(t.TempDir(), "saved")
	n, photo, later := c.Any(), blobtest.Content(1, 600<<10), blobtest.Content(2, 100)
	lose := func(content []byte) {
		t.Helper()
		rig.Wait(t, "a copy on each node", time.Minute, func() (err error) {
			for _, holder := range c.Nodes() {
				_, missing := os.Stat(blobCopy(holder, content))
				err = errors.Join(err, missing)
			}
			return err
		})
		for _, holder := range c.Nodes() { // so that none fetches it from another one meanwhile
			holder.Pause()
			defer holder.Continue()
		}
		for _, holder := range c.Nodes() {
			if err := os.Remove(blobCopy(holder, content)); err != nil {
				t.Fatal(err)
			}
		}
	}
	storeBlob(t, n, "photo", photo)
	tells(t, n, 0, "", "operator", "snapshot", "save", saved)
	storeBlob(t, n, "later", later)
	var backup struct{ Key string }
	n.JSON(&backup, "backup", "start", url)
	rig.Wait(t, "the backup", 3*time.Minute, func() error { return n.CLI("backup", "verify", "--backup-key", backup.Key).Err() })

	lose(photo)
	tells(t, c.Nodes()[0], 0, "stored again: 1", "operator", "snapshot", "restore", "--overwrite=false", saved)
	hasBlob(t, n, "photo", photo)
	lose(later)
	tells(t, c.Nodes()[1], 1, "still unreadable.*later.*the snapshot lacks it", "operator", "repair", "--from", saved)
	tells(t, c.Nodes()[2], 0, "", "operator", "repair", "--from", url, "--backup-key", backup.Key)
	hasBlob(t, n, "later", later)
}

func TestUndoOfADeployKeepsTheWritesSinceAnOldFailure(t *testing.T) {
	t.Parallel()
	m := &undoModel{t: t, n: product.Form(t, 1).Any()}
	const undo = `to undo the migrations[^\n]* --to (\S+)`
	first := tells(t, m.n, 1, undo, "deploy", "--no-trial", m.project("shop", "1", "t1m", "?9m"))[1]
	tells(t, m.n, 1, regexp.QuoteMeta(first), "deploy", "--no-trial", m.project("shop", "1", "t1m", "t2m", "?9m"))
	m.do("deploy", m.project("shop", "hotfix"))
	query(t, m.n, "shop", "INSERT INTO t1m VALUES ('order')")
	tells(t, m.n, 0, "a failed deploy.*"+regexp.QuoteMeta(first), "deploy", m.project("shop", "2", "t1m", "t2m", "t3m"))
	tells(t, m.n, 1, "--with-release=false keeps the code", "app", "restore", "shop", "--to", "before release 2", "--yes")
	m.do("app", "restore", "shop", "--to", "before release 2", "--with-release", "--yes")
	wantRows(t, m.n, "shop", "SELECT * FROM t1m", `[["order"]]`)

	query(t, m.n, "shop", "UPDATE wasmatrix_migrations SET unfinished_since = '2020-01-01T00:00:00Z'")
	if at := tells(t, m.n, 0, undo, "deploy", m.project("shop", "3", "t1m", "t2m", "t3m"))[1]; strings.HasPrefix(at, "2020") {
		t.Errorf("the undo goes back to %s", at)
	}
}
