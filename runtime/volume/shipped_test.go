package volume

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

func TestShippedSQLiteFileBecomesADatabaseThatLaterReleasesDontHide(t *testing.T) {
	r := newRig(t)
	file, log := r.sqliteFile("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 'shipped' AS word")
	tree := fstest.MapFS{"db/a.db": {Data: file}, "db/a.db-wal": {Data: log}, "db/empty.db": {}}
	r.mounts = []files.Mount{{Path: "/data", Image: r.packTree(tree)}}
	p := r.run("shop")
	_, err := p.fs.OpenDatabase("/data/db/a.db", false)
	r.refuses(err, files.ErrReadOnly)

	r.writable = true
	p = p.restart()
	p.exec(p.open("/data/db/a.db"), "UPDATE t SET word = word || '+mine'")
	p.create("/data/db/empty.db", "filled")
	p.create("/data/db/own.db", "own")
	r.must(p.catalog.volume.Sync(t.Context()))

	tree["db/own.db"] = tree["db/a.db"]
	r.mounts[0].Image = r.packTree(tree)
	p = p.restart()
	r.equal(p.describe("data/db"), "a.db=shipped+mine empty.db=filled own.db=own")
	r.must(p.Remove("data/db/own.db"), p.move("db", "moved"), p.catalog.volume.Sync(t.Context()))
	r.equal(p.restart().describe("data"), "moved/a.db=shipped+mine moved/empty.db=filled")
}

func TestShippedFileStaysAsItIsIfItsCopyDoesNotFit(t *testing.T) {
	r := newRig(t)
	r.mounts, r.writable = []files.Mount{{Path: "/data", Image: r.packTree(fstest.MapFS{"a": {Data: make([]byte, 200_000)}})}}, true
	m := r.start()
	before := r.tree(m.File, "data/a")
	r.must(write(m.File, "data/large", m.volume.cfg.Quota-100_000, nil))
	r.refuses(write(m.File, "data/a", 0, []byte("new")), files.ErrNoSpace)
	r.refuses(m.Rename("data/a", m.File, "data/b"), files.ErrNoSpace)
	r.must(m.Remove("data/large"), m.volume.Sync(t.Context()))
	r.same(r.tree(r.start().File, "data/a"), before)
	if used := m.volume.Used(); used > 0 {
		t.Errorf("the failed copies take %d bytes", used)
	}
}

// A restore that only brings a shipped file back would claim to change nothing.
func TestVersionsListADeletedShippedFile(t *testing.T) {
	r := newRig(t)
	r.mounts, r.writable = []files.Mount{{Path: "/data", Image: r.pack("a")}}, true
	m := r.start()
	r.must(m.Remove("data/a"), m.volume.Sync(t.Context()))
	rows, err := r.tables().keys(t.Context(), VersionsQuery, 10)
	if len(rows) != 1 || !strings.HasSuffix(rows[0].(string), " a (change of a shipped file)") {
		t.Errorf("got %q, %v", rows, err)
	}
}
