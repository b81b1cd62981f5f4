package files

import (
	"maps"
	"slices"
)

// index has all names of a volume, also those that shipped files cover. Trees are mounted from it,
// and each change of a name passes through it.
//
// All trees use its nodes for files and links, so they agree about content, attributes and open
// descriptors. Each tree has nodes of its own for directories, which it merges with shipped ones.
type index struct {
	shared *Shared
	volume Volume

	dirs map[uint64]*node // by number; their field dir has only names
	// targets is what the symbolic links count towards the limit of each guest, in bytes.
	targets int64
	// lockers has the trees that have created the locks of ownsqlite.go, which the volume lacks.
	lockers map[storedName]*tree
}

// storedName is a name in a directory of the volume.
type storedName struct {
	dir  uint64
	name string
}

// load reads the names of a volume, unless it has done so.
func (s *Shared) load(v Volume, explain func(format string, args ...any)) {
	x := &s.index
	if x.volume != nil {
		return
	}
	names, top := v.Names(), &node{kind: Directory, stored: VolumeRoot}
	*x = index{shared: s, volume: v, dirs: map[uint64]*node{VolumeRoot: top}, lockers: map[storedName]*tree{}}
	s.records = map[string]record{}
	for _, link := range names[RecordsDirectory] {
		s.records[link.Name] = parseRecord(link.File, link.Target)
	}
	nodes := map[uint64]*node{VolumeRoot: top}
	for dirs := []*node{top}; len(dirs) > 0; dirs = dirs[1:] {
		dir := dirs[0]
		for _, stored := range names[dir.stored] {
			n := nodes[stored.File]
			if checkName(stored.Name) != nil || n != nil && n.kind == Directory { // somebody has edited the tables
				explain("the volume has the invalid name %q, which is left out", stored.Name)
				continue
			}
			if n == nil {
				n = x.found(stored)
				nodes[stored.File] = n
			}
			n.links++
			dir.dir.set(stored.Name, name{node: n})
			if n.kind == Directory {
				dirs = append(dirs, n)
			}
		}
	}
}

func (x *index) found(s Stored) *node {
	n := &node{
		kind: s.Kind, mode: s.Mode, inode: x.shared.nextInode(), times: times{s.Modified, s.Modified, s.Modified, s.Created},
		changed: true, data: content{size: s.Size}, target: s.Target, stored: s.File, found: true,
	}
	x.targets += n.cost() // what the volume has may exceed the limit
	if n.kind == Directory {
		x.dirs[n.stored] = n
	}
	return n
}

func (s *Shared) nextInode() uint64 {
	s.inodes++
	return 1 + s.inodes
}

// find returns the node for a name in a directory, or nil.
func (x *index) find(dir uint64, name string) *node {
	if d := x.dirs[dir]; d != nil {
		return d.dir.names[name].node
	}
	return nil
}

// names returns those of a directory, in order.
func (x *index) names(dir uint64) []string { return slices.Sorted(maps.Keys(x.dirs[dir].dir.names)) }

// add notes a node that has just got its number.
func (x *index) add(n *node) {
	x.targets += n.cost()
	if n.kind == Directory {
		x.dirs[n.stored] = &node{kind: Directory, inode: n.inode, stored: n.stored}
	}
}

// release deletes a file that has no name, and is not open.
func (x *index) release(n *node) {
	x.volume.Release(n.stored)
	x.targets -= n.cost()
	delete(x.dirs, n.stored)
}

func (x *index) link(dir uint64, as string, n *node) {
	x.volume.Link(dir, as, n.stored)
	if n.kind == Directory {
		n = x.dirs[n.stored]
	}
	x.set(storedName{dir, as}, n)
}

// addLock adds a directory that all trees show, and the volume doesn't store.
func (x *index) addLock(dir uint64, as string, by *tree) {
	x.lockers[storedName{dir, as}] = by
	x.set(storedName{dir, as}, &node{kind: Directory, lock: as})
}

// noteLock passes the times and the mode of a lock on to the other trees.
func (x *index) noteLock(n *node) {
	at := storedName{n.parent.stored, n.lock}
	if original := x.find(at.dir, at.name); original != nil && original.lock != "" {
		original.times, original.mode = n.times, n.mode
		x.set(at, original)
	}
}

// unlink removes the name of a file or a lock.
func (x *index) unlink(dir uint64, as string) {
	at := storedName{dir, as}
	if x.lockers[at] == nil {
		x.volume.Unlink(dir, as)
	}
	delete(x.lockers, at)
	x.set(at, nil)
}

func (x *index) dropLocksOf(t *tree) {
	for at, by := range x.lockers {
		if by == t {
			x.unlink(at.dir, at.name)
		}
	}
}

func (x *index) set(at storedName, n *node) {
	if d := &x.dirs[at.dir].dir; n == nil {
		delete(d.names, at.name)
	} else {
		d.set(at.name, name{node: n})
	}
	if x.shared.isShared() {
		x.shared.changes.names = append(x.shared.changes.names, at)
	}
}

// discard deletes a name that the acting tree doesn't show, and all below it.
func (x *index) discard(dir uint64, name string) {
	n := x.find(dir, name)
	if n == nil {
		return
	}
	for below := range n.dir.names {
		x.discard(n.stored, below)
	}
	x.unlink(dir, name)
	if n.kind != Directory {
		n.links--
	}
	if n.stored != 0 && (n.kind == Directory || n.links == 0 && n.open == 0) {
		x.release(n)
	}
}

// noteAttributes passes the times and the mode of a directory on to the other trees.
func (x *index) noteAttributes(n *node) {
	original := x.dirs[n.stored]
	if original == nil {
		return
	}
	original.times, original.mode = n.times, n.mode
	if x.shared.isShared() {
		x.shared.changes.dirs = append(x.shared.changes.dirs, original)
	}
}
