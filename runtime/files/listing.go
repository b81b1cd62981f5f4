package files

import "slices"

// Listing represents one pass over a directory, during which the guest may change it. The pass
// leaves out names that are added meanwhile, so it ends even if each step adds one.
type Listing struct {
	dir *File
	end uint64 // the last position at its start
}

// Listing starts a pass over a directory.
func (h *File) Listing() *Listing {
	end := h.node.dir.last
	for _, layer := range h.node.packed {
		end += uint64(len(layer.children))
	}
	return &Listing{h, end}
}

// List is like [File.List].
func (l *Listing) List(from uint64, emit func(Entry) bool) error {
	return l.dir.List(from, func(e Entry) bool { return e.Next <= l.end && emit(e) })
}

// List calls emit for the entries of a directory until it returns false. It starts at the beginning
// if from is 0, or after an earlier entry if from is its Next. It doesn't list "." and "..".
func (h *File) List(from uint64, emit func(Entry) bool) error {
	if h.node.kind != Directory {
		return ErrNotDirectory
	}
	h.fs.tree.list(h.node, from, emit)
	return nil
}

// Entry is a name in a directory.
type Entry struct {
	Name  string
	Kind  Kind
	Inode uint64
	Next  uint64 // the position of the next entry, for [File.List]
}

// list calls emit for the entries of a directory, from a position on, until it returns false. Files
// that are added or removed meanwhile don't change the positions of others. A name that the images
// have keeps its position there, whichever file has it.
func (t *tree) list(dir *node, from uint64, emit func(Entry) bool) {
	position := uint64(0)
	for layer, top := range dir.packed {
		if from >= position+uint64(len(top.children)) {
			position += uint64(len(top.children))
			continue
		}
		for n, e := range top.children[max(from, position)-position:] {
			if n%1024 == 1023 {
				t.hooks.yield()
			}
			listed := Entry{Name: e.name, Kind: e.kind, Inode: packedInode(dir.inode, e.name), Next: max(from, position) + uint64(n) + 1}
			if dir.dir.removed[e.name] {
				successor := dir.dir.names[e.name].node
				if successor == nil {
					continue
				}
				listed.Kind, listed.Inode = successor.kind, successor.inode
			}
			if dir.packed[:layer].child(e.name) == nil && !emit(listed) { // an upper layer may cover it
				return
			}
		}
		position += uint64(len(top.children))
	}
	after := max(from, position) - position
	at, _ := slices.BinarySearchFunc(dir.dir.added, after+1, addition.compare)
	for n, a := range dir.dir.added[at:] {
		if n%1024 == 1023 {
			t.hooks.yield()
		}
		if a.node == nil || dir.dir.removed[a.name] {
			continue
		}
		if !emit(Entry{Name: a.name, Kind: a.node.kind, Inode: a.node.inode, Next: position + a.number}) {
			return
		}
	}
}
