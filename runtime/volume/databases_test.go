package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// program is one run of a process that uses SQLite.
type program struct {
	*rig
	*files.File

	app     string
	fs      *files.FS
	catalog *Catalog
	guest   *capability.Session
	last    uint32
	ctx     context.Context
	kill    func()

	// The commit with the number faultAt, counted from 1, loses its answer. Unless the program
	// survives, nothing that follows arrives.
	commits, faultAt atomic.Int64
	survives         bool
	failsLoads       bool
}

func (r *rig) Find(capability.Call) (any, error)                                              { return r.sql, nil }
func (*rig) Called(context.Context, string, string, string, capability.Status, time.Duration) {}
func (*rig) Calling(ctx context.Context, _, _ string) context.Context                         { return ctx }
func (*rig) Failed(capability.Caller, string, *capability.HTTPRequest, *capability.Error)     {}
func (*rig) Dropped(capability.Caller)                                                        {}
func (*rig) Denied(capability.Caller, string, string, *capability.Error)                      {}

// run starts a program with a volume at /data.
func (r *rig) run(app string) *program { return r.runUntil(app, 0) }

// runUntil is like run, with a crash at a commit of the file system's start. 0 means none.
func (r *rig) runUntil(app string, faultAt int64) *program {
	ctx, cancel := context.WithCancel(r.Context())
	p := &program{rig: r, app: app, ctx: ctx}
	p.guest = capability.NewSession(capability.Caller{App: app, Process: true}, []*capability.Grant{{
		CapabilityId: "sql", ProviderType: "sql", Permissions: []string{capability.SQLRead, capability.SQLWrite},
	}}, r, r)
	connect := func(name string) (Run, func()) {
		run, done := r.connect(name)
		return func(_ context.Context, st capability.Statement) (capability.Result, error) {
			if ctx.Err() != nil {
				return capability.Result{}, ctx.Err()
			}
			loads := st.Operation == capability.LoadFile
			if loads && p.failsLoads {
				return capability.Result{}, errNoLoads
			}
			result, err := run(r.Context(), st)
			word, _ := capability.Keyword(st.Text)
			if loads && slices.Collect(st.Args.All())[1].Kind != capability.Null || word == "WITH" ||
				result.InTransaction || !capability.MayCommit(st.Text) || p.commits.Add(1) != p.faultAt.Load() {
				return result, err
			}
			if !p.survives {
				cancel()
			}
			return capability.Result{}, errors.New("the answer was lost")
		}, done
	}
	read, closeRead := connect(app + ".web.volume")
	write, closeWrite := connect(app + ".web.volume")
	w := NewWriter()
	catalog, err := OpenCatalog(ctx,
		CatalogConfig{App: app, Process: app + ".web", Connect: connect, Guest: p.guest, Explain: r.Logf})
	r.must(err, w.Take(ctx, write))
	v, err := Open(ctx, Config{
		Read: read, Write: write, Blobs: &r.blobs, Bucket: app, Writer: w, Quota: 100 << 20, Explain: r.Logf, Catalog: catalog,
	})
	r.must(err)
	var running sync.WaitGroup
	running.Go(func() { _ = v.Run(ctx) }) // syncs return its error
	if faultAt > 0 {
		p.faultAt.Store(p.commits.Load() + faultAt)
	}
	disk := files.Disk{Volume: v, Path: "/data", Writable: r.writable, Databases: catalog, Explain: r.Logf}
	if r.disturb != nil {
		r.disturb(&disk)
	}
	p.fs = files.New(files.Config{Mounts: r.mounts, Limit: 1 << 30, Disk: disk})
	p.File, p.catalog, p.kill = p.fs.Root(), catalog, sync.OnceFunc(func() {
		cancel()
		running.Wait()
		closeRead()
		closeWrite()
		p.guest.Close()
		r.must(p.fs.Close())
	})
	r.Cleanup(p.kill)
	if faultAt == 0 {
		r.must(catalog.Tidy(ctx))
	}
	return p
}

func (p *program) restart() *program {
	p.kill()
	return p.run(p.app)
}

// open returns a connection of the guest.
func (p *program) open(file string) Run {
	p.Helper()
	name, err := p.fs.OpenDatabase(file, true)
	p.last++
	id := capability.Connection{Number: p.last, CapabilityID: "sql", Database: name}
	p.must(err, p.guest.Connect(id))
	return func(ctx context.Context, st capability.Statement) (capability.Result, error) {
		return p.guest.Run(ctx, id, st)
	}
}

func (r *rig) exec(run Run, text string) string {
	r.Helper()
	words, err := run.keys(r.Context(), text)
	r.must(err)
	return strings.TrimSpace(fmt.Sprintln(words...))
}

// command runs a statement as `wasmatrix sql` does.
func (r *rig) command(database, text string) string {
	r.Helper()
	run, done := r.connect(database)
	defer done()
	return r.exec(run, text)
}

func (r *rig) equal(got, want string) {
	r.Helper()
	if got != want {
		r.Fatalf("got %q, want %q", got, want)
	}
}

func (p *program) create(file, word string) Run {
	run := p.open(file)
	p.exec(run, "CREATE TABLE t AS SELECT '"+word+"' AS word")
	return run
}

const words = "SELECT word FROM t"

// describe opens the files in and below a directory, and lists their words.
func (p *program) describe(dir string) string {
	var all []string
	for name, what := range p.tree(p.File, dir) {
		if what != "directory" {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	for n, name := range all {
		all[n] = strings.TrimPrefix(name, dir+"/")
		if info, _ := p.Lookup(name, true); path.Ext(name) == ".db" && info.Size > 0 {
			all[n] += "=" + p.exec(p.open(name), words)
		}
	}
	return strings.Join(all, " ")
}

// sqliteFile returns a file that SQLite has written, and its write-ahead log.
func (r *rig) sqliteFile(text string) (file, log []byte) {
	name := filepath.Join(r.TempDir(), "a.db")
	db, err := sqlite3.Open(name)
	r.must(err)
	defer db.Close()
	r.must(db.Exec("PRAGMA locking_mode = EXCLUSIVE; " + text))
	file, err = os.ReadFile(name)
	r.must(err)
	log, _ = os.ReadFile(name + "-wal") // there may be none
	return file, log
}

const newRows = "CREATE TABLE t AS SELECT 'new' AS word"

func (p *program) overwrite(name string, content []byte) error {
	f, err := p.Open(name, files.How{Truncate: true})
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write(content, 0)
	return cmp.Or(err, f.Sync(p.ctx))
}

func (p *program) move(from, to string) error { return p.Rename("data/"+from, p.File, "data/"+to) }

func TestStopAtAnyCommitLeavesEachDatabaseWhole(t *testing.T) {
	const before = "d/a.db=old d/b.db=other d/file plain.db=new"
	for name, c := range map[string]struct {
		do     func(p *program, content []byte) error
		states []string // that a disk could have; the last one is the result
	}{
		"directory": {
			func(p *program, _ []byte) error { return p.move("d", "e") },
			[]string{"e/a.db=old e/b.db=other e/file plain.db=new"},
		},
		"database over database": {
			func(p *program, _ []byte) error { return p.move("d/b.db", "d/a.db") },
			[]string{"d/a.db=other d/file plain.db=new"},
		},
		"database over file": {
			func(p *program, _ []byte) error { return p.move("d/b.db", "plain.db") },
			[]string{"d/a.db=old d/file plain.db=other"},
		},
		"file over database": {
			func(p *program, _ []byte) error { return p.move("plain.db", "d/a.db") },
			[]string{"d/a.db=new d/b.db=other d/file"},
		},
		"restore": {
			func(p *program, _ []byte) error {
				if err := p.move("d/a.db", "old.db"); err != nil {
					return err
				}
				return p.move("plain.db", "d/a.db")
			},
			[]string{"d/b.db=other d/file old.db=old plain.db=new", "d/a.db=new d/b.db=other d/file old.db=old"},
		},
		"copy": {
			func(p *program, content []byte) error { return p.overwrite("data/d/a.db", content) },
			[]string{"d/a.db d/b.db=other d/file plain.db=new", "d/a.db=new d/b.db=other d/file plain.db=new"},
		},
		"removal": {
			func(p *program, _ []byte) error { return p.Remove("data/d/b.db") },
			[]string{"d/a.db=old d/file plain.db=new"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			content, _ := r.sqliteFile(newRows)
			for at, stopped := int64(1), true; stopped; at++ {
				p := r.run(fmt.Sprint("app", at))
				r.must(p.Mkdir("data/d"), write(p.File, "data/d/file", 0, nil), write(p.File, "data/plain.db", 0, content))
				p.create("data/d/a.db", "old")
				p.create("data/d/b.db", "other")
				p.guest.Close()
				p.faultAt.Store(p.commits.Load() + at)
				err := c.do(p, content)
				stopped = p.ctx.Err() != nil
				p = p.restart()
				got := p.describe("data")
				if !stopped {
					r.must(err)
					r.equal(got, c.states[len(c.states)-1])
				} else if got != before && !slices.Contains(c.states, got) {
					t.Fatalf("after commit %d, the files are %s", at, got)
				}
				if _, rest, ok := strings.Cut(got, "a.db="); ok {
					r.equal(r.command(p.app, words), strings.Fields(rest)[0])
				}
				r.equal(r.command(p.app+".catalog", `SELECT name FROM databases JOIN states ON name LIKE '%' || ending
					WHERE path IS NULL AND ending != '' AND disposable`), "")
				p.kill()
			}
		})
	}
}

func TestRowsAfterALostAnswerLast(t *testing.T) {
	r := newRig(t)
	for at, lost := int64(1), true; lost; at++ {
		p := r.run(fmt.Sprint("app", at))
		old, fresh := p.create("data/a.db", "old"), p.create("data/b.db", "new")
		r.must(p.move("a.db", "c.db"))
		p.survives = true
		p.faultAt.Store(p.commits.Load() + at)
		want := "a.db=new"
		if p.move("b.db", "a.db") != nil {
			want = "b.db=new"
		}
		lost = p.commits.Load() >= p.faultAt.Swap(0)
		add := func(run Run) string {
			if _, err := run.rows(p.ctx, "INSERT INTO t VALUES ('more')"); err != nil {
				return ""
			}
			return " more"
		}
		want += add(fresh) + " c.db=old" + add(old)
		p = p.restart()
		r.equal(p.describe("data"), want)
		p.kill()
	}
}

func TestConnectionsFollowTheirFile(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	content, _ := r.sqliteFile(newRows)
	old := p.create("data/a.db", "old")
	p.exec(old, "BEGIN; INSERT INTO t VALUES ('during')")
	r.refuses(p.overwrite("data/a.db", content), files.ErrBusy)
	r.must(write(p.File, "data/plain", 0, content), p.move("a.db", "b.db"), p.move("plain", "a.db"))
	p.exec(old, "COMMIT")
	fresh := p.open("data/a.db")
	p.exec(old, "INSERT INTO t VALUES ('after')")
	p.exec(fresh, "INSERT INTO t VALUES ('too')")
	r.equal(p.describe("data"), "a.db=new too b.db=old during after")
	r.equal(r.command("shop", words), "new too")

	r.must(p.overwrite("data/a.db", content), p.Remove("data/b.db"))
	p.exec(fresh, "INSERT INTO t VALUES ('again')")
	r.equal(r.command("shop", words), "new again")
	r.equal(p.exec(old, words), "old during after")
	r.equal(p.restart().describe("data"), "a.db=new again")
	r.equal(r.command("shop.b.db", "SELECT name FROM sqlite_schema"), "")
}

func TestFileThatIsBuiltElsewhereIsTheAppsDatabase(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	for n, word := range []string{"first", "second", "third"} {
		if p.create("data/next.db", word); n > 0 {
			r.equal(p.catalog.Name("/data/a.db"), "shop")
		}
		r.must(p.move("next.db", "a.db"))
		r.equal(r.command("shop", words), word)
		r.equal(p.describe("data"), "a.db="+word)
	}
	content, _ := r.sqliteFile(newRows)
	p = r.run("seeded")
	r.must(write(p.File, "data/a.db", 0, content))
	r.equal(p.describe("data"), "a.db="+r.exec(p.open("data/a.db"), words))
	r.equal(r.command("seeded", words), "new")
}

func TestReplacementOutsideOfTheVolumeLasts(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	content, _ := r.sqliteFile(newRows)
	r.must(p.Mkdir("var"))
	p.create("var/a.db", "old")
	p.create("var/b.db", "old")
	p.create("tmp/c.db", "moved")
	r.must(write(p.File, "tmp/plain", 0, content), p.Rename("tmp/plain", p.File, "var/a.db"), p.overwrite("var/b.db", content),
		p.Rename("tmp/c.db", p.File, "var/c.db"))
	r.equal(p.restart().describe("var"), "a.db=new b.db=new c.db=moved")
	r.equal(r.command("shop", words)+r.command("shop.b.db", words), "newnew")
}

func TestPlainFileIsOpenedWithItsLog(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	file, log := r.sqliteFile("PRAGMA page_size = 1024; PRAGMA journal_mode = WAL; " + newRows +
		"; CREATE TABLE large AS SELECT zeroblob(900000); INSERT INTO t VALUES ('logged'); INSERT INTO t VALUES ('torn')")
	log[len(log)-1]++
	r.must(write(p.File, "data/a.db", 0, file), write(p.File, "data/a.db-wal", 0, log))
	p.open("data/a.db")
	r.equal(p.restart().describe("data"), "a.db=new logged")
}

func TestFileThatCannotBeLoadedStaysAsItIs(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	content, _ := r.sqliteFile(newRows)
	r.must(write(p.File, "data/cut", 0, content[:5000]), write(p.File, "data/text", 0, []byte("text")),
		write(p.File, "data/hot", 0, content), write(p.File, "data/hot-journal", 0, []byte("\xd9\xd5\x05\xf9\x20\xa1\x63\xd7")),
		write(p.File, "data/good", 0, content))
	before := fmt.Sprint(r.tree(p.File, "data"))
	for name, want := range map[string]string{"cut": "damaged", "text": "not a database", "hot": "unfinished", "good": "no file"} {
		p.failsLoads = name == "good"
		if _, err := p.fs.OpenDatabase("data/"+name, true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
	r.equal(fmt.Sprint(r.tree(p.File, "data")), before)
}

func TestDescriptorsReadARemovedDatabase(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	p.create("data/first.db", "first")
	early, err := p.Open("data/a.db", files.How{Create: true})
	r.must(err)
	p.create("data/a.db", "kept")
	p.guest.Close()
	late, err := p.Open("data/a.db", files.How{})
	r.must(err)
	r.equal(fmt.Sprint(early.Info().Size), "8192")
	r.must(p.Remove("data/a.db"))
	for _, f := range []*files.File{early, late} {
		word := make([]byte, 4)
		_, err := f.Read(word, 8188)
		r.must(err)
		r.equal(string(word), "kept")
		f.Close()
	}
}

func TestOnlyDatabasesOfThisVersionAreDeleted(t *testing.T) {
	r := newRig(t)
	r.command("shop.catalog", `CREATE TABLE databases (name TEXT NOT NULL UNIQUE COLLATE NOCASE, path TEXT UNIQUE);
		INSERT INTO databases VALUES ('shop', '/data/a.db'), ('shop.old.db', '/tmp/old.db'), ('shop.gone.db', NULL)`)
	for _, name := range []string{"shop", "shop.old.db", "shop.gone.db", "shop.a.db"} {
		r.command(name, "CREATE TABLE t AS SELECT '"+name+"' AS word")
	}
	p := r.run("shop")
	p.create("tmp/new.db", "new")
	temporary := p.catalog.Name("/tmp/new.db")
	p = p.restart()
	r.equal(p.describe("tmp"), "old.db=shop.old.db")
	r.equal(r.command(temporary, "SELECT name FROM sqlite_schema"), "")
	content, _ := r.sqliteFile(newRows)
	r.must(p.Remove("tmp/old.db"), p.overwrite("data/a.db", content))
	p.restart()
	kept := []string{r.command("shop", words), r.command("shop.a.db", words)}
	for name := range strings.FieldsSeq(r.command("shop.catalog", "SELECT name FROM databases WHERE path IS NULL ORDER BY rowid")) {
		kept = append(kept, r.command(name, words))
	}
	r.equal(strings.Join(kept, " "), "new shop.a.db shop.old.db shop.gone.db shop")
}

func TestVacuumedCopyHasNoDeletedText(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	run := p.create("data/a.db", "kept")
	p.exec(run, `CREATE TABLE large AS SELECT zeroblob(1500000);
		INSERT INTO t VALUES ('deleted'), (replace(hex(zeroblob(9000)), '0', 'deleted')); DELETE FROM t WHERE rowid > 1`)
	p.exec(run, "PRAGMA wasmatrix_vacuum")
	var content []byte
	for size := -1; size < len(content); {
		size = len(content)
		rows, err := run.rows(p.ctx, "SELECT wasmatrix_vacuumed(?)", size)
		r.must(err)
		content = append(content, rows[0][0].Bytes...)
	}
	r.equal(fmt.Sprint(strings.Count(string(content), "deleted")), "0")
	r.must(write(p.File, "data/copy.db", 0, content))
	r.equal(p.describe("data"), "a.db=kept copy.db=kept")
	if _, err := run.rows(p.ctx, capability.LoadFile.Text(), 0, []byte{}); err == nil {
		t.Error("a guest can load a file by itself")
	}
}

func TestStepLeavesTheServersDatabasesAlone(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	p.create("data/a.db", "a")
	p.create("tmp/b.db", "server")
	p.guest.Close()
	step, err := OpenCatalog(p.ctx, CatalogConfig{App: "shop", Connect: r.connect, Guest: p.guest, Explain: r.Logf})
	r.must(err, p.move("a.db", "c.db"))
	r.refuses(step.Move([]files.Move{{From: "/data/a.db"}}, nil), errOutdated)
	own, err := step.Open("/tmp/b.db", true)
	r.must(err)
	r.command(own, newRows)
	r.must(step.Tidy(p.ctx))
	r.equal(r.command(own, "SELECT name FROM sqlite_schema"), "")
	r.equal(p.describe("data")+" "+p.describe("tmp"), "c.db=a b.db=server")
}

func TestDelayedLoadReplacesNothing(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	delayed, done := r.connect("shop")
	defer done()
	_, err := delayed.rowsOf(p.ctx, capability.LoadFile.With(valueOf(0), valueOf([]byte{})))
	content, _ := r.sqliteFile(newRows)
	r.must(err, write(p.File, "data/a.db", 0, content))
	p.open("data/a.db")
	if _, err := delayed.rowsOf(p.ctx, capability.LoadFile.With(valueOf(0), valueOf(nil))); err == nil {
		t.Error("the load has succeeded")
	}
	r.equal(r.command("shop", words), "new")
}

func TestCommandForgetsNoFileIfOneWasRenamedMeanwhile(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	p.create("data/own.db", "own")
	p.open("data/a.db")
	p.open("data/b.db")
	command, err := OpenCatalog(r.Context(), CatalogConfig{App: "shop", Connect: r.connect, Explain: r.Logf})
	r.must(err)
	r.must(p.move("b.db", "c.db"))
	p.kill()

	if err := command.Forget([]string{"/data/a.db", "/data/b.db"}); !errors.Is(err, errLeased) {
		t.Errorf("got %v, want %v", err, errLeased)
	}
	p = r.run("shop")
	r.equal(p.describe("data"), "a.db c.db own.db=own")
	p.kill()
	r.must(command.Forget([]string{"/data/a.db"}))
	r.equal(r.run("shop").describe("data"), "c.db own.db=own")
}

func TestCommandForgetsNoDatabaseThatIsInUse(t *testing.T) {
	r := newRig(t)
	p := r.run("shop")
	p.create("data/own.db", "own")
	p.open("data/empty.db")
	p.kill()
	command, err := OpenCatalog(r.Context(), CatalogConfig{App: "shop", Connect: r.connect, Explain: r.Logf})
	r.must(err)
	if err := command.Forget([]string{"/data/own.db"}); !errors.Is(err, HasRowsError("/data/own.db")) {
		t.Errorf("with rows: %v", err)
	}
	r.command("shop.catalog", foreignLease)
	if err := command.Forget([]string{"/data/empty.db"}); !errors.Is(err, errLeased) {
		t.Errorf("during a rename: %v", err)
	}
}

var errNoLoads = capability.Errorf(capability.Unavailable, "the databases take no file")
