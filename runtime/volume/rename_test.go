package volume

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

const (
	paths        = "SELECT path FROM databases WHERE path NOT NULL ORDER BY path"
	foreignLease = "REPLACE INTO lease VALUES (1, 'shop.other', unixepoch() + 600)"
)

func noChange() error { return nil }

// renamed returns a program that has renamed its database to b.db, so the catalog has all tables.
func (r *rig) renamed() *program {
	p := r.run("shop")
	p.create("data/a.db", "kept")
	r.must(p.move("a.db", "b.db"))
	return p
}

func TestRenameWaitsForTheLeaseOfAnotherProcess(t *testing.T) {
	p := newRig(t).renamed()
	p.command("shop.catalog", foreignLease)
	attempts := 0
	intercept(p.catalog, func(_ string, st *capability.Statement) error {
		if strings.HasPrefix(st.Text, "REPLACE INTO lease") {
			attempts++
		}
		if attempts == 1 && strings.HasPrefix(st.Text, "BEGIN") {
			p.command("shop.catalog", "UPDATE lease SET until = 0")
		}
		return nil
	})
	p.must(p.move("b.db", "c.db"))
	if attempts != 2 {
		t.Errorf("it has asked for the lease %d times", attempts)
	}
}

func TestProcessThatHasLostItsLeaseLoadsNothing(t *testing.T) {
	p := newRig(t).renamed()
	file, _ := p.sqliteFile(newRows)
	intercept(p.catalog, func(_ string, st *capability.Statement) error {
		if st.Operation == capability.LoadFile { // as after a long pause
			p.command("shop.catalog", foreignLease)
			p.catalog.renewed = time.Time{}
		}
		return nil
	})
	p.refuses(p.catalog.Import("/data/new.db", bytes.NewReader(file), noChange), errLeased)
	p.equal(p.command("shop.catalog", paths), "/data/b.db")
}

func TestCatalogChangesOnlyAfterTheVolume(t *testing.T) {
	p := newRig(t).renamed()
	p.must(NewWriter().Take(p.ctx, p.tables()))
	p.equal(p.exec(p.tables(), "SELECT name FROM names WHERE dir = 0"), "") // the note went before the rename returned
	p.catalog.volume.Unlink(noteDir, "any")                                 // a change that can't be stored
	if _, err := p.catalog.Open("/data/new.db", true); err == nil {
		t.Error("a database was created")
	}
	p.must(p.catalog.Move([]files.Move{{From: "/data/b.db", To: "/data/c.db"}}, noChange)) // it stays pending
	p.equal(p.command("shop.catalog", paths), "/data/b.db")
}

func TestOutdatedProcessesAndCommandsTakeNoPath(t *testing.T) {
	p := newRig(t).renamed().restart()
	command, err := OpenCatalog(p.ctx, CatalogConfig{App: p.app, Connect: p.connect, Explain: p.Logf})
	p.must(err)
	p.refuses(command.Move([]files.Move{{From: "/data/b.db"}}, noChange), errCommand)
	p.refuses(command.Truncate("/data/b.db", false, noChange), errCommand)

	p.command("shop.catalog", "UPDATE databases SET path = '/data/c.db'") // as another process does
	p.refuses(p.catalog.Import("/data/c.db", strings.NewReader(""), noChange), files.ErrPlainFile)
	_, err = p.catalog.Open("/data/b.db", false)
	p.refuses(err, errOutdated)
	p.equal(p.restart().describe("data"), "c.db=kept")
}

func TestEditedTablesLeadToNoDatabaseOfAnotherApp(t *testing.T) {
	p := newRig(t).renamed()
	v := p.catalog.volume
	p.must(v.withNote(`{"steps": [{"ending": "ping", "to": "/data/c.db"}]}`, noChange), v.Sync(p.ctx))
	_, err := Open(p.ctx, Config{Read: p.tables(), Explain: p.Logf, Catalog: p.reader()})
	if err == nil || !strings.Contains(err.Error(), "invalid note") {
		t.Errorf("with a note for the app shopping: %v", err)
	}
	p.command("shop.catalog", "UPDATE databases SET name = 'shopping'")
	_, err = OpenCatalog(p.ctx, CatalogConfig{App: p.app, Connect: p.connect, Explain: p.Logf})
	if err == nil || !strings.Contains(err.Error(), "belongs to another app") {
		t.Errorf("with a row for the app shopping: %v", err)
	}
}

func TestWaitForALeaseThatIsAlwaysRenewedEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t}
		ctx, cancel := context.WithTimeout(t.Context(), 10*leaseFor)
		defer cancel()
		noRows := func(context.Context, capability.Statement) (none capability.Result, _ error) { return none, ctx.Err() }
		c, err := OpenCatalog(ctx, CatalogConfig{App: "shop", Connect: func(string) (Run, func()) { return noRows, func() {} }})
		r.must(err)
		r.refuses(c.takeLease(), errLeased)
	})
}

func TestEachPathHasOneDatabaseOrNone(t *testing.T) {
	p := newRig(t).renamed()
	other, err := OpenCatalog(p.ctx, CatalogConfig{App: p.app, Connect: p.connect, Explain: p.Logf})
	p.must(err)
	p.create("data/new.db", "first")
	name, err := other.Open("/data/new.db", true)
	p.must(err)
	p.equal(p.command(name, words), "first")

	p.create("tmp/c.db", "temporary")
	p.refuses(p.catalog.Import("/tmp/c.db", strings.NewReader(""), noChange), files.ErrPlainFile)
	p.equal(p.describe("tmp"), "c.db=temporary")

	_, err = other.Open("/data/none.db", false)
	p.refuses(err, files.ErrNotExist)
	p.refuses(p.catalog.Move([]files.Move{{From: "/data/none.db"}}, noChange), files.ErrNotExist)
}

func TestTidyEndsTheLeaseOfTheRenameThatItCompletes(t *testing.T) {
	p := newRig(t).renamed()
	fails := true
	intercept(p.catalog, func(_ string, st *capability.Statement) error {
		if fails && strings.Contains(st.Text, "SET path = new") {
			return capability.Errorf(capability.Exhausted, "the disk is full")
		}
		return nil
	})
	p.must(p.move("b.db", "c.db"))
	p.equal(p.command("shop.catalog", "SELECT 'held' FROM lease"), "held")
	fails = false
	p.must(p.catalog.Tidy(p.ctx))
	p.equal(p.command("shop.catalog", "SELECT 'held' FROM lease"), "")
}
