package files

import (
	"fmt"
	"slices"
	"strings"
)

// mostVacated limits the paths that are watched. At others, a file waits until it is opened.
const mostVacated = 16

// vacate watches a path for the successor of its database.
func (s *sqliteFiles) vacate(name string) {
	if !slices.Contains(s.vacated, name) {
		s.vacated = append(s.vacated[max(0, len(s.vacated)+1-mostVacated):], name)
	}
}

// occupy stops watching a path.
func (s *sqliteFiles) occupy(name string) {
	s.vacated = slices.DeleteFunc(s.vacated, func(other string) bool { return other == name })
}

// importSuccessor loads a plain file before a rename gives it the path of a database. Outside of
// the volume, only a database outlasts the process, so the rename must fail if the load does.
func (s *sqliteFiles) importSuccessor(from, to location) error {
	n, replaces := from.node, to.node != nil && to.node.database != nil
	if !replaces && len(s.vacated) == 0 || n.stored != 0 || !s.storage.plain(n).isSQLite() {
		return nil
	}
	name, err := s.tree.pathOf(to.dir, to.name)
	if err != nil {
		return err
	}
	alone := n.open == 0 && n.links == 1 && len(n.packed) == 0 && from.dir.child(from.name+walEnding) == nil
	if replaces || alone && slices.Contains(s.vacated, name) && !IsTemporary(name) {
		return s.explained("replace", name, func() error { return s.importFile(from) })
	}
	return nil
}

// loadAttempts is how often a file is loaded that can't wait until the program opens it.
const loadAttempts = 3

// replace lets the file at a vacated path take the place of the database, if it is complete. So
// commands, migrations and open connections needn't wait until the program opens it.
func (s *sqliteFiles) replace(name string) {
	name, isLog := strings.CutSuffix(name, walEnding)
	at, err := s.find(name)
	if err != nil || at.node == nil {
		return
	}
	n, log := at.node, at.dir.child(at.name+walEnding)
	if log != nil && log.open > 0 {
		s.vacate(name + walEnding)
		return
	}
	if isLog && n.database != nil && s.explained("add the log to", name, func() error { return s.unload(n, log) }) != nil {
		return
	}
	urgent := n.stored == 0 && !IsTemporary(name) || s.catalog.Awaited(name)
	emptied := urgent && n.overwritten && n.data.size == 0
	if n.database == nil && (n.open > 0 || !emptied && !s.storage.plain(n).isComplete(urgent)) {
		if n.overwritten && n.stored == 0 {
			s.storage.noteLoss(at.dir, at.name)
		}
		return
	} else if isLog && n.database != nil {
		return
	}
	for range loadAttempts { // after a failure, the file stays, and opening it tries again
		if s.explained("load", name, func() error { return s.succeed(at, name) }) == nil || !urgent {
			return
		}
	}
}

// succeed makes a file the database of its path.
func (s *sqliteFiles) succeed(at location, name string) (err error) {
	switch {
	case at.node.database != nil:
	case at.node.data.size == 0:
		_, err = s.open(name, true)
		return err
	default:
		if err := s.importFile(at); err != nil {
			return err
		}
	}
	d := at.node.database
	s.occupy(name)
	s.catalog.Replaced(d.path)
	if d.lacksLog {
		s.vacate(name + walEnding)
		_, d.loaded, err = s.catalog.Stat(d.path)
	}
	return err
}

// unload turns a database into a plain file again, if its log has arrived after it was loaded.
func (s *sqliteFiles) unload(n, log *node) error {
	d := n.database
	if !d.lacksLog || log == nil || log.data.size <= walHeader {
		return nil
	}
	own := n.descriptor()
	defer s.storage.release(own)
	defer delete(d.unread, own)
	if err := s.copyForReading(own); err != nil {
		return err
	}
	if _, version, err := s.catalog.Stat(d.path); err != nil {
		return err
	} else if version != d.loaded {
		return fmt.Errorf("%w: it has changed since it was restored; copy the -wal file first", ErrBusy)
	}
	own.database = nil
	err := s.truncate(n)
	part := make([]byte, largestPage)
	for at := int64(0); at < own.data.size && err == nil; at += largestPage {
		part = part[:min(largestPage, own.data.size-at)]
		if _, err = s.storage.read(own, part, at); err == nil {
			n.touch()
			_, err = s.storage.write(n, part, at)
		}
	}
	return err
}
