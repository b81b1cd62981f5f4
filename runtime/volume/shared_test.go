package volume

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// sharedDisk is a volume at /data that several guests use.
type sharedDisk struct {
	*rig

	volume *Volume
	shared *files.Shared
	joined int64
}

// sharer is one of these guests.
type sharer struct {
	*program

	user *files.User
}

// share opens the volume. Loads of content call load first, if it isn't nil.
func (r *rig) share(load func()) *sharedDisk {
	w, loader := NewWriter(), r.tables()
	r.must(w.Take(r.Context(), r.tables()))
	v, err := Open(r.Context(), Config{
		Read: r.tables(), Write: r.tables(), Blobs: &r.blobs, Bucket: "b", Writer: w, Quota: 100 << 20, Explain: r.Logf,
		Loaders: []Run{func(ctx context.Context, st capability.Statement) (capability.Result, error) {
			if load != nil {
				load()
			}
			return loader(ctx, st)
		}},
	})
	r.must(err)
	var running sync.WaitGroup
	running.Go(func() { _ = v.Run(r.Context()) }) // syncs return its error
	running.Go(func() { v.RunLoaders(r.Context()) })
	r.Cleanup(running.Wait)
	return &sharedDisk{rig: r, volume: v, shared: files.NewShared()}
}

// tryJoin starts a guest with the rig's mounts, which count as newer than all earlier ones.
func (d *sharedDisk) tryJoin() (sharer, error) {
	d.joined++
	p := &program{rig: d.rig, app: "shop"}
	p.guest = capability.NewSession(capability.Caller{App: p.app, Process: true}, []*capability.Grant{{
		CapabilityId: "sql", ProviderType: "sql", Permissions: []string{capability.SQLRead, capability.SQLWrite},
	}}, d.rig, d.rig)
	d.Cleanup(p.guest.Close)
	var err error
	p.catalog, err = OpenCatalog(d.Context(), CatalogConfig{
		App: p.app, Process: fmt.Sprint("shop.web ", d.joined), Connect: d.connect, Guest: p.guest, Volume: d.volume, Explain: d.Logf,
	})
	d.must(err)
	for n := range d.mounts {
		d.mounts[n].Deployed = d.joined
	}
	p.fs = files.New(files.Config{Mounts: d.mounts, Limit: 1 << 30, Disk: files.Disk{
		Volume: d.volume, Path: "/data", Writable: d.writable, OwnSQLite: true, Databases: p.catalog, Shared: d.shared, Explain: d.Logf,
	}})
	s := sharer{p, &files.User{Shared: d.shared, Life: d.Context(), Yield: func() {}, Block: func(do func()) { do() }}}
	s.do(func() { err, p.File = p.fs.Join(), p.fs.Root() })
	return s, err
}

func (d *sharedDisk) join() sharer {
	s, err := d.tryJoin()
	d.must(err)
	return s
}

// ship starts a guest whose release has this content in data/settings.
func (d *sharedDisk) ship(content string) sharer {
	d.mounts = []files.Mount{{Path: "/data", Image: d.packTree(fstest.MapFS{"settings": {Data: []byte(content)}})}}
	return d.join()
}

// do is one operation.
func (s sharer) do(operation func()) {
	s.user.Lock(nil)
	defer s.user.Unlock()
	operation()
}

func (s sharer) end() { s.do(func() { s.must(s.fs.Close()) }) }

func (s sharer) write(name, content string) {
	s.do(func() { s.must(write(s.File, name, 0, []byte(content))) })
}

func (s sharer) file(name string) (f *files.File) {
	s.do(func() {
		var err error
		f, err = s.Open(name, files.How{Create: true})
		s.must(err)
	})
	return f
}

// read returns the content of a file, or an error in words.
func (s sharer) read(name string) (content string) {
	s.do(func() {
		f, err := s.Open(name, files.How{})
		if err != nil {
			content = err.Error()
			return
		}
		defer f.Close()
		b := make([]byte, f.Info().Size)
		_, err = f.Read(b, 0)
		s.must(err)
		content = string(b)
	})
	return content
}

func (s sharer) databases() (all string) {
	s.do(func() { all = s.describe("data") })
	return all
}

var missing = files.ErrNotExist.Error()

func TestAppendsAndExclusiveFilesAreAtomicAmongCopies(t *testing.T) {
	const copies, rounds = 4, 200
	d := newRig(t).share(nil)
	var all sync.WaitGroup
	var created atomic.Int64
	for n := range copies {
		s := d.join()
		log := s.file("data/log")
		all.Go(func() {
			for round := range rounds {
				s.do(func() {
					if _, _, err := log.Append(bytes.Repeat([]byte{byte('a' + n)}, 100)); err != nil {
						t.Error(err)
					}
				})
				s.do(func() {
					if f, err := s.Open("data/"+strconv.Itoa(round), files.How{Create: true, Exclusive: true}); err == nil {
						created.Add(1)
						f.Close()
					}
				})
			}
		})
	}
	all.Wait()
	log := []byte(d.join().read("data/log"))
	for n := range copies {
		d.equal(fmt.Sprint(bytes.Count(log, bytes.Repeat([]byte{byte('a' + n)}, 100))), fmt.Sprint(rounds))
	}
	d.equal(fmt.Sprint(created.Load()), fmt.Sprint(rounds))
}

func TestDeletedFileLastsUntilItsLastReaderHasEnded(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	a.write("data/upload", "content")
	b.file("data/upload")
	a.do(func() { d.must(a.Remove("data/upload")) })
	d.equal(fmt.Sprint(d.volume.Used()), "7")
	b.end()
	d.equal(fmt.Sprint(d.volume.Used()), "0")
}

func TestEndedGuestCompletesItsOperation(t *testing.T) {
	r := newRig(t)
	r.writable = true
	shipped := fstest.MapFS{"old/a": {Data: []byte("a")}, "old/b": {Data: []byte("b")}}
	r.mounts = []files.Mount{{Path: "/data", Image: r.packTree(shipped)}}
	d := r.share(nil)
	a, b := d.join(), d.join()
	killed := errors.New("killed")
	a.user.Yield, a.user.Block = func() { panic(killed) }, func(func()) { panic(killed) }
	defer func() {
		d.equal(fmt.Sprint(recover()), "killed")
		d.equal(b.read("data/new/a")+b.read("data/new/b")+b.read("data/old"), "ab"+missing)
	}()
	a.do(func() { d.must(a.Rename("data/old", a.File, "data/new")) })
}

func TestCopyUsesItsFilesWhileAnotherWaitsForContent(t *testing.T) {
	r := newRig(t)
	m := r.start()
	r.must(write(m.File, "data/cold", 0, []byte("cold")), m.volume.Sync(t.Context()))
	loading, arrive := make(chan struct{}), make(chan struct{})
	d := r.share(func() {
		close(loading)
		<-arrive
	})
	a, b, content := d.join(), d.join(), make(chan string)
	go func() { content <- a.read("data/cold") }()
	<-loading
	b.write("data/warm", "warm")
	close(arrive)
	r.equal(<-content, "cold")
}

func TestLargeWriteOfACopyIsStoredInParts(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	content := string(bytes.Repeat([]byte("0123456"), dirtyBytes/7))
	a.write("data/large", content)
	if d.volume.IsBehind() || b.read("data/large") != content {
		t.Fatal("the writer has left the volume no room for the other copy, or other content")
	}
}

func TestTemporaryFilesAndDatabasesBelongToOneCopy(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	a.write("tmp/note", "a")
	d.equal(b.read("tmp/note"), missing)
	var ofA Run
	a.do(func() { ofA = a.create("/tmp/cache.db", "a") })
	b.do(func() {
		b.create("/tmp/cache.db", "b")
		d.must(b.Remove("tmp/cache.db"))
	})
	d.must(d.join().catalog.Tidy(t.Context()))
	d.equal(d.exec(ofA, words), "a")
}

func TestCopiesFindEachOthersDatabases(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	a.do(func() { a.create("/data/app.db", "first") })
	template, _ := d.sqliteFile(newRows)
	a.write("data/tenant.db", string(template))
	plain := b.file("data/tenant.db")
	a.do(func() {
		_, err := a.fs.OpenDatabase("/data/tenant.db", false)
		d.refuses(err, files.ErrBusy)
	})
	b.do(plain.Close)
	a.do(func() { d.exec(a.open("/data/tenant.db"), "UPDATE t SET word = 'changed'") })
	d.equal(b.databases(), "app.db=first tenant.db=changed")
	d.equal(d.join().databases(), "app.db=first tenant.db=changed")
}

func TestDatabaseKeepsItsPathWhileItIsShared(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	other, _ := d.sqliteFile(newRows)
	a.write("data/other", string(other))
	a.do(func() {
		d.must(a.Mkdir("data/dir"))
		a.create("/data/dir/app.db", "old")
		d.refuses(a.Remove("data/dir/app.db"), files.ErrBusy)
		d.refuses(a.Rename("data/dir/app.db", a.File, "data/moved.db"), files.ErrBusy)
		d.refuses(a.Rename("data/dir", a.File, "data/moved"), files.ErrBusy)
		d.refuses(a.Rename("data/other", a.File, "data/dir/app.db"), files.ErrBusy)
		d.refuses(a.overwrite("data/dir/app.db", other), files.ErrBusy)
	})
	d.equal(b.databases(), "dir/app.db=old other")
	b.end()
	a.do(func() { d.must(a.Rename("data/dir", a.File, "data/moved")) })
	d.equal(d.join().databases(), "moved/app.db=old other")
}

func TestNobodyJoinsWhileADatabaseIsBeingReplaced(t *testing.T) {
	d := newRig(t).share(nil)
	a := d.join()
	a.do(func() {
		a.create("/data/app.db", "old")
		_, err := a.Open("data/app.db", files.How{Truncate: true})
		d.must(err)
	})
	_, err := d.tryJoin()
	d.refuses(err, files.ErrBusy)
	a.end()
	_, err = d.tryJoin()
	d.refuses(err, files.ErrBusy)
	d.shared.Settled(a.catalog)
	d.join()
}

func TestLockOfSQLiteCountsForAllCopiesUntilItsOwnerEnds(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	a.write("data/own.db", "")
	a.do(func() { d.must(a.Mkdir("data/own.db.lock")) })
	c := d.join()
	b.do(func() { d.refuses(b.Mkdir("data/own.db.lock"), files.ErrExist) })
	c.do(func() { d.refuses(c.Mkdir("data/own.db.lock"), files.ErrExist) })
	a.end()
	b.do(func() { d.must(b.Mkdir("data/own.db.lock")) })
	c.do(func() { d.must(c.RemoveDirectory("data/own.db.lock")) })
	b.do(func() { d.must(b.Mkdir("data/own.db.lock")) })
}

func TestLocksEndWithTheirProcessAndCountOnlyForSharedFiles(t *testing.T) {
	r := newRig(t)
	r.mounts = []files.Mount{{Path: "/", Image: r.packTree(fstest.MapFS{"data/shipped": {}, "own": {}})}}
	d := r.share(nil)
	whole := files.Lock{Kind: files.WriteLock, Scope: files.OfProcess, To: 100}
	for name, isShared := range map[string]bool{
		"data/new": true, "data/shipped": true, "data/app.db": true, "own": false, "tmp": false,
	} {
		a, b := d.join(), d.join()
		a.do(func() { a.open("/data/app.db") })
		lock := func(s sharer) (err error) {
			s.do(func() {
				var f *files.File
				if f, err = s.Open(name, files.How{Create: name == "data/new"}); err == nil {
					err = f.SetLock(whole)
				}
			})
			return err
		}
		d.must(lock(a), lock(a))
		d.equal(fmt.Sprint(name, errors.Is(lock(b), files.ErrLocked)), fmt.Sprint(name, isShared))
		a.end()
		d.must(lock(b))
		b.end()
	}
}

func TestGuestHasALimitedNumberOfLocks(t *testing.T) {
	a := newRig(t).share(nil).join()
	one, other := a.file("data/one"), a.file("data/other")
	a.do(func() {
		var err error
		for n := int64(0); err == nil; n += 2 {
			err = one.SetLock(files.Lock{From: n, To: n + 1})
		}
		a.refuses(err, files.ErrTooManyLocks)
		a.refuses(other.SetLock(files.Lock{To: 1}), files.ErrTooManyLocks)
		one.Close()
		a.must(other.SetLock(files.Lock{To: 1}))
	})
}

func TestMappedFileOfTheVolumeExcludesOtherGuests(t *testing.T) {
	d := newRig(t).share(nil)
	a := d.join()
	bolt, own := a.file("data/bolt"), a.file("tmp/index")
	maps := func(f *files.File) (outcome string) {
		a.do(func() {
			excludes, err := f.Map()
			outcome = fmt.Sprint(excludes, " ", err)
		})
		return outcome
	}
	d.equal(maps(bolt), "true <nil>")
	_, err := d.tryJoin()
	d.refuses(err, files.ErrBusy)
	a.do(a.fs.Unmap)
	d.join()
	d.equal(maps(bolt), "false "+files.ErrBusy.Error())
	d.equal(maps(own), "false <nil>")
}

func TestOverlappingBuildsNeverServeEachOthersPages(t *testing.T) {
	r := newRig(t)
	d := r.share(nil)
	ship := func(page string) sharer {
		r.mounts = []files.Mount{{Path: "/data", Image: r.packTree(fstest.MapFS{
			".next/BUILD_ID": {}, ".next/server/page": {Data: []byte(page)},
		})}}
		return d.join()
	}
	const page, data = "data/.next/server/page", "data/.next/cache/data"
	old, sibling := ship("1"), d.join()
	old.write(page, "1 renewed")
	r.equal(sibling.read(page), "1 renewed")

	next := ship("2")
	old.write(page, "1 late")
	old.write(data, "of 1")
	r.equal(next.read(page)+" "+next.read(data), "2 "+missing)
	next.write(page, "2 renewed")
	r.equal(old.read(page)+" "+sibling.read(page), "1 late 1")

	next.end() // the deploy has failed
	r.equal(old.read(page), "1")
	old.write(page, "1 again")
	r.equal(sibling.read(page), "1 again")
	r.must(d.volume.Sync(t.Context()))
	r.equal(fmt.Sprint(d.volume.Used()), "7")
}

func TestNewReleaseDoesNotReplaceAFileThatTheOldOneHasOpen(t *testing.T) {
	r := newRig(t)
	r.writable = true
	d := r.share(nil)
	ship := func(content string) sharer {
		r.mounts = []files.Mount{{Path: "/data", Image: r.packTree(fstest.MapFS{"settings": {Data: []byte(content)}})}}
		return d.join()
	}
	old := ship("1")
	old.write("data/settings", "1")
	open := old.file("data/settings")
	next := ship("2")
	r.equal(next.read("data/settings"), files.ErrIO.Error())
	old.do(open.Close)
	r.equal(next.read("data/settings")+old.read("data/settings"), "21")
}

// proper-lockfile takes a lock that isn't renewed for a stale one.
func TestCopiesSeeTheTimeOfALockDirectory(t *testing.T) {
	const renewed = 1_900_000_000e9
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	modified := func(s sharer) (at int64) {
		s.do(func() {
			info, err := s.Lookup("data/job.lock", true)
			d.must(err)
			at = info.Modified
		})
		return at
	}
	a.write("data/job", "")
	a.do(func() { d.must(a.Mkdir("data/job.lock")) })
	if modified(a) != modified(b) {
		t.Errorf("the new lock has the times %d and %d", modified(a), modified(b))
	}
	a.do(func() { d.must(a.SetTimesAt("data/job.lock", true, renewed, renewed)) })
	if running, later := modified(b), modified(d.join()); running != renewed || later != renewed {
		t.Errorf("a running copy sees the time %d, and a later one %d", running, later)
	}
}

func TestCopyThatEndsWhileItOverwritesATemporaryDatabaseKeepsNobodyOut(t *testing.T) {
	d := newRig(t).share(nil)
	a, _ := d.join(), d.join()
	a.do(func() {
		a.create("/tmp/cache.db", "old")
		_, err := a.Open("tmp/cache.db", files.How{Truncate: true})
		d.must(err)
	})
	a.end()
	d.join()
}

func TestLockOfAFileLastsWhenItBecomesADatabase(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	l := files.Lock{Kind: files.WriteLock, Scope: files.OfFlock, To: 100}
	first := a.file("data/app.db")
	a.do(func() {
		d.must(first.SetLock(l))
		a.open("/data/app.db")
	})
	second := b.file("data/app.db")
	b.do(func() {
		if err := second.SetLock(l); !errors.Is(err, files.ErrLocked) {
			t.Errorf("the second lock gives %v", err)
		}
	})
	a.do(first.Close)
	b.do(func() { d.must(second.SetLock(l)) })
}

func TestOldReleaseThatJoinsLeavesAChangedFileKept(t *testing.T) {
	r := newRig(t)
	r.writable = true
	d := r.share(nil)
	d.ship("1").write("data/settings", "3")
	next := d.ship("2")
	d.ship("1")
	next.write("data/settings", "1")
	if got := d.ship("2").read("data/settings"); got != "1" {
		t.Errorf("the file has %q", got)
	}
}

// A killed guest may still have its turn to compute. The next holder of the lock would wait for it.
func TestEndedGuestKeepsTheLockUntilItsOperationIsComplete(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	f := a.file("data/note")
	a.user.Block = func(func()) { panic("killed") }
	a.user.Lock(nil)
	var overtaken atomic.Bool
	var waiting sync.WaitGroup
	waiting.Go(func() { b.do(func() { overtaken.Store(true) }) })
	for range 100 {
		d.must(f.Sync(t.Context()))
		a.user.Without(runtime.Gosched)
	}
	if overtaken.Load() {
		t.Error("another guest has got the lock")
	}
	defer waiting.Wait()
	defer func() {
		if cause := recover(); cause != "killed" {
			t.Errorf("the guest ends with %v", cause)
		}
	}()
	a.user.Unlock()
}

func TestMappedFileAndSharedVolumeExcludeEachOther(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	stored, temporary := a.file("data/bolt"), a.file("tmp/bolt")
	maps := func(f *files.File) (outcome string) {
		a.do(func() {
			excludes, err := f.Map()
			outcome = fmt.Sprintf("excludes: %t, refused: %t", excludes, errors.Is(err, files.ErrBusy))
		})
		return outcome
	}
	d.equal(maps(stored), "excludes: false, refused: true")
	d.equal(maps(temporary), "excludes: false, refused: false")
	b.end()
	d.equal(maps(stored), "excludes: true, refused: false")
	_, err := d.tryJoin()
	d.refuses(err, files.ErrBusy)
	a.do(a.fs.Unmap)
	d.join()
}

// Otherwise the other copy would keep using a file that has left the volume.
func TestFileThatAnotherCopyHasOpenBecomesNoDatabase(t *testing.T) {
	d := newRig(t).share(nil)
	a, b := d.join(), d.join()
	content, _ := d.sqliteFile(newRows)
	a.write("data/app.db", string(content))
	for _, name := range []string{"data/app.db", "data/empty.db"} {
		open := b.file(name)
		a.do(func() {
			_, err := a.fs.OpenDatabase("/"+name, true)
			d.refuses(err, files.ErrBusy)
		})
		b.do(open.Close)
		a.do(func() { a.open("/" + name) })
	}
}

func TestNewReleaseKeepsAnUnchangedCopyWhileTheOldOneHasItOpen(t *testing.T) {
	r := newRig(t)
	r.writable = true
	d := r.share(nil)
	old := d.ship("1")
	old.write("data/settings", "1")
	open := old.file("data/settings")
	next := d.ship("2")
	old.do(func() {
		_, _, err := open.Append([]byte("3"))
		d.must(err)
	})
	d.equal(next.read("data/settings"), "13")
}

func TestRefusedRenameOverASharedDatabaseLeavesAPlainFile(t *testing.T) {
	d := newRig(t).share(nil)
	a, _ := d.join(), d.join()
	other, _ := d.sqliteFile(newRows)
	a.write("other", string(other))
	a.do(func() {
		a.create("/app.db", "old")
		d.refuses(a.Rename("other", a.File, "app.db"), files.ErrBusy)
	})
	d.equal(a.catalog.Name("/other"), "")
}

func TestSuccessorOfADatabaseStaysPlainWhileAnotherCopyHasItOpen(t *testing.T) {
	d := newRig(t).share(nil)
	a := d.join()
	content, _ := d.sqliteFile(newRows)
	a.do(func() {
		a.create("/data/app.db", "old")
		d.must(a.Rename("data/app.db", a.File, "data/old.db"))
	})
	b := d.join()
	a.write("data/next", string(content))
	b.file("data/next")
	a.do(func() { d.must(a.Rename("data/next", a.File, "data/app.db")) })
	d.equal(a.catalog.Name("/data/app.db"), "")
}

func TestSyncOfAFileReturnsWhenItIsStored(t *testing.T) {
	m := newRig(t).start()
	f, err := m.Open("data/note", files.How{Create: true})
	m.must(err)
	m.must(NewWriter().Take(t.Context(), m.tables()))
	if f.Sync(t.Context()) == nil {
		t.Error("a file that can't be stored was synced")
	}
}
