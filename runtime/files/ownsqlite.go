package files

import (
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// A guest's own SQLite keeps its databases as plain files. A commit must be stored before any later
// response, as for replicated databases, whatever the pragmas synchronous and journal_mode say.
// WASI and Node.js have no locks, so SQLite takes one by creating the directory NAME.lock. That
// must not outlast a kill.
//
// Outside of the volume and /tmp, a commit fails, because its rows would end with the guest. Copies
// and downloads of a database work there. Unlike those, SQLite reads the start of a database
// through the descriptor that it writes with, even if the file is empty.

const lockEnding = ".lock"

func isJournal(name string) bool {
	return strings.HasSuffix(name, walEnding) || strings.HasSuffix(name, journalName)
}

// noteHeader recognizes a database by bytes that the guest has read or written. SQLite reads the
// header when it opens a database, and writes it in the first commit to a new one.
func (n *node) noteHeader(b []byte, at int64) {
	if isHeader(b, at) {
		n.ofSQLite = true
	}
}

// noteProbe is called before each read.
func (h *File) noteProbe(at int64) {
	if at == 0 && h.probed == nil && h.opened.dir != nil {
		h.probed = h.node
		h.probed.probes++
	}
}

// mayCommit returns an error if a write is part of a commit that would be lost. It refuses the
// write to a journal, and not its creation, because readers create an empty log, too.
func (s *sqliteFiles) mayCommit(h *File, b []byte, at int64) error {
	dir, name := h.opened.dir, h.opened.name
	if s.refusesCommit == nil || dir == nil || h.node.stored != 0 || h.node.links == 0 {
		return nil
	}
	commits := h.probed != nil && (h.isDatabase || isHeader(b, at))
	for _, ending := range []string{journalName, walEnding} {
		if database, ok := strings.CutSuffix(name, ending); ok && dir.hasFile(database) && dir.child(database).probes > 0 {
			commits, name = true, database
			break
		}
	}
	if !commits || s.storage.lasts(dir) || s.tree.isTmp(s.tree.place(dir)) {
		return nil
	}
	s.refusesCommit(name)
	return ErrReadOnly
}

// isLock reports whether a new directory would be the lock of a database in the volume.
func (s *sqliteFiles) isLock(at location) (bool, error) {
	name, ok := strings.CutSuffix(at.name, lockEnding)
	if !ok || !s.own || at.dir == nil || !s.storage.lasts(at.dir) || !at.dir.hasFile(name) {
		return false, nil
	}
	header := make([]byte, len(sqltext.FileMagic))
	n, err := s.storage.read(at.dir.child(name), header, 0)
	// A new database is empty, and only its name shows an encrypted one.
	isDatabase := n == 0 || isHeader(header, 0) || slices.Contains([]string{".db", ".sqlite", ".sqlite3"}, path.Ext(name))
	if at.node == nil {
		return isDatabase, err
	}
	// `volume put` may have brought the lock of a program that was killed elsewhere. A directory that
	// this process has created may be a lock that it holds.
	stale := at.node.kind == Directory && at.node.found && s.tree.isEmpty(at.node)
	return stale && isDatabase, err
}

// addLock adds a directory that the volume doesn't store, in place of a stale one.
func (s *sqliteFiles) addLock(at location) error {
	if at.node != nil {
		if err := s.overlay.remove(at.dir, at.name, at.node); err != nil {
			return err
		}
	}
	if err := s.tree.change(at.dir); err != nil {
		return err
	}
	if err := s.quota.charge(entryCost); err != nil {
		return err
	}
	s.storage.storeDirectory(at.dir)
	s.storage.index.discard(at.dir.stored, at.name)
	s.storage.index.addLock(at.dir.stored, at.name, s.tree)
	s.storage.index.noteLock(s.tree.addLock(at.dir, at.name))
	at.dir.child(strings.TrimSuffix(at.name, lockEnding)).ofSQLite = true // it may be encrypted
	return nil
}

func (t *tree) addLock(dir *node, name string) *node {
	lock := t.create(Directory)
	lock.lock = name
	dir.adopt(name, lock)
	return lock
}

// roomForLocks returns an error unless the volume has room for a lock that a rename would store.
func (s *sqliteFiles) roomForLocks(moved, target *node) error {
	if moved.lock == "" && target.lock == "" {
		return nil
	}
	return s.storage.volume.Room()
}

// hidesLock reports whether a lookup must miss a lock. Before version 3.47, SQLite takes its own
// lock for that of another writer. It then doesn't roll a journal back, and reads half a commit.
func hidesLock(at location) bool {
	return at.node.lock != "" && at.dir != nil && at.dir.hasFile(strings.TrimSuffix(at.name, lockEnding)+journalName)
}

// isTemporaryOfSQLite reports whether a new file is opened like a temporary one of SQLite.
//
// Some versions of SQLite for WASI, such as 3.50, can't open an empty temporary file. They see that
// its mode isn't 0600, and call fchmod, which is a null pointer there. So large sorts and
// transactions would trap. SQLite leaves a file with content alone, and takes a size of 1 for 0. It
// removes the name right away.
func isTemporaryOfSQLite(name string, how How) bool {
	return how.Exclusive && strings.HasPrefix(name, "etilqs_")
}
