package files

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// sqliteFiles shows the replicated databases as files, and turns plain SQLite files into databases.
// It also handles the locks and commits of a guest's own SQLite: see ownsqlite.go.
type sqliteFiles struct {
	hooks   *hooks
	quota   *quota
	tree    *tree
	scratch *scratch
	storage *storage
	overlay *overlay
	// findUpdated is [updater.findUpdated]. An update may open a database, and opening a database
	// repeats a failed update.
	findUpdated func(find func() (location, error)) (location, error)

	catalog Databases      // may be nil
	files   map[*node]bool // the nodes of the databases
	vacated []string       // paths that have lost their database

	own           bool // see [Disk.OwnSQLite]
	refusesCommit func(name string)
}

// database marks the file of a database. Each descriptor has a node of its own, which gets a copy
// with its first read.
type database struct {
	// Of the file itself.
	path    string // empty once it is removed
	dir     *node
	name    string
	version int64
	unread  map[*node]bool // descriptors without a copy
	// lacksLog is set if it was loaded from a file in WAL mode alone. loaded is its version then.
	lacksLog bool
	loaded   int64
	// unchangedAt is its version while a release replaces it: see unchanged.go.
	unchangedAt *int64

	// Of a descriptor.
	file          *node
	copied, early bool
}

// lasts reports whether the file is neither temporary nor removed.
func (d *database) lasts() bool { return d.path != "" && !IsTemporary(d.path) }

// shows reports whether the tree has the file of the database at a path.
func (s *sqliteFiles) shows(name string) bool {
	at, err := s.find(name)
	return err == nil && at.node != nil && at.node.database != nil
}

// showExisting adds the file of a database that existed when the process started.
func (s *sqliteFiles) showExisting(name string) error {
	at, err := s.find(name)
	if err != nil {
		return err
	}
	if at.node != nil && s.overlay.isShipped(at.node) { // like the volume's files, a database covers it
		at.dir.hide(at.name)
		at.node = nil
	}
	if at.node != nil && (at.node.database != nil || at.node.data.size > 0 || len(at.node.packed) > 0) {
		return ErrPlainFile
	}
	return s.show(at, name)
}

func (s *sqliteFiles) open(name string, create bool) (string, error) {
	defer s.hooks.waiting()()
	at, err := s.findUpdated(func() (location, error) { return s.find(name) })
	if err == nil {
		err = s.overlay.copyUpDatabase(at)
	}
	switch n := at.node; {
	case err != nil:
		return "", err
	case s.catalog == nil:
		return "", ErrNotPermitted
	case n != nil && n.database != nil:
	case n != nil && s.tree.shared.isOpenInOthers(n, s.tree):
		return "", errOpenInOthers
	case n != nil && (n.data.size > 0 || len(n.packed) > 0):
		if s.catalog.Name(path.Clean("/"+name)) != "" {
			return "", ErrPlainFile
		}
		if err := s.importFile(at); err != nil {
			return "", err
		}
	default: // programs may create the file before SQLite does
		if name = path.Clean("/" + name); s.catalog.Name(name) == "" { // commands don't resolve links
			if name, err = s.tree.pathOf(at.dir, at.name); err != nil {
				return "", err
			}
		}
		found, err := s.catalog.Open(name, create || n != nil)
		if err != nil {
			return "", err
		}
		return found, s.show(at, name)
	}
	return s.catalog.Open(at.node.database.path, false)
}

func (s *sqliteFiles) find(name string) (location, error) {
	at, err := s.tree.find(s.tree.root, path.Clean("/" + name)[1:], true)
	if err == nil && at.node != nil && at.node.kind != Regular {
		err = ErrIsDirectory
	}
	return at, err
}

var errOpenInOthers = fmt.Errorf("%w: another program that shares the volume has it open as a plain file", ErrBusy)

// importFile turns a plain file into a database, with the transactions in its write-ahead log.
func (s *sqliteFiles) importFile(at location) error {
	name, err := s.tree.pathOf(at.dir, at.name)
	if err != nil {
		return err
	}
	content, err := s.readSQLite(at)
	if err != nil {
		return err
	}
	return s.catalog.Import(name, content, func() error {
		if err := s.show(at, name); err != nil {
			return err
		}
		at.node.database.lacksLog = content.inWAL && len(content.newer) == 0
		for _, side := range []string{at.name + walEnding, at.name + shmEnding} {
			if n := at.dir.child(side); n != nil && n.kind == Regular && n.database == nil && len(n.packed) == 0 {
				_ = s.overlay.remove(at.dir, side, n) // only hiding a packed file can fail
			}
		}
		return nil
	})
}

func (s *sqliteFiles) readSQLite(at location) (*pageReader, error) {
	file := s.storage.plain(at.node)
	head, err := file.head()
	if err != nil {
		return nil, err
	}
	r := &pageReader{file: file, log: s.storage.plain(at.dir.child(at.name + walEnding)), pageSize: pageSizeIn(head)}
	switch journal, err := s.storage.plain(at.dir.child(at.name + journalName)).head(); {
	case err != nil:
		return nil, err
	case len(at.node.packed) > 0:
		return nil, fmt.Errorf("%w: it comes from --files or the project; in a volume, set `writable-files: true`; "+
			"otherwise let the program copy it, or use `wasmatrix volume put`", ErrReadOnly)
	case !isHeader(head, 0), r.pageSize < smallestPage, r.pageSize > largestPage:
		return nil, ErrNotDatabase
	case at.node.links > 1:
		return nil, fmt.Errorf("%w: a database can't have hard links; copy the file instead", ErrNotPermitted)
	case bytes.HasPrefix(journal, []byte(journalMagic)):
		return nil, fmt.Errorf("%w: its -journal file has an unfinished transaction; open both with sqlite3 first", ErrBusy)
	}
	r.size, r.inWAL = at.node.data.size, head[walModeAt] == inWAL
	return r, r.readLog()
}

// show gives a database its file. A plain file keeps its node, so that its descriptors follow.
func (s *sqliteFiles) show(at location, name string) error {
	n, d := at.node, &database{path: name, dir: at.dir, name: at.name, unread: map[*node]bool{}}
	if n != nil && n.links > 1 {
		if err := s.overlay.remove(at.dir, at.name, n); err != nil {
			return err
		}
		n = nil
	}
	if n == nil {
		n = s.tree.create(Regular)
		n.database = d
		if err := s.storage.add(at.dir, at.name, n); err != nil {
			return err
		}
	}
	plain := lockedFile{inode: n.inode}
	if err := s.storage.dropContent(at.dir, at.name, n); err != nil {
		return err
	}
	n.database, s.files[n] = d, true
	if d.lasts() {
		s.tree.shared.moveLocks(plain, lockedFile{database: name})
	}
	if shared := s.tree.shared; shared.isShared() && d.lasts() {
		shared.changes.databases = append(shared.changes.databases, shownDatabase{name, s})
	}
	return nil
}

// measure sets the size and the time of a database's file.
func (s *sqliteFiles) measure(n *node) error {
	d := n.database
	if d == nil {
		return nil
	}
	return s.hooks.wait(func() error {
		size, version, err := s.catalog.Stat(d.path)
		if err != nil {
			return err
		}
		if version != d.version {
			n.touch()
		}
		n.data.size, d.version = size, version
		return nil
	})
}

// measureUnread sets the size for a descriptor that was open before its file became a database.
func (s *sqliteFiles) measureUnread(n *node) {
	if d := n.database; d != nil && d.early && !d.copied && s.measure(d.file) == nil { // a read reports a failure
		n.data.size = d.file.data.size
	}
}

// copyForReading fills the node of a descriptor, unless it is filled or belongs to a plain file.
func (s *sqliteFiles) copyForReading(n *node) error {
	if n.database == nil || n.database.copied {
		return nil
	}
	d := n.database.file.database
	if d == nil || d.path == "" {
		return s.hooks.refuse(ErrIO, "the file of a database can't be read, because it was removed before it could be copied")
	}
	s.scratch.truncate(&n.data, 0)
	if err := s.hooks.wait(func() error { return s.catalog.Copy(d.path, s.storage.plain(n)) }); err != nil {
		s.scratch.truncate(&n.data, 0)
		s.hooks.explain("can't copy the database %s: %s", d.path, err)
		return err
	}
	n.database.copied = true
	delete(d.unread, n)
	return nil
}

// closed is called after a descriptor of a node was closed.
func (s *sqliteFiles) closed(n *node) {
	if d := n.database; d != nil && d.file != nil && d.file.database != nil {
		delete(d.file.database.unread, n)
	}
	if n.database != nil || n.kind != Regular || n.open > 0 || n.links == 0 || len(s.vacated) == 0 {
		return
	}
	for _, name := range slices.Clone(s.vacated) {
		at, err := s.find(name)
		if err == nil && at.node == n && (n.overwritten || n.stored == 0 || strings.HasSuffix(name, walEnding)) {
			s.replace(name)
		}
	}
}

// truncate turns the file of a database into an empty plain file.
func (s *sqliteFiles) truncate(n *node) error {
	d := n.database
	if d == nil || d.path == "" {
		return s.hooks.refuse(ErrBusy, "the file of a removed database can't be changed")
	}
	if err := s.mayMove(d.path); err != nil {
		return err
	}
	return s.explained("overwrite", d.path, func() error {
		return s.catalog.Truncate(d.path, !s.storage.lasts(d.dir), func() error {
			delete(s.files, n)
			s.vacate(d.path)
			if n.database, n.data, n.overwritten = nil, (content{}), true; s.storage.lasts(d.dir) {
				s.quota.refund(entryCost)
				s.storage.store(d.dir, d.name, n)
			}
			return nil
		})
	})
}

func (s *sqliteFiles) remove(at location) error {
	return s.move(at.node, nil, func() error { return s.overlay.remove(at.dir, at.name, at.node) })
}

// rename renames a file or a directory, and lets the databases follow.
func (s *sqliteFiles) rename(from, to location) error {
	var replaced *node
	if to.node != nil && to.node.database != nil && from.node.kind != Directory {
		replaced = to.node
	}
	if replaced != nil { // before the import, which would last
		if err := s.mayMove(replaced.database.path); err != nil {
			return err
		}
	}
	wasPlain := from.node.database == nil
	if err := s.importSuccessor(from, to); err != nil {
		return err
	}
	if d := from.node.database; d != nil && wasPlain { // the next file at its old path replaces nothing
		defer s.occupy(d.path)
	}
	paths, err := s.pathsAfter(from, to)
	switch {
	case err != nil:
	case replaced == nil && len(paths) == 0:
		err = func() error {
			defer s.storage.together()()
			return s.overlay.relink(from, to)
		}()
	default:
		err = s.move(replaced, paths, func() error {
			err := s.overlay.relink(from, to)
			if d := from.node.database; d != nil && err == nil {
				d.dir, d.name = to.dir, to.name
			}
			return err
		})
	}
	for _, name := range slices.Clone(s.vacated) {
		if at, missing := s.find(name); err == nil && missing == nil && at.node != nil &&
			(at.node == from.node || s.tree.contains(from.node, at.dir)) {
			s.replace(name)
		}
	}
	return err
}

// pathsAfter returns the new paths of the databases that a rename moves.
func (s *sqliteFiles) pathsAfter(from, to location) (map[*node]string, error) {
	var moved []*node
	if from.node.database != nil {
		moved = append(moved, from.node)
	} else if from.node.kind == Directory {
		moved = slices.DeleteFunc(slices.Collect(maps.Keys(s.files)),
			func(n *node) bool { return !s.tree.contains(from.node, n.database.dir) })
	}
	if len(moved) == 0 {
		return nil, nil
	}
	before, err := s.tree.pathOf(from.dir, from.name)
	if err != nil {
		return nil, err
	}
	paths := map[*node]string{}
	for _, n := range moved {
		s.hooks.yield()
		old, err := s.tree.pathOf(n.database.dir, n.database.name)
		if err != nil {
			return nil, err
		}
		if paths[n], err = s.tree.pathOf(to.dir, to.name+old[len(before):]); err != nil {
			return nil, err
		}
	}
	return paths, nil
}

// move removes one database, unless that is nil, and gives others new paths.
func (s *sqliteFiles) move(removed *node, paths map[*node]string, change func() error) error {
	var moves []Move
	if removed != nil {
		moves = append(moves, Move{From: removed.database.path, IfVersion: removed.database.unchangedAt})
	}
	for n, to := range paths {
		moves = append(moves, Move{From: n.database.path, To: to})
	}
	for _, m := range moves {
		if err := s.mayMove(m.From, m.To); err != nil {
			return err
		}
	}
	if removed != nil {
		for n := range removed.database.unread {
			_ = s.copyForReading(n) // it has said why, and only reads of that descriptor fail
		}
	}
	return s.explained("rename or remove", moves[0].From, func() error {
		return s.catalog.Move(moves, func() error {
			if err := change(); err != nil {
				return err
			}
			if removed != nil {
				removed.database.path = ""
				delete(s.files, removed)
			}
			for n, to := range paths {
				n.database.path = to
			}
			for _, m := range moves {
				s.vacate(m.From)
			}
			return nil
		})
	})
}

// mayMove returns an error if a path must keep its database, because other guests may use it. Only
// the connections of one guest can follow a change.
func (s *sqliteFiles) mayMove(paths ...string) error {
	for _, name := range paths {
		if name != "" && !IsTemporary(name) && s.tree.shared.isShared() {
			return s.hooks.refuse(ErrBusy, "the database %s can't be renamed, replaced or removed while several programs share the "+
				"volume; change its rows with SQL, or use `count: 1` or `exec` without --no-pause", name)
		}
	}
	return nil
}

// explained is like [hooks.wait], and logs the errors for which guests have no code.
func (s *sqliteFiles) explained(verb, name string, do func() error) error {
	err := s.hooks.wait(do)
	if _, coded := err.(Error); err == nil || coded { //nolint:errorlint // a wrapped one says more
		return err
	}
	code, ok := errors.AsType[Error](err)
	if !ok {
		code = ErrIO
	}
	return s.hooks.refuse(code, "can't %s the database %s: %s", verb, name, err)
}

// descriptor returns the node for a descriptor of a database's file.
func (n *node) descriptor() *node {
	own := new(*n)
	own.links, own.open, own.database = 0, 0, &database{file: n}
	n.database.unread[own] = true
	return own
}
