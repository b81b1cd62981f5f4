package files

import (
	"fmt"
	"slices"
	"strings"
)

// mostVacated limits the paths that are watched. At others, a file waits until it is opened.
const mostVacated = 16

// vacate watches a path for the successor of its database.
func (f *FS) vacate(name string) {
	if !slices.Contains(f.vacated, name) {
		f.vacated = append(f.vacated[max(0, len(f.vacated)+1-mostVacated):], name)
	}
}

// occupy stops watching a path.
func (f *FS) occupy(name string) {
	f.vacated = slices.DeleteFunc(f.vacated, func(other string) bool { return other == name })
}

// importSuccessor loads a plain file before a rename gives it the path of a database. Outside of
// the volume, only a database outlasts the process, so the rename must fail if the load does.
func (f *FS) importSuccessor(from, to location) error {
	n, replaces := from.node, to.node != nil && to.node.database != nil
	if !replaces && len(f.vacated) == 0 || n.stored != 0 || !f.storage.plain(n).isSQLite() {
		return nil
	}
	name, err := f.tree.pathOf(to.dir, to.name)
	if err != nil {
		return err
	}
	alone := n.open == 0 && n.links == 1 && len(n.packed) == 0 && from.dir.child(from.name+walEnding) == nil
	if replaces || alone && slices.Contains(f.vacated, name) && !IsTemporary(name) {
		return f.explained("replace", name, func() error { return f.importFile(from) })
	}
	return nil
}

// loadAttempts is how often a file is loaded that can't wait until the program opens it.
const loadAttempts = 3

// replace lets the file at a vacated path take the place of the database, if it is complete. So
// commands, migrations and open connections needn't wait until the program opens it.
func (f *FS) replace(name string) {
	name, isLog := strings.CutSuffix(name, walEnding)
	at, err := f.findDatabase(name)
	if err != nil || at.node == nil {
		return
	}
	n, log := at.node, at.dir.child(at.name+walEnding)
	if log != nil && log.open > 0 {
		f.vacate(name + walEnding)
		return
	}
	if isLog && n.database != nil && f.explained("add the log to", name, func() error { return f.unload(n, log) }) != nil {
		return
	}
	urgent := n.stored == 0 && !IsTemporary(name) || f.disk.Databases.Awaited(name)
	emptied := urgent && n.overwritten && n.data.size == 0
	if n.database == nil && (n.open > 0 || !emptied && !f.storage.plain(n).isComplete(urgent)) {
		if n.overwritten && n.stored == 0 {
			f.storage.noteLoss(at.dir, at.name)
		}
		return
	} else if isLog && n.database != nil {
		return
	}
	for range loadAttempts { // after a failure, the file stays, and opening it tries again
		if f.explained("load", name, func() error { return f.succeed(at, name) }) == nil || !urgent {
			return
		}
	}
}

// succeed makes a file the database of its path.
func (f *FS) succeed(at location, name string) (err error) {
	switch {
	case at.node.database != nil:
	case at.node.data.size == 0:
		_, err = f.OpenDatabase(name, true)
		return err
	default:
		if err := f.importFile(at); err != nil {
			return err
		}
	}
	d := at.node.database
	f.occupy(name)
	if f.disk.Databases.Replaced(d.path); d.lacksLog {
		f.vacate(name + walEnding)
		_, d.loaded, err = f.disk.Databases.Stat(d.path)
	}
	return err
}

// unload turns a database into a plain file again, if its log has arrived after it was loaded.
func (f *FS) unload(n, log *node) error {
	d := n.database
	if !d.lacksLog || log == nil || log.data.size <= walHeader {
		return nil
	}
	own := n.descriptor()
	defer f.storage.release(own)
	defer delete(d.unread, own)
	if err := f.copyDatabase(own); err != nil {
		return err
	}
	if _, version, err := f.disk.Databases.Stat(d.path); err != nil {
		return err
	} else if version != d.loaded {
		return fmt.Errorf("%w: it has changed since it was restored; copy the -wal file first", ErrBusy)
	}
	own.database = nil
	err := f.truncateDatabase(n)
	part := make([]byte, largestPage)
	for at := int64(0); at < own.data.size && err == nil; at += largestPage {
		part = part[:min(largestPage, own.data.size-at)]
		if _, err = f.storage.read(own, part, at); err == nil {
			n.touch()
			_, err = f.storage.write(n, part, at)
		}
	}
	return err
}
