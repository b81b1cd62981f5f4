package volume

import (
	"fmt"
	"io"
	"io/fs"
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

// shipWord ships /data/a.db. In WAL mode, the word is in a shipped log unless it is checkpointed.
func (r *rig) shipWord(mode, word, then string) {
	file, log := r.sqliteFile("PRAGMA journal_mode = " + mode + "; CREATE TABLE t AS SELECT '" + word + "' AS word;" + then)
	tree := fstest.MapFS{"a.db": {Data: file}}
	if len(log) > 0 {
		tree["a.db-wal"] = &fstest.MapFile{Data: log}
	}
	r.mounts, r.writable = []files.Mount{{Path: "/data", Image: r.packTree(tree)}}, true
}

const checkpoint = "PRAGMA wal_checkpoint(TRUNCATE)"

func TestReleaseReplacesADatabaseUntilItsRowsChange(t *testing.T) {
	for name, how := range map[string][2]string{"journal": {"DELETE"}, "WAL": {"WAL", checkpoint}, "shipped log": {"WAL"}} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.shipWord(how[0], "first", how[1])
			p := r.run("shop")
			p.exec(p.open("/data/a.db"), "PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS t (word); PRAGMA user_version = 0")

			r.shipWord(how[0], "second", how[1])
			p = p.restart()
			r.equal(r.command("shop", words), "second")
			r.equal(p.describe("data"), "a.db=second")
			r.command("shop", "UPDATE t SET word = 'mine'")

			r.shipWord(how[0], "third", how[1])
			r.equal(p.restart().describe("data"), "a.db=mine")
		})
	}
}

func TestReleaseReplacesAnUnchangedDatabaseWithAnotherKindOfFile(t *testing.T) {
	r := newRig(t)
	r.shipWord("DELETE", "first", "")
	p := r.run("shop")
	p.open("/data/a.db")
	r.mounts[0].Image = r.packTree(fstest.MapFS{"a.db": {}})
	p = p.restart()
	r.must(write(p.File, "data/a.db", 0, []byte("text"))) // a database would refuse this
}

func TestShippedFilesStayUnlessTheyAreWritable(t *testing.T) {
	r := newRig(t)
	r.mounts = []files.Mount{{Path: "/data", Image: r.pack("dir/a")}}
	m := r.start()
	r.refuses(m.Remove("data/dir/a"), files.ErrReadOnly)
	r.refuses(m.Rename("data/dir", m.File, "data/moved"), files.ErrReadOnly)
}

func TestGuestCannotRemoveItsEmptyVolume(t *testing.T) {
	r := newRig(t)
	m := r.start()
	r.refuses(m.RemoveDirectory("data"), files.ErrBusy)
	r.refuses(m.RemoveDirectory("data/."), files.ErrInvalid)
}

// The records of version 0.7 have only the digest of the shipped bytes.
func TestReleaseReplacesADatabaseThatVersion07HasOnlyRead(t *testing.T) {
	for _, mode := range []string{"DELETE", "WAL"} {
		t.Run(mode, func(t *testing.T) {
			r := newRig(t)
			r.shipWord(mode, "first", checkpoint)
			p := r.run("shop")
			p.open("/data/a.db")
			shipped, err := files.Describe(r.mounts, "/data")("/data/a.db")
			r.must(err, p.fs.SetReplaced("/data/a.db", shipped.Digest), p.catalog.volume.Sync(t.Context()))
			r.shipWord(mode, "second", checkpoint)
			r.equal(p.restart().describe("data"), "a.db=second")
		})
	}
}

func TestCrashWhileAReleaseReplacesADatabaseLeavesTheReleasesRows(t *testing.T) {
	r := newRig(t)
	for at, crashed := int64(1), true; crashed; at++ {
		app := fmt.Sprint("shop", at)
		r.shipWord("DELETE", "first", "")
		p := r.run(app)
		p.open("/data/a.db")
		p.kill()

		r.shipWord("DELETE", "second", "")
		p = r.runUntil(app, at)
		crashed = p.ctx.Err() != nil
		r.equal(p.restart().describe("data"), "a.db=second")
		r.equal(r.command(app, words), "second")
	}
}

// A guest with its own SQLite changes the header for WAL mode, and has its commits in the log.
func TestReleaseReplacesAPlainSQLiteFileUnlessItsLogHasChanges(t *testing.T) {
	const create = "CREATE TABLE t AS SELECT 'first' AS word; "
	for _, c := range []struct{ shipped, guest, want string }{
		{"DELETE", create + "PRAGMA journal_mode = WAL", "second"},
		{"DELETE", create + "PRAGMA journal_mode = WAL; UPDATE t SET word = 'mine'", "mine"},
		{"WAL", "PRAGMA journal_mode = WAL; " + create + checkpoint + "; UPDATE t SET word = 'mine'", "mine"},
	} {
		t.Run(c.shipped+" "+c.want, func(t *testing.T) {
			r := newRig(t)
			r.shipWord(c.shipped, "first", checkpoint)
			p := r.run("shop")
			file, log := r.sqliteFile(c.guest)
			if c.shipped != "WAL" {
				r.must(write(p.File, "data/a.db", 0, file))
			}
			r.must(write(p.File, "data/a.db-wal", 0, log), p.catalog.volume.Sync(t.Context()))
			r.shipWord(c.shipped, "second", "CREATE TABLE u (a); DROP TABLE t; CREATE TABLE v (a); "+
				"CREATE TABLE t AS SELECT 'second' AS word; "+checkpoint)
			p = p.restart()
			r.equal(p.exec(p.open("/data/a.db"), words), c.want)
		})
	}
}

// failingRead fails one of the reads of a volume.
type failingRead struct {
	files.Volume

	left *int
}

func (v failingRead) Read(file uint64, b []byte, at int64) error {
	if *v.left--; *v.left == 0 {
		return files.ErrIO
	}
	return v.Volume.Read(file, b, at)
}

func TestFailedReadDoesNotMakeAChangedFileLookUnchanged(t *testing.T) {
	r := newRig(t)
	_, log := r.sqliteFile("PRAGMA journal_mode = WAL; CREATE TABLE t AS SELECT 'first' AS word; " + checkpoint +
		"; UPDATE t SET word = 'mine'")
	for at, left := 1, 0; left <= 0; at++ {
		r.shipWord("WAL", "first", checkpoint)
		p := r.run(fmt.Sprint("shop", at))
		r.must(write(p.File, "data/a.db-wal", 0, log), p.catalog.volume.Sync(t.Context()))
		r.shipWord("WAL", "second", checkpoint)
		left, r.disturb = at, func(d *files.Disk) { d.Volume = failingRead{d.Volume, &left} }
		p = p.restart()
		r.must(p.catalog.volume.Sync(t.Context()))
		r.disturb = nil
		p = p.restart()
		r.equal(p.exec(p.open("/data/a.db"), words), "mine")
	}
}

// failingCopies fails some copies of databases.
type failingCopies struct {
	files.Databases

	left *int
}

func (d failingCopies) Copy(path string, to io.Writer) error {
	if *d.left > 0 {
		*d.left--
		return files.ErrIO
	}
	return d.Databases.Copy(path, to)
}

func TestProcessDoesNotOpenAFileThatTheReleaseCouldNotReplace(t *testing.T) {
	r := newRig(t)
	r.shipWord("DELETE", "first", "")
	p := r.run("shop")
	p.open("/data/a.db")
	r.shipWord("DELETE", "second", "")
	failures := 3
	r.disturb = func(d *files.Disk) { d.Databases = failingCopies{d.Databases, &failures} }
	p = p.restart()
	_, err := p.fs.OpenDatabase("/data/a.db", false)
	r.refuses(err, files.ErrIO)
	_, err = p.Open("data/a.db", files.How{})
	r.refuses(err, files.ErrIO)
	r.equal(p.exec(p.open("/data/a.db"), words), "second")
}

// lateCommit lets somebody else commit just before a database is removed.
type lateCommit struct {
	files.Databases

	commit func()
}

func (d lateCommit) Move(moves []files.Move, change func() error) error {
	d.commit()
	return d.Databases.Move(moves, change)
}

func TestCommitJustBeforeAReleaseReplacesADatabaseIsKept(t *testing.T) {
	r := newRig(t)
	for app, first := range map[string]string{"own": "/data/a.db", "other": "/data/first.db"} {
		r.shipWord("DELETE", "first", "")
		p := r.run(app)
		p.open(first)
		p.open("/data/a.db")
		name := p.catalog.Name("/data/a.db")
		r.shipWord("DELETE", "second", "")
		r.disturb = func(d *files.Disk) {
			d.Databases = lateCommit{d.Databases, func() { r.command(name, "UPDATE t SET word = 'answered'") }}
		}
		p = p.restart()
		r.disturb = nil
		r.equal(p.exec(p.open("/data/a.db"), words), "answered")
	}
}

func TestFileAmongThePagesOfABuildIsNoDatabase(t *testing.T) {
	r := newRig(t)
	file, _ := r.sqliteFile("CREATE TABLE t (word)")
	build := fstest.MapFS{".next/BUILD_ID": {Data: []byte("first")}, ".next/server/a.db": {Data: file}}
	r.mounts = []files.Mount{{Path: "/data", Image: r.packTree(build)}}
	_, err := r.run("shop").fs.OpenDatabase("/data/.next/server/a.db", false)
	r.refuses(err, files.ErrReadOnly)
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

func TestCopyOfAShippedLinkNeedsRoomForItsTarget(t *testing.T) {
	r := newRig(t)
	r.writable = true
	link := &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte(strings.Repeat("a/", 2000))}
	r.mounts = []files.Mount{{Path: "/data", Image: r.packTree(fstest.MapFS{"link": link})}}
	m := r.start()
	space, err := m.Space("tmp")
	r.must(err)
	for n := range (space.FreeBytes - 16<<10) / (16 << 10) {
		r.must(m.Symlink(strings.Repeat("x", 2048), fmt.Sprint("tmp/", n))) // it counts 16 KiB
	}
	r.must(m.Symlink(strings.Repeat("x", 512), "tmp/last"))
	r.refuses(m.Link("data/link", m.File, "data/second"), files.ErrNoSpace)
}
