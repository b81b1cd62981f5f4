package volumes

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
	guestfiles "github.com/wasmatrix/wasmatrix/runtime/files"
)

const walMagic = "\x37\x7f\x06\x82"

// stored returns the names and contents of the stored files, without partial ones.
func (c Cluster) stored(t *testing.T) string {
	t.Helper()
	ctx, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	d, err := readDisk(ctx, c, "shop")
	must(t, err)
	names, err := d.names("data")
	must(t, err)
	var all []string
	for _, name := range names {
		if strings.HasPrefix(name, ".") {
			continue
		}
		f, err := d.root.Open("data/"+name, guestfiles.How{})
		must(t, err)
		content := make([]byte, 100)
		n, err := f.Read(content, 0)
		must(t, err)
		f.Close()
		all = append(all, name+"="+strings.NewReplacer(sqltext.FileMagic, "", walMagic, "").Replace(string(content[:n])))
	}
	return strings.Join(all, " ")
}

// A server got the new file without the commits in its log. The test stores the volume after each
// write of the command, and reads what a crash would leave.
func TestDatabaseAndItsLogArriveTogether(t *testing.T) {
	t.Parallel()
	const sqlite, wal = sqltext.FileMagic, walMagic
	for name, c := range map[string]struct {
		old, next map[string]string
		alone     bool
		want      string
	}{
		"alone": {
			map[string]string{"old.db": sqlite + "1", "old.db-wal": wal + "1", "old.db-journal": "1"},
			map[string]string{"old.db": sqlite + "2", "old.db-wal": wal + "2"}, true, "old.db=2 old.db-wal=2",
		},
		"in a directory": {
			map[string]string{"old.db": sqlite + "1", "old.db-wal": wal + "1"},
			map[string]string{"old.db": sqlite + "2", "old.db-journal": "2", "old.db-shm": "2"}, false,
			"old.db=2 old.db-journal=2 old.db-shm=2",
		},
		"encrypted": {
			map[string]string{"old.db": "1", "old.db-wal": wal + "1"}, map[string]string{"old.db": "2"}, true, "old.db=2",
		},
		"no database": {
			map[string]string{"old.db": "1", "old.db-journal": "1"}, map[string]string{"old.db": "2"}, true,
			"old.db=2 old.db-journal=1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, from, to := startShop(t, &stores{}), t.TempDir(), "."
			must(t, cluster.put(t, ".", user{}, treeOf(c.old)))
			before := cluster.stored(t)
			must(t, os.CopyFS(from, treeOf(c.next)))
			if c.alone {
				from, to = filepath.Join(from, "old.db"), "old.db"
			}
			d, err := findDisk(t.Context(), cluster, "shop")
			must(t, err)
			d.spec.WasiProcess = true
			items, err := d.plan(t.Context(), from, to)
			must(t, err)
			must(t, d.alone(t.Context(), func(ctx context.Context) error {
				copied := &Copied{progress: func(*Copied) {
					must(t, d.volume.Sync(ctx))
					if got := cluster.stored(t); got != before {
						t.Errorf("during the copy, the volume has %s, want %s", got, before)
					}
				}}
				for _, it := range items {
					must(t, d.put(ctx, it, user{}, copied))
				}
				return nil
			}))
			if got := cluster.stored(t); got != c.want {
				t.Errorf("the volume has %s, want %s", got, c.want)
			}
		})
	}
}

func TestNoBatchHasAPartOfAReplacement(t *testing.T) {
	t.Parallel()
	c := startShop(t, &stores{})
	must(t, c.put(t, ".", user{}, treeOf(map[string]string{"a": "1", "a-wal": "1", "b.db": "2"})))
	d, err := findDisk(t.Context(), c, "shop")
	must(t, err)
	must(t, d.alone(t.Context(), func(ctx context.Context) error {
		return d.replace(item{to: "data/a", isSQLite: true}, func() error {
			must(t, d.root.Rename("data/b.db", d.root, "data/a"))
			soon, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
			defer cancel()
			if d.volume.Sync(soon) == nil {
				t.Error("the new file was stored beside the old log")
			}
			return nil
		})
	}))
	if got := c.stored(t); got != "a=2" {
		t.Errorf("the volume has %s", got)
	}
}

func TestCopyOfADatabaseHidesTheShippedLog(t *testing.T) {
	s := startWritableShop(t, map[string]string{"old.db": "1", "old.db-wal": "1"})
	must(t, s.put(t, ".", user{}, treeOf(map[string]string{"old.db": sqltext.FileMagic})))
	s.wantSeen("old.db-wal=absent")
}

func TestLoadedDatabaseLeavesNoOldLog(t *testing.T) {
	t.Parallel()
	c := startShop(t, &stores{})
	must(t, c.put(t, ".", user{}, treeOf(map[string]string{"shop.db": "plain", "shop.db-wal": walMagic})))
	c.want(t, c.put(t, ".", creator{}, treeOf(map[string]string{"shop.db": sqltext.FileMagic})), "<nil>", "database /data/shop.db")
}

func TestFileOfAWASIServerReplacesNoReplicatedDatabase(t *testing.T) {
	t.Parallel()
	c, dir := startShop(t, &stores{}), t.TempDir()
	tree := treeOf(map[string]string{"shop.db": sqltext.FileMagic})
	must(t, c.put(t, ".", creator{}, tree))
	must(t, os.CopyFS(dir, tree))
	d, err := findDisk(t.Context(), c, "shop")
	must(t, err)
	d.spec.WasiProcess = true
	if _, err := d.plan(t.Context(), dir, "."); err == nil || !strings.Contains(err.Error(), "which a WASI server can't write") {
		t.Errorf("got %v", err)
	}
}
