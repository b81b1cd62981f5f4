package files

import (
	"path"
)

// After an operation, each tree looks again at the names that have changed. It then shows what it
// would show after a restart, so a copy and the next release may ship different files. The tree
// that has made the changes finds nothing to do after the operation, but must be left alone during
// it.

// changes has what the trees of a disk may lack.
type changes struct {
	names     []storedName
	dirs      []*node  // of the index, with new attributes
	records   []string // keys
	databases []shownDatabase
	// copied is a shipped file that has just entered the volume. Its descriptors follow it there.
	copied *node
}

// shownDatabase is a new database, and the file system that knows its name.
type shownDatabase struct {
	path string
	by   *sqliteFiles
}

// mirror applies the changes to all trees.
func (s *Shared) mirror() {
	databases := s.changes.databases
	s.changes.databases = nil
	s.mirrorToOthers(nil)
	for _, d := range databases {
		for _, f := range s.members {
			f.showNew(d)
			s.mirrorToOthers(nil) // the directories above it may be new
		}
	}
	s.changes.databases = nil
}

// mirrorToOthers is like mirror, in the middle of an operation. Databases wait for its end.
func (s *Shared) mirrorToOthers(acting *tree) {
	c := s.changes
	if len(c.names)+len(c.dirs)+len(c.records) == 0 {
		return
	}
	s.changes = changes{databases: c.databases}
	for _, f := range s.members {
		if &f.tree != acting {
			f.apply(c)
		}
	}
}

func (f *FS) apply(c changes) {
	if f.storage.volume == nil {
		return
	}
	defer f.hooks.waiting()()
	if c.copied != nil {
		defer f.followCopy(c.copied, f.openShipped())
	}
	if len(c.records) > 0 {
		f.overlay.followCaches()
	}
	for _, at := range c.names {
		if dir := f.tree.dirs[at.dir]; dir != nil {
			f.overlay.refresh(dir, at.name)
		}
	}
	for _, key := range c.records {
		at := f.tree.placeOf(f.records.pathOf(key))
		if at.dir != nil && at.dir.packed.child(at.name) != nil && f.storage.lasts(at.dir) {
			f.overlay.refresh(at.dir, at.name)
		}
	}
	for _, original := range c.dirs {
		if dir := f.tree.dirs[original.stored]; dir != nil {
			dir.times, dir.mode = original.times, original.mode
		}
	}
}

// showNew adds the file of a database, unless the tree has it.
func (f *FS) showNew(d shownDatabase) {
	defer f.hooks.waiting()()
	if name := d.by.catalog.Name(d.path); name != "" && f.sqlite.catalog != nil && !f.sqlite.shows(d.path) {
		f.sqlite.catalog.Found(d.path, name)
		f.showDatabases([]string{d.path})
	}
}

// openShipped returns where the open files are that the guest may copy into the volume.
func (f *FS) openShipped() map[*File]location {
	all := map[*File]location{}
	for _, h := range f.open {
		if n := h.node; n.kind == Regular && f.overlay.isShipped(n) {
			all[h] = location{dir: n.parent, name: n.name, node: n}
		}
	}
	return all
}

// followCopy leads the descriptors of a shipped file to the copy that another guest has made.
func (f *FS) followCopy(copied *node, open map[*File]location) {
	for h, at := range open {
		if at.dir.dir.names[at.name].node == copied {
			h.node = copied
			copied.open++
			at.node.open--
			f.storage.release(at.node)
		}
	}
}

// refresh makes a name in a directory of the volume show what the index and the records say.
func (o *overlay) refresh(dir *node, name string) {
	known, wanted := dir.dir.names[name], o.storage.index.find(dir.stored, name)
	reset := dir.dir.removed[name] || known.node != nil && known.node.stored != 0
	switch n := known.node; {
	case n == nil:
	case n.database != nil, o.tree.isTmp(n), n.stored != 0 && wanted != nil && n.stored == wanted.stored:
		return
	case n.lock != "" && wanted != nil && wanted.lock != "":
		n.times, n.mode = wanted.times, wanted.mode
		return
	case known.addition > 0:
		o.drop(dir, name, n)
	case n.stored != 0:
		o.unmount(n)
	}
	delete(dir.dir.removed, name)
	if wanted != nil {
		o.mountDirectories(o.mountName(dir, name, wanted))
	}
	if known.addition > 0 && dir.dir.names[name].addition > 0 { // a listing in progress must meet the name once
		dir.dir.renumberLast(known.addition)
	}
	if n := dir.child(name); n != nil && (n.stored == 0 || reset) {
		o.hideDeletedBelow(n)
	}
}

// drop takes an added name out of this tree, and leaves the volume as it is.
func (o *overlay) drop(dir *node, name string, n *node) {
	o.tree.remove(dir, name, n)
	switch {
	case n.stored != 0 && n.kind != Directory:
		n.links++ // it counts the names in the index
	case n.links == 0:
		o.unmount(n)
		o.storage.release(n)
	}
}

// unmount separates a directory from the volume, and returns it to what was shipped.
func (o *overlay) unmount(dir *node) {
	if o.tree.dirs[dir.stored] == dir {
		delete(o.tree.dirs, dir.stored)
	}
	dir.stored, dir.dir.removed = 0, nil
	for name, known := range dir.dir.names {
		switch n := known.node; {
		case n.database != nil, n.cache && !n.ofBuild:
		case known.addition > 0:
			o.drop(dir, name, n)
		case n.kind == Directory:
			o.unmount(n)
		case n.changed:
			n.disown()
			o.storage.release(n)
		}
	}
}

// hideDeletedBelow hides the deleted shipped files at and below a node.
func (o *overlay) hideDeletedBelow(n *node) {
	if len(n.packed) == 0 || len(o.records.byKey) == 0 {
		return
	}
	name, err := o.tree.pathOf(n.parent, n.name)
	if err != nil {
		return
	}
	var walk func(n *node, key string)
	walk = func(n *node, key string) {
		for _, layer := range n.packed {
			for _, e := range layer.children {
				if child := n.child(e.name); child != nil {
					walk(child, path.Join(key, e.name))
				}
			}
		}
		if _, recorded := o.records.byKey[key]; recorded {
			o.hideIfDeleted(n)
		}
	}
	walk(n, o.records.keyOf(name))
}
