package files

import (
	"errors"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// tree holds the names and nodes of one guest in memory, on top of the packed directories. It never
// calls the volume or the databases.
type tree struct {
	hooks  *hooks
	quota  *quota
	shared *Shared

	root       *node
	dirs       map[uint64]*node // those of the volume, by their numbers
	linuxPaths bool             // see [FS.UseLinuxPaths]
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
	if root.packed.child("tmp") == nil {
		root.packed = append(root.packed, &entry{kind: Directory, children: []*entry{{name: "tmp", kind: Directory}}})
	}
	return root, builds
}

// location is where a path leads to.
type location struct {
	dir   *node  // the directory that contains the file, or nil if the path ends with "." or ".."
	name  string // in that directory
	node  *node  // nil if there is no such file
	slash bool   // the path ends with a slash, so it must be a directory
}

// keep makes others find the same nodes until the returned function is called.
func (l location) keep() (release func()) {
	n := l.node
	if n == nil {
		n = l.dir
	}
	n.attach()
	return n.detach
}

// find follows a path from a directory, which it never leaves. If follow is set, it also follows a
// symbolic link at the end.
func (t *tree) find(base *node, path string, follow bool) (location, error) {
	if err := checkTarget(path); err != nil {
		return location{}, err
	}
	if base.kind != Directory {
		return location{}, ErrNotDirectory
	}
	if strings.HasPrefix(path, "/") {
		return location{}, ErrNotPermitted
	}
	at := location{node: base}
	for links := 0; path != ""; {
		if at.node == nil {
			return location{}, ErrNotExist
		}
		if at.node.kind != Directory {
			return location{}, ErrNotDirectory
		}
		name, rest, slash := strings.Cut(path, "/")
		path = strings.TrimLeft(rest, "/")
		switch dir := at.node; name {
		case ".":
			at = location{node: dir}
		case "..":
			if (dir == base || dir.parent == dir) && (base != t.root || !t.linuxPaths) {
				return location{}, ErrNotPermitted
			}
			at = location{node: dir.parent}
		default:
			if err := checkName(name); err != nil {
				return location{}, err
			}
			at = location{dir: dir, name: name, node: dir.child(name), slash: slash && path == ""}
			if at.node == nil || at.node.kind != Link || path == "" && !follow {
				continue
			}
			if links++; links > maxLinks {
				return location{}, ErrLoop
			}
			target := at.node.target
			if strings.HasPrefix(target, "/") {
				if base != t.root { // the root is outside of the directory
					return location{}, ErrNotPermitted
				}
				dir, target = base, strings.TrimLeft(target, "/")
			}
			if at.slash || path != "" {
				target += "/"
			}
			path = target + path
			at = location{node: dir}
		}
	}
	return at, nil
}

// existing is like find, but the file must exist.
func (t *tree) existing(base *node, path string, follow bool) (location, error) {
	at, err := t.find(base, path, follow)
	switch {
	case err != nil:
		return location{}, err
	case at.node == nil:
		return location{}, ErrNotExist
	case at.slash && at.node.kind != Directory:
		if _, err := t.find(base, path, true); errors.Is(err, ErrNotPermitted) { // a link that leads out of base
			return location{}, err
		}
		return location{}, ErrNotDirectory
	}
	return at, nil
}

// placeOf returns the location of an absolute path, without following links. Its directory is nil
// if there is none.
func (t *tree) placeOf(name string) location {
	dir := t.root.below(path.Dir(name))
	if dir == nil || dir.kind != Directory {
		return location{}
	}
	return location{dir: dir, name: path.Base(name), node: dir.child(path.Base(name))}
}

// pathOf returns the absolute path of a name in a directory, without symbolic links.
func (t *tree) pathOf(dir *node, name string) (string, error) {
	for ; dir != t.root && len(name) < maxPath; dir = dir.parent {
		own := dir.name
		if own == "" {
			at := slices.IndexFunc(dir.parent.dir.added, func(a addition) bool { return a.node == dir })
			if at < 0 {
				return "", ErrNotExist
			}
			own = dir.parent.dir.added[at].name
		}
		name = own + "/" + name
	}
	if len(name) >= maxPath {
		return "", ErrNameTooLong
	}
	return "/" + name, nil
}

// create returns a new node that is in no directory yet.
func (t *tree) create(kind Kind) *node {
	now := time.Now().UnixNano()
	return &node{kind: kind, inode: t.shared.nextInode(), times: allAt(now), changed: true}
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

// remove removes a name from memory. It can't fail, because [overlay.remove] checks the quota.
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

// isEmpty reports whether a directory has no entries.
func (t *tree) isEmpty(n *node) bool {
	empty := true
	t.list(n, 0, func(Entry) bool {
		empty = false
		return false
	})
	return empty
}

// contains reports whether a directory is inside of another one, or is that one.
func (t *tree) contains(outer, inner *node) bool {
	for depth := 1; inner != outer; depth++ {
		if inner.parent == inner {
			return false
		}
		if inner = inner.parent; depth%1024 == 0 {
			t.hooks.yield()
		}
	}
	return true
}

// place returns the volume's directory, /tmp or the root: the first one at or above a directory.
func (t *tree) place(dir *node) *node {
	for depth := 1; dir.stored == 0 && !t.isTmp(dir) && dir.parent != dir; depth++ {
		if dir = dir.parent; depth%1024 == 0 {
			t.hooks.yield()
		}
	}
	return dir
}

// isTmp reports whether a directory is /tmp, or is treated like it.
func (t *tree) isTmp(n *node) bool { return n.cache || n.parent == t.root && n.name == "tmp" }

// IsTemporary reports whether an absolute path is in /tmp.
func IsTemporary(path string) bool { return strings.HasPrefix(path, "/tmp/") }

const (
	maxName  = 255  // bytes
	maxPath  = 4096 // bytes
	maxLinks = 40   // symbolic links in one path
)

func checkName(name string) error {
	switch {
	case name == "" || name == "." || name == ".." || strings.ContainsAny(name, "/\x00"):
		return ErrInvalid
	case len(name) > maxName:
		return ErrNameTooLong
	case !utf8.ValidString(name):
		return ErrNotUTF8
	}
	return nil
}

// checkTarget checks where a symbolic link leads to.
func checkTarget(target string) error {
	switch {
	case target == "":
		return ErrNotExist
	case len(target) > maxPath:
		return ErrNameTooLong
	case strings.Contains(target, "\x00"):
		return ErrInvalid
	case !utf8.ValidString(target):
		return ErrNotUTF8
	}
	return nil
}
