package files

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// overlay merges the shipped files with those of the volume. With [Disk.Writable], a guest can
// change the shipped files that lie in its volume.
//
// The first change copies a shipped file into the volume, whose files then cover shipped ones. The
// volume also gets a record of the path, with the digest of the shipped content. A record without
// a file means that the guest has deleted the shipped one. Directories are merged, and a deleted
// one returns if a later release puts a new file into it. A copy that still has the shipped content
// gives way to a later release: see unchanged.go.
//
// In a build, a record applies only while its digest matches. After that, the shipped file shows,
// and the volume's copy stays hidden until the guest changes that path again.
type overlay struct {
	hooks   *hooks
	quota   *quota
	tree    *tree
	storage *storage
	records *records

	writable bool
	builds   []*entry // the roots of the mounts that are builds
	caches   []*node  // see caches.go
}

// RecordsDirectory is the number of a directory of a volume to which no path leads. Each record is
// a symbolic link there: its name is the path in the volume, and its target is [record.String].
const RecordsDirectory = 1 << 62

// noDigest is in the record of a shipped file that the guest has never seen, because the volume
// had that path first.
const noDigest = "-"

type record struct {
	file   uint64
	digest string
	// pages is the digest of a shipped SQLite file's data, with the commits in its shipped log.
	// It is empty for other files, in builds, and in the records of version 0.7 and of commands.
	pages string
	// kept says that the guest has run with its own file while the release had other content. If the
	// guest then writes the content that the digest names, that is a change, too.
	kept bool
}

const keptEnding = " kept"

func parseRecord(file uint64, text string) record {
	r := record{file: file}
	text, r.kept = strings.CutSuffix(text, keptEnding)
	r.digest, r.pages, _ = strings.Cut(text, " ")
	return r
}

// String returns the stored form. Version 0.7 takes all of it for the digest. Outside of builds,
// that only makes its deploys print a note.
func (r record) String() string {
	text := strings.TrimSpace(r.digest + " " + r.pages)
	if r.kept {
		text += keptEnding
	}
	return text
}

// Replaced returns the digests of the shipped files that were changed or deleted, by their
// absolute paths.
func (f *FS) Replaced() map[string]string {
	all := map[string]string{}
	for key, r := range f.records.byKey {
		if !strings.HasPrefix(r.digest, buildPrefix) {
			all[f.records.pathOf(key)] = r.digest
		}
	}
	return all
}

// SetReplaced records which shipped content the volume's file at an absolute path replaces.
func (f *FS) SetReplaced(name, digest string) error {
	if err := f.storage.volume.Room(); err != nil {
		return err
	}
	defer f.storage.together()()
	f.records.set(f.records.keyOf(name), record{digest: digest})
	return nil
}

// ForgetReplaced deletes the record of an absolute path, if there is one.
func (f *FS) ForgetReplaced(name string) { f.records.drop(f.records.keyOf(name)) }

// records holds the records of a volume, and stores each change of them.
type records struct {
	volume Volume
	top    string // the volume's path
	byKey  map[string]record
}

// keyOf returns the name of the record for an absolute path in the volume.
func (rs *records) keyOf(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, rs.top), "/")
}

func (rs *records) pathOf(key string) string { return path.Join(rs.top, key) }

func (rs *records) set(key string, r record) {
	if rs.byKey[key].String() == r.String() {
		return
	}
	rs.drop(key)
	r.file = rs.volume.Create(Link, r.String())
	rs.volume.Link(RecordsDirectory, key, r.file)
	rs.byKey[key] = r
}

func (rs *records) drop(key string) {
	if r, ok := rs.byKey[key]; ok {
		rs.volume.Unlink(RecordsDirectory, key)
		rs.volume.Release(r.file)
		delete(rs.byKey, key)
	}
}

// givesWay reports whether the volume's file or record at the path of a shipped node applies.
func (o *overlay) givesWay(n *node) bool {
	name, err := o.tree.pathOf(n.parent, n.name)
	if err != nil || !o.inBuild(n, name) {
		return err == nil
	}
	r, ok := o.records.byKey[o.records.keyOf(name)]
	if !ok {
		return false
	}
	digest, err := o.tree.digest(n)
	return err == nil && digest == r.digest
}

// hideDeleted hides the shipped files that have a record, but no file in the volume.
func (o *overlay) hideDeleted(top *node) {
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(o.records.byKey))) { // files before their directory
		n := top.below(key)
		if n != nil && o.isShipped(n) && n.stored == 0 && !o.tree.isTmp(n) && !n.ofBuild && o.tree.isEmpty(n) && o.givesWay(n) {
			n.parent.hide(n.name)
		}
	}
}

// hide removes a packed name from a directory, for this run only.
func (n *node) hide(name string) {
	if n.dir.removed == nil {
		n.dir.removed = map[string]struct{}{}
	}
	n.dir.removed[name], n.changed = struct{}{}, true
	delete(n.dir.names, name)
	n.attach()
}

// isShipped reports whether a node is a shipped file that must enter the volume before it changes.
func (o *overlay) isShipped(n *node) bool {
	return len(n.packed) > 0 && n.name != "" && o.isWritable(n.parent) && o.storage.lasts(n.parent)
}

// mayChangeShipped is the part of mayChange for a packed file in the volume.
func (o *overlay) mayChangeShipped(n *node) error {
	switch {
	case o.tree.isTmp(n) || slices.ContainsFunc(o.caches, func(cache *node) bool { return o.tree.contains(n, cache) }):
		return o.hooks.refuse(ErrReadOnly, "%q can't be renamed or removed, because it is or contains /tmp or the cache of a build", n.name)
	case !o.isWritable(n.parent):
		return o.hooks.refuse(ErrReadOnly, "%q comes from --files or the project, so it is read-only in the volume; "+
			"set `writable-files: true` to let the process change it", n.name)
	}
	return o.storage.volume.Room()
}

// copyUp puts a shipped file or directory into the volume, at the same path. Other nodes stay as
// they are. The guest sees no difference, so a crash or a failure may end it after any file.
func (o *overlay) copyUp(n *node) error {
	switch {
	case !o.isShipped(n):
		return nil
	case n.kind == Directory:
		return o.copyUpDirectory(n)
	}
	return o.copyUpFile(n, n.data.size)
}

// copyUpFile copies a link, or the first bytes of a file. The copy gets its name and its record at
// once, when it is complete. The next writer deletes a copy that has no name.
func (o *overlay) copyUpFile(n *node, size int64) error {
	key, r, err := o.recordFor(n.parent, n.name, n)
	if err != nil {
		return err
	}
	if err := o.storage.copyIn(n, size); err != nil {
		return err
	}
	defer o.storage.together()()
	o.storage.store(n.parent, n.name, n)
	o.records.set(key, r)
	return nil
}

// copyIn copies a packed link, or the first bytes of a packed file, into the volume. The node then
// represents the copy, which has no name there yet.
func (s *storage) copyIn(n *node, size int64) error {
	if err := s.volume.Room(); err != nil {
		return err
	}
	if err := s.quota.charge(targetCost * int64(len(n.target))); err != nil {
		return err
	}
	copied := &node{stored: s.volume.Create(n.kind, n.target)}
	if err := s.tree.copyPacked(s.plain(copied), n.packed[0], size); err != nil {
		s.volume.Release(copied.stored)
		return err
	}
	if n.changed {
		s.quota.refund(entryCost)
	}
	n.stored, n.data, n.packed, n.changed = copied.stored, copied.data, nil, true
	n.attach()
	s.storeAttributes(n)
	return nil
}

// copyUpDirectory copies all that a directory contains, and separates it from the images.
func (o *overlay) copyUpDirectory(dir *node) error {
	if err := o.storage.volume.Room(); err != nil {
		return err
	}
	o.storage.storeDirectory(dir)
	var added []addition
	o.tree.list(dir, 0, func(e Entry) bool {
		added = append(added, addition{number: e.Next, name: e.Name}) // a listing in progress keeps its position
		return true
	})
	for i, a := range added {
		o.hooks.yield()
		n := dir.child(a.name)
		if err := o.copyUp(n); err != nil {
			return err
		}
		if err := o.retire(dir, a.name, n); err != nil {
			return err
		}
		added[i].node = n
	}
	if err := o.retire(dir.parent, dir.name, dir); err != nil {
		return err
	}
	was := dir.dir.names
	dir.packed, dir.dir = nil, directory{added: added}
	for _, a := range added {
		if was[a.name].addition == 0 {
			a.node.name = ""
		}
		dir.dir.set(a.name, name{node: a.node, addition: a.number})
		dir.dir.last = a.number
	}
	return nil
}

// copyUpDatabase copies a shipped SQLite file and its log, so that it can become a database.
func (o *overlay) copyUpDatabase(at location) error {
	if n := at.node; n == nil || !o.isShipped(n) || n.data.size > 0 && !o.storage.plain(n).isSQLite() {
		return nil
	}
	if o.inCacheOfBuild(at.dir) { // the database would outlast the build, and hide the next one's file
		return o.hooks.refuse(ErrReadOnly, "%q is among the pages of a build, so it can't be a database; ship it elsewhere", at.name)
	}
	for _, ending := range []string{walEnding, shmEnding} {
		if side := at.dir.child(at.name + ending); side != nil && side.kind == Regular {
			if err := o.copyUp(side); err != nil {
				return err
			}
		}
	}
	return o.copyUp(at.node)
}

// copyUpBeforeLog copies a shipped SQLite file for which the guest creates a log. The log would
// damage the file of another release.
func (o *overlay) copyUpBeforeLog(log location) error {
	name, isLog := strings.CutSuffix(log.name, walEnding)
	if !isLog {
		return nil
	}
	return o.copyUpDatabase(location{dir: log.dir, name: name, node: log.dir.child(name)})
}

// retire keeps a shipped file from returning at a name that the node n is about to leave.
func (o *overlay) retire(dir *node, name string, n *node) error {
	if dir.packedEntry(name) == nil || !o.isWritable(dir) || !o.storage.lasts(dir) {
		return nil
	}
	key, r, err := o.recordFor(dir, name, n)
	if err != nil {
		return err
	}
	o.storage.storeDirectory(dir) // so that a sync of the directory waits for the record
	o.storage.discardHidden(dir, name)
	o.records.set(key, r)
	return nil
}

// recordFor returns the record for a name that has the node n. A file that covers a shipped one
// keeps the digest of its first change, because the guest has seen no later content.
func (o *overlay) recordFor(dir *node, name string, n *node) (key string, r record, err error) {
	name, err = o.tree.pathOf(dir, name)
	if err != nil {
		return "", r, err
	}
	key = o.records.keyOf(name)
	if len(n.packed) > 0 {
		if r.digest, err = o.tree.digest(n); err == nil {
			r.pages, err = o.pagesOf(n, name)
		}
		return key, r, err
	}
	if earlier, ok := o.records.byKey[key]; ok {
		return key, earlier, nil
	}
	return key, record{digest: noDigest}, nil
}

// keepHidden holds a file of the volume that a newer build covers.
func (n *node) keepHidden(name string, file *node) {
	if n.dir.hidden == nil {
		n.dir.hidden = map[string]*node{}
	}
	n.dir.hidden[name] = file
	file.links++
	if file.kind == Directory {
		file.parent = n
	}
}

// discardHidden deletes the file that keepHidden holds for a name, if there is one.
func (s *storage) discardHidden(dir *node, name string) {
	if n := dir.dir.hidden[name]; n != nil {
		delete(dir.dir.hidden, name)
		s.discard(dir, name, n)
	}
}

func (s *storage) discard(dir *node, name string, n *node) {
	for _, a := range n.dir.added {
		s.discard(n, a.name, a.node)
	}
	s.volume.Unlink(dir.stored, name)
	n.links--
	s.release(n)
}
