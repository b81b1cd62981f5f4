package volume

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// inWAL leaves the word "new" in the file, and "logged" in its log.
const inWAL = newRows + "; PRAGMA journal_mode = WAL; INSERT INTO t VALUES ('logged')"

// intercept calls a function before each statement of a catalog. Its error fails the statement.
func intercept(c *Catalog, before func(database string, st *capability.Statement) error) {
	connect := c.cfg.Connect
	c.cfg.Connect = func(database string) (Run, func()) {
		run, done := connect(database)
		return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
			if err := before(database, &st); err != nil {
				return capability.Result{}, err
			}
			return run(ctx, st)
		}, done
	}
}

// reader returns the catalog of another process, which may only read.
func (p *program) reader() *Catalog {
	c, err := OpenCatalog(p.ctx, CatalogConfig{App: p.app, Connect: p.connect, Guest: p.guest, Explain: p.Logf})
	p.must(err)
	intercept(c, func(_ string, st *capability.Statement) error {
		st.ReadOnly = !st.OfNode
		return nil
	})
	return c
}

// keeps checks that a database of the app has a word.
func (p *program) keeps(word string) {
	p.Helper()
	for name := range strings.FieldsSeq(p.command(p.app+".catalog", "SELECT name FROM databases")) {
		if p.command(name, "SELECT name FROM sqlite_schema") != "" && strings.Contains(p.command(name, words), word) {
			return
		}
	}
	p.Errorf("no database of %s has %q", p.app, word)
}

func TestBackupInWALModeLastsOutsideOfTheVolume(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	file, log := r.sqliteFile(inWAL)
	r.must(p.Mkdir("var"))
	for _, name := range []string{"a", "b", "c", "d"} {
		p.create("var/"+name+".db", "old")
	}
	p.guest.Close()
	r.must(p.overwrite("var/a.db", file),
		p.Remove("var/b.db"), write(p.File, "var/x", 0, file), p.Rename("var/x", p.File, "var/b.db"),
		p.overwrite("var/c.db", file), write(p.File, "var/c.db-wal", 0, log),
		p.Remove("var/d.db"), write(p.File, "var/x", 0, file), write(p.File, "var/x-wal", 0, log),
		p.Rename("var/x", p.File, "var/d.db"), p.Rename("var/x-wal", p.File, "var/d.db-wal"))
	r.equal(p.restart().describe("var"), "a.db=new b.db=new c.db=new logged d.db=new logged")
	r.equal(r.command("shop", words), "new")
}

func TestFailedRestoreOutsideOfTheVolumeKeepsTheOldRows(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	file, _ := r.sqliteFile(newRows)
	r.must(p.Mkdir("var"))
	for _, name := range []string{"a", "b", "c"} {
		p.create("var/"+name+".db", "old")
	}
	r.must(p.overwrite("var/b.db", file[:5000]), p.Remove("var/c.db"), write(p.File, "var/x", 0, file))
	p.failsLoads = true
	r.must(p.overwrite("var/a.db", file))
	if p.Rename("var/x", p.File, "var/c.db") == nil {
		t.Error("a rename that doesn't last has succeeded")
	}
	r.equal(p.restart().describe("var"), "a.db=old b.db=old")
}

func TestConnectionsGetAnyNewContent(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	file, log := r.sqliteFile(inWAL)
	r.must(p.Mkdir("var"))
	for _, name := range []string{"data/a.db", "var/b.db", "tmp/c.db"} {
		run := p.create(name, "old")
		r.must(p.overwrite(name, file))
		r.equal(p.exec(run, words), "new")
		r.must(write(p.File, name+"-wal", 0, log))
		r.equal(p.exec(run, words), "new logged")
		r.must(p.overwrite(name, nil))
		p.exec(run, newRows)
	}
	p = p.restart()
	r.equal(p.describe("data")+" "+p.describe("var"), "a.db=new b.db=new")
}

func TestConnectionsWorkAfterALostAnswer(t *testing.T) {
	r := newRig(t)
	file, _ := r.sqliteFile(newRows)
	for at, lost := int64(1), true; lost; at++ {
		p := r.run(fmt.Sprint("app", at))
		run, want := p.create("data/a.db", "old"), "a.db=new more"
		p.survives = true
		p.faultAt.Store(p.commits.Load() + at)
		if p.overwrite("data/a.db", file) != nil {
			want = "a.db=old more"
		}
		lost = p.commits.Load() >= p.faultAt.Swap(0)
		p.exec(run, "INSERT INTO t VALUES ('more')")
		p = p.restart()
		r.equal(p.describe("data"), want)
		p.kill()
	}
}

func TestLateTakeoverKeepsWhatWasWrittenMeanwhile(t *testing.T) {
	r := newRig(t)
	for _, app := range []string{"removed", "renamed"} {
		p := r.run(app)
		p.exec(p.create("data/a.db", "old"), "BEGIN; "+words)
		if p.create("data/b.db", "new"); app == "renamed" {
			r.must(p.move("a.db", "old.db"))
		}
		r.must(p.move("b.db", "a.db"))
		p.open("data/a.db")
		r.command(app, "INSERT INTO t VALUES ('job')")
		p = p.restart()
		if p.open("data/a.db"); app == "renamed" {
			r.must(p.Remove("data/old.db"))
		}
		r.equal(r.command(app, words), "new")
		p.keeps("job")
	}
}

func TestTakeoverKeepsTheCommitsOfOthers(t *testing.T) {
	r := newRig(t)
	for _, ending := range []string{"", ".b.db"} {
		for at, written := 1, true; written; at++ {
			p := r.run(fmt.Sprint("app", len(ending), "-", at))
			p.create("data/a.db", "old")
			p.create("data/b.db", "new")
			r.must(p.move("a.db", "c.db"))
			left := at
			intercept(p.catalog, func(_ string, st *capability.Statement) error {
				if st.Operation == capability.LoadFile && len(slices.Collect(st.Args.All())[1].Bytes) == 0 {
					if left--; left == 0 {
						r.command(p.app+ending, "INSERT INTO t VALUES ('other')")
					}
				}
				return nil
			})
			r.must(p.move("b.db", "a.db"))
			p = p.restart()
			p.open("data/a.db")
			if written = left <= 0; written {
				p.keeps("other")
			}
			p.kill()
		}
	}
}

func TestFileThatAnotherProcessOpensKeepsItsRows(t *testing.T) {
	r := newRig(t)
	for _, app := range []string{"early", "late"} {
		p := r.run(app)
		p.create("data/next.db", "live")
		r.must(p.move("next.db", "live.db"))
		web := p.reader()
		if app == "early" {
			_, err := web.Open("/data/live.db", false)
			r.must(err)
		}
		p.create("data/next.db", "half")
		name, err := web.Open("/data/live.db", false)
		r.must(err)
		r.equal(r.command(name, words), "live")
	}
}

func TestNameReturnsOnlyToItsPath(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	p.create("data/first.db", "first")
	r.must(p.Mkdir("data/1"), p.Mkdir("data/2"))
	p.create("data/1/t.db", "one")
	name := p.catalog.Name("/data/1/t.db")
	p.guest.Close()
	r.must(p.Remove("data/1/t.db"))
	r.command("shop.catalog", "DELETE FROM former") // as after many other removals
	if p.create("data/2/t.db", "two"); p.catalog.Name("/data/2/t.db") == name {
		t.Errorf("both files have had the database %s", name)
	}
}

func TestOthersComputeWhileCloseLoadsAFile(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	blocked := false
	p.fs = files.New(files.Config{Limit: 1 << 30, Disk: files.Disk{Databases: p.catalog, Explain: r.Logf}, Block: func(do func()) {
		blocked = true
		do()
		blocked = false
	}})
	p.File = p.fs.Root()
	run := p.create("a.db", "old")
	intercept(p.catalog, func(string, *capability.Statement) error {
		if !blocked {
			return errors.New("the guest has kept its place")
		}
		return nil
	})
	file, _ := r.sqliteFile(newRows)
	r.must(p.overwrite("a.db", file))
	r.equal(p.exec(run, words), "new")
}

func TestEndlessCheckOfAFileIsStopped(t *testing.T) {
	t.Parallel()
	r := &rig{T: t}
	file, _ := r.sqliteFile(`CREATE VIEW x_config AS
		WITH RECURSIVE n (v) AS (SELECT 1 UNION ALL SELECT v FROM n) SELECT 'k' k, v FROM n;
		PRAGMA writable_schema = ON; INSERT INTO sqlite_schema VALUES ('table', 'x', 'x', 0, 'CREATE VIRTUAL TABLE x USING fts5(a)')`)
	conn := sqltest.Group(t).Connect("sql", "shop")
	defer conn.Close()
	run := Run(func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		result, _, err := conn.Run(ctx, replica.Call{}, st, replica.Limits{Quota: 1 << 20, Patience: 20 * time.Millisecond})
		return result, err
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := run.rowsOf(ctx, capability.LoadFile.With(valueOf(0), valueOf(file)))
	r.must(err)
	_, err = run.rowsOf(ctx, capability.LoadFile.With(valueOf(len(file)), valueOf(nil)))
	if err == nil || !strings.Contains(err.Error(), "takes over") {
		t.Errorf("got %v", err)
	}
}

func TestTakeoverMovesNoDatabaseDuringATransaction(t *testing.T) {
	r := newRig(t)
	const begin = "BEGIN; INSERT INTO t VALUES ('more')"
	for _, app := range []string{"before", "during"} {
		p := r.run(app)
		p.create("data/a.db", "old")
		run := p.create("data/b.db", "new")
		r.must(p.move("a.db", "c.db"))
		begins := sync.OnceFunc(func() { p.exec(run, begin) })
		if app == "before" {
			begins()
		}
		intercept(p.catalog, func(_ string, st *capability.Statement) error {
			if strings.HasPrefix(st.Text, "REPLACE INTO former") {
				begins()
			}
			return nil
		})
		r.must(p.move("b.db", "a.db"))
		if app == "before" { // nothing has moved aside
			r.equal(p.catalog.Name("/data/c.db"), app)
		}
		p.exec(run, "COMMIT")
		r.equal(p.restart().describe("data"), "a.db=new more c.db=old")
	}
}

func TestFailedDeletionIsReportedAndRepeated(t *testing.T) {
	p := newRig(t).renamed()
	p.create("data/c.db", "removed")
	name := p.catalog.Name("/data/c.db")
	p.guest.Close()
	p.failsLoads = true
	p.must(p.Remove("data/c.db"))
	p.refuses(p.catalog.sweep(), errNoLoads)
	p.equal(p.restart().command(name, "SELECT name FROM sqlite_schema"), "")
}

func TestFileKeepsACommitThatItsCopyHasMissed(t *testing.T) {
	p := newRig(t).run("shop")
	p.create("data/a.db", "old")
	p.create("data/b.db", "new")
	intercept(p.catalog, func(database string, st *capability.Statement) error {
		if database == "shop" && st.Operation == capability.LoadFile && slices.Collect(st.Args.All())[1].Kind == capability.Null {
			p.command("shop.b.db", "INSERT INTO t VALUES ('late')")
		}
		return nil
	})
	p.must(p.move("b.db", "a.db"))
	p.equal(p.restart().describe("data"), "a.db=new late")
}
