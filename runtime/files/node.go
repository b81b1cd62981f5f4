package files

import (
	"cmp"
	"slices"
	"strings"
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

	packed layers
	dir    directory
	data   content
	target string // of a link

	stored   uint64    // its number in the volume, or 0
	database *database // nil for other files
	pinned   bool      // a directory is or contains the volume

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

// child returns the node for a name in a directory, or nil if there is none.
func (n *node) child(name string) *node {
	if known, ok := n.dir.names[name]; ok {
		return known.node
	}
	if n.dir.removed[name] {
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

// below returns the node at a path below a directory, or nil. It follows no symbolic links.
func (n *node) below(path string) *node {
	for name := range strings.FieldsFuncSeq(path, func(c rune) bool { return c == '/' }) {
		if n = n.child(name); n == nil {
			return nil
		}
	}
	return n
}

// hasFile reports whether a directory has a plain file of that name.
func (n *node) hasFile(name string) bool {
	file := n.child(name)
	return file != nil && file.kind == Regular && file.database == nil
}

// shippedChild returns what the mounts have for a name in a directory, or nil.
func (n *node) shippedChild(name string) *node {
	child := (&node{packed: n.packed}).child(name)
	if child != nil {
		child.parent = n
	}
	return child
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

// hide removes a packed name from a directory, for this run only.
func (n *node) hide(name string) {
	if n.dir.removed == nil {
		n.dir.removed = map[string]bool{}
	}
	n.dir.removed[name], n.changed = true, true
	delete(n.dir.names, name)
	n.attach()
}

// disown takes its name from a packed node, which may stay open.
func (n *node) disown() {
	delete(n.parent.dir.names, n.name)
	n.name, n.links = "", 0
}

// unpack turns a packed node that has entered the volume into an added one with the same name.
func (n *node) unpack() {
	dir, as := n.parent, n.name
	dir.hide(as)
	n.name, n.links, n.parent, n.packed = "", 0, nil, nil
	dir.adopt(as, n)
}

// cost returns what the target of a link counts towards the limit, in bytes.
func (n *node) cost() int64 { return targetCost * int64(len(n.target)) }

// touch sets the times of a changed node to now.
func (n *node) touch() {
	now := time.Now().UnixNano()
	n.times.modified, n.times.changed = now, now
}

// layers holds the entries of a file in the mounted images. Directories of several images are
// merged, and the first wins.
type layers []*entry

// child returns the first entry that the layers of a directory have for a name, or nil.
func (l layers) child(name string) *entry {
	for _, layer := range l {
		if e := layer.child(name); e != nil {
			return e
		}
	}
	return nil
}

// directory holds the names that the guest has added to a directory and removed from it.
type directory struct {
	names   map[string]name // added names, and unchanged files that have a node
	added   []addition      // in the order in which they were added
	last    uint64          // number of the last addition
	dropped int             // additions that were removed again
	removed map[string]bool // the names of packed files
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

func (d *directory) set(as string, to name) {
	if d.names == nil {
		d.names = map[string]name{}
	}
	d.names[as] = to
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
