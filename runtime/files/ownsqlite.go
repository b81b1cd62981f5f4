package files

import (
	"path"
	"slices"
	"strings"
)

// A guest with [Disk.OwnSQLite] keeps its databases as plain files. WASI has no locks, so SQLite
// takes one by creating the directory NAME.lock. That must not outlast a kill. And a commit must be
// stored before its response, whatever `PRAGMA synchronous` says, as for replicated databases.

const lockEnding = ".lock"

// isJournal reports whether SQLite commits by writing to the file with a name.
func (f *FS) isJournal(name string) bool {
	return f.disk.OwnSQLite && (strings.HasSuffix(name, walEnding) || strings.HasSuffix(name, journalName))
}

// noteCommit makes responses wait for a journal as if the guest had closed it.
func (h *File) noteCommit() {
	if h.journal {
		h.fs.disk.Volume.Closed(h.node.stored, true)
	}
}

// isLock reports whether a new directory would be the lock of a database in the volume.
func (f *FS) isLock(at location) (bool, error) {
	name, ok := strings.CutSuffix(at.name, lockEnding)
	if !ok || !f.disk.OwnSQLite || at.dir == nil || !f.lasts(at.dir) || !at.dir.hasFile(name) {
		return false, nil
	}
	database := &File{fs: f, node: at.dir.child(name)}
	header := make([]byte, len(sqliteMagic))
	n, err := database.Read(header, 0)
	// A new database is empty, and only its name shows an encrypted one.
	isDatabase := n == 0 || string(header) == sqliteMagic || slices.Contains([]string{".db", ".sqlite", ".sqlite3"}, path.Ext(name))
	if at.node == nil {
		return isDatabase, err
	}
	// `volume put` may have brought the lock of a program that was killed elsewhere.
	stale := at.node.kind == Directory && at.node.stored != 0 && len(at.node.packed) == 0 && f.isEmpty(at.node)
	return stale && isDatabase, err
}

// addLock adds a directory that the volume doesn't store, in place of a stale one.
func (f *FS) addLock(at location) error {
	if at.node != nil {
		if err := f.remove(at.dir, at.name, at.node); err != nil {
			return err
		}
	}
	if err := f.change(at.dir); err != nil {
		return err
	}
	if err := f.charge(entryCost); err != nil {
		return err
	}
	lock := f.create(Directory)
	lock.lock = true
	at.dir.adopt(at.name, lock)
	return nil
}

// hidesLock reports whether a lookup must miss a lock. Before version 3.47, SQLite takes its own
// lock for that of another writer. It then doesn't roll a journal back, and reads half a commit.
func hidesLock(at location) bool {
	return at.node.lock && at.dir != nil && at.dir.hasFile(strings.TrimSuffix(at.name, lockEnding)+journalName)
}
