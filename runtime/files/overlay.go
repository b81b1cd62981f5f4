package files

import (
	"maps"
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
	// See caches.go.
	caches  []*node
	digests map[*node]string // of the builds, by those of their caches that lie in the volume
}

// prepare does the part of mounting that needs no volume.
func (o *overlay) prepare(where string) {
	defer o.hooks.waiting()()
	o.tree.dirs = map[uint64]*node{VolumeRoot: o.prepareMounts(where)}
	o.digests = o.buildDigests()
}

// mount adds the files of the volume. Packed directories are merged with its own. Packed files
// cover its own, as mounts do in Docker, unless they are writable.
func (o *overlay) mount(claimsCaches bool) {
	defer o.hooks.waiting()()
	if claimsCaches {
		o.claimCaches()
	}
	for dir := range o.digests {
		dir.cache = !o.ownsCache(dir)
	}
	top := o.tree.dirs[VolumeRoot]
	o.mountDirectories(top)
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(o.records.byKey))) { // files before their directory
		if n := top.below(key); n != nil {
			o.hideIfDeleted(n)
		}
	}
}

// prepareMounts adds the directories of the caches and of the volume, and returns the latter.
func (o *overlay) prepareMounts(where string) *node {
	caches := o.addCaches()
	if where != "/" {
		empty := Image{root: &entry{kind: Directory}}
		o.tree.root.packed = append([]*entry{empty.at(where)}, o.tree.root.packed...)
	}
	top := o.tree.root.below(where)
	top.stored, top.changed = VolumeRoot, true
	top.attach()
	for dir := top; dir.parent != dir; dir = dir.parent {
		dir.pinned = true
	}
	for _, dir := range caches {
		o.markCache(dir)
	}
	return top
}

// mountDirectories adds the names at and below a directory of the volume, which may be nil.
func (o *overlay) mountDirectories(first *node) {
	index := o.storage.index
	for dirs := []*node{first}; first != nil && len(dirs) > 0; dirs = dirs[1:] {
		dir := dirs[0]
		for _, name := range index.names(dir.stored) {
			if below := o.mountName(dir, name, index.find(dir.stored, name)); below != nil {
				dirs = append(dirs, below)
			}
		}
	}
}

// mountName shows a node of the index in a directory, unless a shipped file covers it. It returns a
// directory whose names are still missing, or nil.
func (o *overlay) mountName(dir *node, name string, stored *node) *node {
	switch packed := dir.child(name); {
	case packed == nil:
	case packed.ofBuild && (stored.kind != Directory || packed.cache), packed.database != nil, stored.lock != "":
		return nil
	case packed.kind == Directory && stored.kind == Directory && !o.tree.isTmp(packed):
		packed.changed = true
		packed.attach()
		return o.pair(packed, stored)
	case !o.isWritable(dir) || o.tree.isTmp(packed):
		o.hooks.explain("%q of the volume is hidden, because --files, the project or /tmp has the same path", name)
		return nil
	case o.givesWay(packed):
		packed.disown()
		dir.hide(name)
	default:
		o.hooks.explain("%q of the volume is hidden, because a build has other content at the same path", name)
		return nil
	}
	switch moved := o.tree.dirs[stored.stored]; {
	case stored.kind != Directory:
		dir.adopt(name, stored)
		stored.links-- // it counts the names in the index
	case stored.lock != "":
		o.quota.used += entryCost
		lock := o.tree.addLock(dir, name)
		lock.times, lock.mode = stored.times, stored.mode
	case moved != nil && len(moved.packed) == 0:
		dir.adopt(name, moved)
	default:
		n := &node{kind: Directory, inode: stored.inode, changed: true, found: stored.found}
		dir.adopt(name, n)
		return o.pair(n, stored)
	}
	return nil
}

// pair makes a directory of the tree represent one of the index, and returns it.
func (o *overlay) pair(dir, stored *node) *node {
	dir.stored, dir.times, dir.mode = stored.stored, stored.times, stored.mode
	o.tree.dirs[dir.stored] = dir
	return dir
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

// hideIfDeleted hides a node with a record if it is a shipped file, and the volume has none.
func (o *overlay) hideIfDeleted(n *node) {
	if o.isShipped(n) && n.stored == 0 && !o.tree.isTmp(n) && !n.ofBuild && o.tree.isEmpty(n) && o.givesWay(n) {
		dir, name := n.parent, n.name
		n.disown()
		dir.hide(name)
	}
}

// isShipped reports whether a node is a shipped file that must enter the volume before it changes.
func (o *overlay) isShipped(n *node) bool {
	return len(n.packed) > 0 && n.name != "" && o.isWritable(n.parent) && o.storage.lasts(n.parent)
}

// isWritable reports whether the guest may change the shipped files of a directory in the volume.
func (o *overlay) isWritable(dir *node) bool { return o.writable || o.inCacheOfBuild(dir) }

// inBuild reports whether the packed node at an absolute path belongs to a build. Only the names of
// directories inside of the volume count, because a volume at /build/data is meant for data.
func (o *overlay) inBuild(n *node, path string) bool {
	for _, layer := range o.builds {
		if own := (&node{packed: []*entry{layer}}).below(path); own != nil && own.packed[0] == n.packed[0] {
			return true
		}
	}
	for ; n.stored != VolumeRoot && n.parent != n; n = n.parent {
		if n.kind == Directory && (IsBuildName(n.name) || slices.ContainsFunc(n.packed, (*entry).isBuild)) {
			return true
		}
	}
	return false
}

// mayChange returns an error if a file in a directory must stay as it is. Its change would be lost.
func (o *overlay) mayChange(dir, n *node) error {
	switch {
	case n.database != nil:
		return o.hooks.refuse(ErrBusy, "the file of a database can't be changed in place or get a hard link; "+
			"use SQL, or replace the whole file")
	case n.pinned:
		return o.hooks.refuse(ErrBusy, "a directory that contains the volume can't be renamed or removed")
	case len(n.packed) == 0:
		return nil
	case !o.storage.lasts(dir):
		return o.storage.mayLose(dir, n.name)
	case o.tree.isTmp(n) || slices.ContainsFunc(o.caches, func(cache *node) bool { return o.tree.contains(n, cache) }):
		return o.hooks.refuse(ErrReadOnly,
			"%q can't be renamed or removed, because it is or contains /tmp or the cache of a build", n.name)
	case !o.isWritable(n.parent):
		return o.hooks.refuse(ErrReadOnly, "%q comes from --files or the project, so it is read-only in the volume; "+
			"set `writable-files: true` to let the process change it", n.name)
	}
	return o.storage.volume.Room()
}

// mayMove returns an error unless a file may get a name in another directory.
func (o *overlay) mayMove(from, to location) error {
	if err := o.storage.mayLose(to.dir, to.name); err != nil {
		return err
	}
	switch {
	case o.storage.lasts(from.dir) != o.storage.lasts(to.dir):
		return o.hooks.refuse(ErrOtherDevice,
			"a file can't be renamed into the volume or out of it; set TMPDIR to a directory in the volume")
	case to.node != nil && to.node.database == nil:
		if err := o.mayChange(to.dir, to.node); err != nil {
			return err
		}
	}
	if from.node.database != nil {
		return nil
	}
	return o.mayChange(from.dir, from.node)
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
	n.unpack()
	if s := o.tree.shared; s.isShared() {
		s.changes.copied = n
		s.mirrorToOthers(o.tree) // the operation may go on to rename it
	}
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
	dir.unpack()
	dir.dir = directory{added: added}
	for _, a := range added {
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

// relink gives a file its new name, and removes the old one.
func (o *overlay) relink(from, at location) error {
	if from.node.lock != "" {
		o.storage.keepLock(from.node)
	}
	hidesPacked := from.node.name != "" || at.node != nil && at.node.name != ""
	if (from.node.stored == 0 || at.dir.stored == 0 || hidesPacked) && renameCost > o.quota.left() {
		return ErrNoSpace // it must not fail halfway
	}
	replaced := at.dir.dir.names[at.name].addition
	if at.node != nil {
		if err := o.remove(at.dir, at.name, at.node); err != nil {
			return err
		}
	}
	if err := o.tree.change(from.node); err != nil {
		return err
	}
	if err := o.storage.add(at.dir, at.name, from.node); err != nil {
		return err
	}
	if replaced != 0 { // a listing in progress must meet the name once
		at.dir.dir.renumberLast(replaced)
	}
	return o.remove(from.dir, from.name, from.node)
}

// remove removes a name from a directory.
func (o *overlay) remove(dir *node, as string, n *node) error {
	if err := o.tree.change(dir); err != nil {
		return err
	}
	if dir.dir.names[as].addition == 0 && entryCost > o.quota.left() { // hiding a packed file takes memory
		return ErrNoSpace
	}
	if err := o.retire(dir, as, n); err != nil {
		return err
	}
	o.storage.remove(dir, as, n)
	return nil
}

// retire keeps a shipped file from returning at a name that the node n is about to leave.
func (o *overlay) retire(dir *node, name string, n *node) error {
	if dir.packed.child(name) == nil || !o.isWritable(dir) || !o.storage.lasts(dir) {
		return nil
	}
	key, r, err := o.recordFor(dir, name, n)
	if err != nil {
		return err
	}
	o.storage.storeDirectory(dir) // so that a sync of the directory waits for the record
	if hidden := o.storage.index.find(dir.stored, name); hidden != nil && hidden.stored != n.stored {
		o.storage.index.discard(dir.stored, name)
	}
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

// pagesOf returns [record.pages] for a shipped file at an absolute path.
func (o *overlay) pagesOf(n *node, name string) (string, error) {
	if !o.storage.plain(n).isSQLite() || o.inBuild(n, name) {
		return "", nil
	}
	sums, err := o.storage.plain(n).sumPages(n.parent.shippedChild(n.name + walEnding))
	return textOf(sums.pages), err
}
