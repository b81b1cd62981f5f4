package files

import (
	"cmp"
	"slices"
	"time"
)

// node is a file that the guest has opened or changed. Others exist only as entries of an image. A
// node of an unchanged file is dropped when nobody uses it.
type node struct {
	kind  Kind
	mode  Mode
	inode uint64
	times times
	links uint64
	open  int // how often it is open

	// parent is the directory that contains a directory or an unchanged file, and name its name
	// there.
	parent  *node
	name    string
	changed bool // it must be kept, and counts towards the limit

	packed []*entry // in the mounted images; directories of several images are merged, the first wins
	dir    directory
	data   content
	target string // of a link

	stored   uint64    // its number in the volume, or 0
	database *database // nil for other files
	pins     int32     // how many volumes a directory contains

	overwritten bool // it was a database
	cache       bool // it is a temporary directory of a build; see caches.go
	ofBuild     bool // the volume keeps its files for one build

	// See ownsqlite.go.
	ofSQLite bool   // it is a database or a journal
	probes   int32  // how many open descriptors have read its start
	found    bool   // the volume had it before this process
	lock     string // the name of a directory that isn't stored, because it is a lock
}

type times struct{ accessed, modified, changed, created int64 }

func allAt(t int64) times { return times{t, t, t, t} }

// directory holds the names that the guest has added to a directory and removed from it.
type directory struct {
	names   map[string]name // added names, and unchanged files that have a node
	added   []addition      // in the order in which they were added
	last    uint64          // number of the last addition
	dropped int             // additions that were removed again
	removed map[string]struct{}
	hidden  map[string]*node // files of the volume that a newer build covers
}

type name struct {
	node     *node
	addition uint64 // 0 for packed files
}

type addition struct {
	number uint64
	name   string
	node   *node // nil if it was removed
}

func (a addition) compare(number uint64) int { return cmp.Compare(a.number, number) }

// packedEntry returns the entry that a directory's images have for a name, or nil.
func (n *node) packedEntry(name string) *entry {
	for _, layer := range n.packed {
		if e := layer.child(name); e != nil {
			return e
		}
	}
	return nil
}

// child returns the node for a name in a directory, or nil if there is none.
func (n *node) child(name string) *node {
	if known, ok := n.dir.names[name]; ok {
		return known.node
	}
	if n.dir.hides(name) {
		return nil
	}
	var packed []*entry
	for _, layer := range n.packed {
		e := layer.child(name)
		if e == nil {
			continue
		}
		if len(packed) > 0 && e.kind != Directory { // a directory covers a file
			break
		}
		if packed = append(packed, e); e.kind != Directory {
			break
		}
	}
	if packed == nil {
		return nil
	}
	top := packed[0]
	c := &node{
		kind: top.kind, inode: packedInode(n.inode, name), links: 1, parent: n, name: name, packed: packed, target: top.target,
		times: allAt(top.modified),
	}
	if top.kind == Regular {
		c.data = content{packed: top, size: top.size, intact: top.size}
	}
	return c
}

// packedInode returns a number for a packed file that stays the same without storing it. New files
// have numbers below 1<<63.
func packedInode(parent uint64, name string) uint64 {
	hash := uint64(14695981039346656037) ^ parent // FNV-1a
	hash *= 1099511628211
	for n := range len(name) {
		hash = (hash ^ uint64(name[n])) * 1099511628211
	}
	return hash | 1<<63
}

// attach makes a node and its parents findable, so that all users of a file share its node.
func (n *node) attach() {
	for n.parent != n && n.parent != nil && n.name != "" {
		if _, known := n.parent.dir.names[n.name]; known {
			return
		}
		n.parent.dir.set(n.name, name{node: n})
		n = n.parent
	}
}

// detach drops the nodes that nobody uses and the guest hasn't changed.
func (n *node) detach() {
	for n.open == 0 && !n.changed && n.name != "" && len(n.dir.names) == 0 {
		if n.parent.dir.names[n.name].node != n {
			return
		}
		delete(n.parent.dir.names, n.name)
		n = n.parent
	}
}

func (d *directory) set(as string, to name) {
	if d.names == nil {
		d.names = map[string]name{}
	}
	d.names[as] = to
}

// hides reports whether the packed file with a name was removed.
func (d *directory) hides(name string) bool {
	_, removed := d.removed[name]
	return removed
}

// tree holds the names and nodes of one guest in memory, on top of the packed directories. It never
// calls the volume or the databases.
type tree struct {
	hooks *hooks
	quota *quota

	root       *node
	created    uint64 // inodes
	linuxPaths bool   // see [FS.UseLinuxPaths]
}

// newRoot returns a directory that has the mounts and /tmp, and the layers of it that are builds.
func newRoot(mounts []Mount) (root *node, builds []*entry) {
	root = &node{kind: Directory, inode: 1, links: 1, changed: true, times: allAt(time.Now().UnixNano())}
	root.parent = root
	for _, m := range mounts {
		root.packed = append([]*entry{m.Image.at(m.Path)}, root.packed...)
		if m.Build {
			builds = append(builds, root.packed[0])
		}
	}
	if root.packedEntry("tmp") == nil {
		root.packed = append(root.packed, &entry{kind: Directory, children: []*entry{{name: "tmp", kind: Directory}}})
	}
	return root, builds
}

// change marks a node as changed by the guest.
func (t *tree) change(n *node) error {
	if !n.changed {
		if err := t.quota.charge(entryCost); err != nil {
			return err
		}
		n.changed = true
		n.attach()
	}
	return nil
}

// touch sets the times of a changed node to now.
func (n *node) touch() {
	now := time.Now().UnixNano()
	n.times.modified, n.times.changed = now, now
}

// create returns a new node that is in no directory yet.
func (t *tree) create(kind Kind) *node {
	t.created++
	now := time.Now().UnixNano()
	return &node{kind: kind, inode: 1 + t.created, times: allAt(now), changed: true}
}

// add adds a name to a directory. The directory must not have it.
func (s *storage) add(dir *node, as string, n *node) error {
	if dir.links == 0 {
		return ErrNotExist // it was removed while open
	}
	if err := s.tree.change(dir); err != nil {
		return err
	}
	if n.database == nil && s.lasts(dir) {
		s.store(dir, as, n)
	} else if err := s.quota.charge(entryCost); err != nil {
		return err
	} else if n.kind == Regular && n.database == nil {
		s.noteLoss(dir, as)
	}
	dir.adopt(as, n)
	dir.touch()
	s.storeTime(dir)
	return nil
}

// addNew is like add for a further name, which needs room.
func (s *storage) addNew(at location, n *node) error {
	if n.kind != Directory { // servers create their directories at the start, and may never use them
		if err := s.mayLose(at.dir, at.name); err != nil {
			return err
		}
	}
	if s.lasts(at.dir) {
		if err := s.volume.Room(); err != nil {
			return err
		}
	}
	return s.add(at.dir, at.name, n)
}

// adopt enters a name into a directory.
func (n *node) adopt(as string, child *node) {
	d := &n.dir
	d.last++
	d.set(as, name{node: child, addition: d.last})
	d.added = append(d.added, addition{d.last, as, child})
	child.links++
	if child.kind == Directory {
		child.parent = n
	}
}

// renumberLast gives the latest addition the number of one that was removed, and so its position.
func (d *directory) renumberLast(number uint64) {
	a := d.added[len(d.added)-1]
	a.number, d.added = number, d.added[:len(d.added)-1]
	if at, found := slices.BinarySearchFunc(d.added, number, addition.compare); found {
		d.added[at] = a
		d.dropped--
	} else {
		d.added = slices.Insert(d.added, at, a)
	}
	d.names[a.name] = name{node: a.node, addition: number}
}

// remove removes a name from a directory.
func (o *overlay) remove(dir *node, as string, n *node) error {
	if err := o.tree.prepareRemove(dir, as); err != nil {
		return err
	}
	if err := o.retire(dir, as, n); err != nil {
		return err
	}
	o.storage.remove(dir, as, n)
	return nil
}

// remove removes a name from the tree and the volume. [tree.prepareRemove] must have succeeded.
func (s *storage) remove(dir *node, as string, n *node) {
	if n.stored != 0 {
		s.volume.Unlink(dir.stored, as)
		s.noteCommit(n)
	}
	s.tree.remove(dir, as, n)
	if n.lock == "" { // each query would change the volume
		dir.touch()
		s.storeTime(dir)
	}
	s.release(n)
}

// prepareRemove returns an error unless the quota allows the removal of a name.
func (t *tree) prepareRemove(dir *node, as string) error {
	if err := t.change(dir); err != nil {
		return err
	}
	if dir.dir.names[as].addition == 0 && entryCost > t.quota.left() { // hiding a packed file takes memory
		return ErrNoSpace
	}
	return nil
}

// remove removes a name from memory. [tree.prepareRemove] must have succeeded.
func (t *tree) remove(dir *node, as string, n *node) {
	d := &dir.dir
	if known := d.names[as]; known.addition > 0 {
		at, _ := slices.BinarySearchFunc(d.added, known.addition, addition.compare)
		d.added[at].node, d.added[at].name = nil, ""
		if d.dropped++; d.dropped > 16 && d.dropped > len(d.added)/2 {
			d.added = slices.DeleteFunc(d.added, func(a addition) bool { return a.node == nil })
			d.dropped = 0
		}
		if n.stored == 0 {
			t.quota.refund(entryCost)
		}
	} else {
		dir.hide(as)
		n.name = ""
		t.quota.used += entryCost
	}
	delete(d.names, as)
	n.links--
	n.times.changed = time.Now().UnixNano()
}

// release frees what a node takes if it has no name and is not open.
func (s *storage) release(n *node) {
	if n.links > 0 || n.open > 0 {
		return
	}
	if s.scratch.truncate(&n.data, 0); n.stored != 0 {
		s.volume.Release(n.stored)
	}
	switch {
	case len(n.packed) == 0 && n.kind == Link:
		s.quota.refund(targetCost * int64(len(n.target)))
	case len(n.packed) > 0 && n.changed:
		s.quota.refund(entryCost)
	}
}

// isEmpty reports whether a directory has no entries.
func (t *tree) isEmpty(n *node) bool {
	empty := true
	t.list(n, 0, func(Entry) bool {
		empty = false
		return false
	})
	return empty
}
