package replica

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

const (
	fillTable = "CREATE TABLE t(id INTEGER PRIMARY KEY, v); " +
		"INSERT INTO t SELECT value, printf('%1000d', value) FROM generate_series(1, ?)"
	intactRows = "SELECT count(*) FROM t WHERE v = printf('%1000d', id)"
)

// SQLite's journal had a copy of each deleted page, so a full disk refused to delete more than
// 16 MiB. It refused VACUUM, too.
//
//test:later
func TestFullDiskDeletesHalfOfATableAndVacuums(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g := n.connect(t, "db")
	g.do(fillTable, 38000)
	n.full.Store(true)
	g.fails("DELETE FROM t WHERE id % 2", capability.Exhausted, "delete in smaller steps")
	g.want("BEGIN; DELETE FROM t WHERE id <= 19000; ROLLBACK; "+intactRows, "38000")
	g.do("DELETE FROM t WHERE id <= 19000")

	g.limits.Patience = patience / 100 // VACUUM waits that long for room
	g.fails("VACUUM", capability.Exhausted, "delete more rows first")
	g.limits.Patience = patience
	n.lends.Store(20 << 20)
	g.fails("UPDATE t SET v = replace(v, ' ', '-')", capability.Exhausted, "only 16 MiB")
	g.want("VACUUM; SELECT page_count < 4800 FROM pragma_page_count", "1")
	g.want(intactRows, "19000")
	g.want("PRAGMA integrity_check", "ok")
	if left := n.borrowed.Load(); left != 0 {
		t.Errorf("%d bytes are still borrowed", left)
	}
}

//test:later
func TestLargeRollbacksAndVacuumsWorkWithAllKindsOfPages(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	n.lends.Store(32 << 20)
	g := n.connect(t, "db")
	for _, pragma := range []string{"page_size = 4096", "page_size = 512", "page_size = 65536", "auto_vacuum = FULL"} {
		file := sqliteFile(t, "PRAGMA "+pragma+"; "+strings.Replace(fillTable, "?", "6000", 1))
		must(t, n.Load(t.Context(), "sql", "db", bytes.NewReader(file), 1<<30))
		g.do("BEGIN; DELETE FROM t WHERE id <= 1500; SAVEPOINT s")
		for _, change := range []string{"UPDATE t SET v = v || 'longer than before'", "DELETE FROM t WHERE id > 2000", "DROP TABLE t"} {
			g.want(change+"; ROLLBACK TO s; "+intactRows, "4500")
		}
		g.want("UPDATE t SET v = 1 WHERE id = 6000; COMMIT; "+intactRows, "4499")
		g.fails("UPDATE t SET v = replace(v, ' ', '-'), id = iif(id = 6000, 5999, id)", capability.InvalidRequest, "UNIQUE")
		g.want("PRAGMA integrity_check", "ok")
		n.full.Store(true)
		g.want("VACUUM; "+intactRows, "4499")
		g.want("PRAGMA integrity_check", "ok")
		n.full.Store(false)
	}
}

// A DELETE was refused if its trigger or a full-text index needed a page.
func TestDeleteMayTakePagesOnAFullDiskAndAtTheQuota(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g := n.connect(t, "db")
	g.do(fillTable, 10)
	const insert = "INSERT INTO audit VALUES (randomblob(20000));"
	g.do("CREATE TABLE audit(v); CREATE TRIGGER r AFTER DELETE ON t BEGIN " + insert + " END")
	n.full.Store(true)
	n.lends.Store(32 << 20)
	g.fails(insert, capability.Exhausted, "the disk is full")
	g.want("BEGIN IMMEDIATE; DELETE FROM t WHERE id = 1; COMMIT; "+intactRows, "9")
	g.fails("BEGIN; "+insert+" DELETE FROM t WHERE id = 2; COMMIT", capability.Exhausted, "the disk is full")
	n.full.Store(false)
	g.limits.Quota = g.db.tip().size
	g.want("DELETE FROM t WHERE id = 2; "+intactRows, "8")
	g.fails(insert, capability.Exhausted, "quota")
}

func TestVolumeStoresItsLastWritesInTheReserve(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g := n.connect(t, capability.VolumeOf("shop.web"))
	g.do(fillTable, 1)
	const insert = "INSERT INTO t (v) SELECT printf('%16000d', value) FROM generate_series(1, 1200)"
	n.full.Store(true)
	n.lends.Store(32 << 20)
	g.fails(insert, capability.Exhausted, "the disk is full")
	g.limits.Volume = true
	g.want(insert+"; SELECT count(*) FROM t", "1201")
	n.lends.Store(0)
	g.fails(insert, capability.Exhausted, "the disk is full")
}

// A full disk dropped each change before the backup had read it, and recorded no large one. So the
// backup copied all databases every few seconds.
func TestExportStaysIncrementalOnAFullDisk(t *testing.T) {
	t.Parallel()
	c := founded(t, 1)
	b := &backup{t: t, from: c.leader()}
	b.from.spare.Store(1)
	b.from.unsaved.Store(16 << 20)
	c.do("db", "CREATE TABLE t AS SELECT randomblob(1500000)")
	b.update()
	base := len(b.packs)
	c.do("db", "INSERT INTO t VALUES (randomblob(1500000))")
	b.update()
	if size := len(slices.Concat(b.packs[base:]...)); size > 2000000 {
		t.Errorf("the increment has %d bytes", size)
	}
	want := c.version("the insert")
	if good, bad := b.replay(want.at); !bytes.Equal(good["db"], want.content) {
		t.Errorf("the backup has other content: %v", bad)
	}
}
