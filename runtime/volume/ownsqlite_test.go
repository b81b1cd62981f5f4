package volume

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

const sqliteStart = "SQLite format 3\x00"

func (m mounted) has(name string) bool {
	_, err := m.Lookup(name, false)
	return err == nil
}

func TestLockOfSQLiteEndsWithItsProcess(t *testing.T) {
	r := newRig(t)
	r.ownSQLite = true
	first := r.start()
	lasts := map[string]bool{
		"data/app.lock": false, "data/new.lock": false, "data/secret.db.lock": false, "data/text.lock": true, "data/nothing.lock": true,
	}
	r.must(write(first.File, "data/app", 0, []byte(sqliteStart)), write(first.File, "data/new", 0, nil),
		write(first.File, "data/secret.db", 0, []byte("encrypted")), write(first.File, "data/text", 0, []byte("text")))
	for name := range lasts {
		r.must(first.Mkdir(name))
		r.refuses(first.Mkdir(name), files.ErrExist)
	}
	r.must(first.volume.Sync(t.Context()))
	second := r.start()
	for name, want := range lasts {
		if second.has(name) != want {
			t.Errorf("%s lasts: %t", name, !want)
		}
	}
}

func TestDirectoryThatOnlyLooksLikeALockLasts(t *testing.T) {
	r := newRig(t)
	r.ownSQLite = true
	first := r.start()
	r.must(write(first.File, "data/filled", 0, nil), write(first.File, "data/moved", 0, nil))
	used := first.fs.Used()
	r.must(first.Mkdir("data/filled.lock"), write(first.File, "data/filled.lock/upload", 0, []byte("kept")),
		first.Mkdir("data/moved.lock"), first.Rename("data/moved.lock", first.File, "data/other"), first.volume.Sync(t.Context()))
	if first.fs.Used() != used || first.volume.names != 5 {
		t.Errorf("the directories take %d bytes, and the volume counts %d names", first.fs.Used()-used, first.volume.names)
	}
	second := r.start()
	for name, want := range map[string]bool{"data/filled.lock/upload": true, "data/other": true, "data/moved.lock": false} {
		if second.has(name) != want {
			t.Errorf("%s lasts: %t", name, !want)
		}
	}
}

func TestLocksAreNoWayAroundTheLimitOfNames(t *testing.T) {
	r := newRig(t)
	r.ownSQLite = true
	m := r.mount()
	r.must(write(m.File, "data/a.db", 0, nil), write(m.File, "data/file", 0, nil))
	m.volume.names = maxNames
	r.must(m.Mkdir("data/a.db.lock"), m.Rename("data/file", m.File, "data/other"))
	r.refuses(m.Rename("data/a.db.lock", m.File, "data/dir"), files.ErrNoSpace)
	r.refuses(m.Rename("data/other", m.File, "data/a.db.lock/other"), files.ErrNoSpace)
}

// Libraries such as proper-lockfile lock any file with such a directory.
func TestLockOfAnotherFileIsHeldWhileThatFileIsEmpty(t *testing.T) {
	r := newRig(t)
	r.ownSQLite = true
	m := r.mount()
	r.must(m.Mkdir("data/orders.lock"), write(m.File, "data/orders", 0, nil))
	r.refuses(m.Mkdir("data/orders.lock"), files.ErrExist)
}

func TestQueriesDontChangeTheVolume(t *testing.T) {
	r := newRig(t)
	r.ownSQLite = true
	m := r.start()
	r.must(write(m.File, "data/app.db", 0, []byte(sqliteStart)), m.volume.Sync(t.Context()))
	changed, used := m.volume.changed, m.fs.Used()
	r.must(m.Mkdir("data/app.db.lock"), m.SetTimesAt("data/app.db.lock", false, 1, 1), m.RemoveDirectory("data/app.db.lock"))
	if m.volume.changed != changed || m.fs.Used() != used {
		t.Errorf("a lock has made %d changes, and takes %d bytes", m.volume.changed-changed, m.fs.Used()-used)
	}
}

func TestLockThatWasCopiedInGivesWay(t *testing.T) {
	r := newRig(t)
	put := r.start()
	for name, content := range map[string]string{
		"data/app.db": sqliteStart, "data/kept.db": sqliteStart, "data/new": "", "data/text": "x",
	} {
		r.must(write(put.File, name, 0, []byte(content)), put.Mkdir(name+".lock"))
	}
	r.must(put.Mkdir("data/kept.db.lock/inner"), put.volume.Sync(t.Context()))
	r.refuses(r.start().Mkdir("data/app.db.lock"), files.ErrExist) // as for `volume put`
	r.ownSQLite = true
	m := r.start()
	r.must(m.Mkdir("data/app.db.lock"), m.Mkdir("data/new.lock"))
	for _, name := range []string{"data/app.db.lock", "data/kept.db.lock", "data/text.lock"} {
		r.refuses(m.Mkdir(name), files.ErrExist)
	}
}

// Before version 3.47, SQLite doesn't roll a journal back if it finds a lock, even its own.
func TestLockIsHiddenBesideAJournal(t *testing.T) {
	r := newRig(t)
	r.ownSQLite = true
	m := r.start()
	r.must(write(m.File, "data/app.db", 0, []byte(sqliteStart)), m.Mkdir("data/app.db.lock"))
	seen := m.has("data/app.db.lock")
	r.must(write(m.File, "data/app.db-journal", 0, []byte("old pages")))
	if !seen || m.has("data/app.db.lock") {
		t.Errorf("without the journal, the lock is seen: %t", seen)
	}
	r.must(m.RemoveDirectory("data/app.db.lock"))
}
