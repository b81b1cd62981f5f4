package files

import "time"

// storage changes names, content and attributes, and puts each change where it belongs: into the
// volume, or into the scratch file. It reports or refuses changes that would end with the guest.
type storage struct {
	hooks   *hooks
	quota   *quota
	tree    *tree
	scratch *scratch
	index   *index

	volume         Volume // may be nil
	reportsCommits bool   // see [Disk.OwnSQLite]
	loses, refuses func(name string)
}

// lasts reports whether a directory is in the volume.
func (s *storage) lasts(dir *node) bool { return s.volume != nil && s.tree.place(dir).stored != 0 }

// together returns the end of an operation that the volume stores as a whole.
func (s *storage) together() (end func()) {
	if s.volume == nil {
		return func() {}
	}
	return s.volume.Together()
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

// store gives a file a name in the volume. A packed directory enters the volume with its first one.
func (s *storage) store(dir *node, as string, n *node) {
	s.storeDirectory(dir)
	if n.stored == 0 {
		n.stored = s.volume.Create(n.kind, n.target)
		s.quota.refund(n.cost()) // the index counts it for all guests
		s.index.add(n)
		if n.kind == Directory {
			s.tree.dirs[n.stored] = n
		}
		s.storeAttributes(n)
	}
	s.index.discard(dir.stored, as) // shipped files may have covered one
	s.index.link(dir.stored, as, n)
}

func (s *storage) storeDirectory(dir *node) {
	switch {
	case dir.lock != "":
		s.keepLock(dir)
	case dir.stored == 0:
		dir.changed = true
		dir.attach()
		s.store(dir.parent, dir.name, dir)
	}
}

// keepLock makes a lock an ordinary directory. SQLite neither renames its lock nor puts files in
// it, so the guest uses the directory for something else.
func (s *storage) keepLock(dir *node) {
	name := dir.lock
	dir.lock = ""
	s.quota.refund(entryCost)
	s.store(dir.parent, name, dir)
}

// copyIn copies a packed link, or the first bytes of a packed file, into the volume. The node then
// represents the copy, which has no name there yet.
func (s *storage) copyIn(n *node, size int64) error {
	if err := s.volume.Room(); err != nil {
		return err
	}
	if n.cost() > s.quota.left() {
		return ErrNoSpace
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
	s.index.add(n)
	s.storeAttributes(n)
	return nil
}

// read reads from a plain file, or from the copy of a database, as [File.Read] describes.
func (s *storage) read(n *node, b []byte, at int64) (int, error) {
	switch {
	case n.kind != Regular:
		return 0, ErrIsDirectory
	case at < 0:
		return 0, ErrInvalid
	case at >= n.data.size:
		return 0, nil
	}
	b = b[:min(int64(len(b)), n.data.size-at)]
	if err := s.fill(n, b, at); err != nil {
		return 0, err
	}
	n.noteHeader(b, at)
	return len(b), nil
}

func (s *storage) fill(n *node, b []byte, at int64) error {
	if n.stored == 0 {
		return s.scratch.read(&n.data, b, at)
	}
	var err error
	s.hooks.block(func() { err = s.volume.Read(n.stored, b, at) })
	return err
}

func (s *storage) write(n *node, b []byte, at int64) (int, error) {
	if n.stored == 0 {
		return s.scratch.write(&n.data, b, at)
	}
	var written int
	var err error
	if s.hooks.block(func() { written, err = s.volume.Write(n.stored, b, at) }); written > 0 {
		n.data.size = max(n.data.size, at+int64(written))
		s.storeTime(n)
		n.noteHeader(b, at)
		s.noteCommit(n)
	}
	return written, err
}

func (s *storage) resize(n *node, size int64) error {
	if n.stored == 0 {
		return s.scratch.resize(&n.data, size)
	}
	var err error
	if s.hooks.block(func() { err = s.volume.Resize(n.stored, size) }); err == nil {
		n.data.size = size
		s.storeTime(n)
		s.noteCommit(n)
	}
	return err
}

func (s *storage) setMode(n *node, mode Mode) error {
	if err := s.tree.change(n); err != nil {
		return err
	}
	if n.stored != 0 && n.mode != mode {
		s.volume.SetMode(n.stored, mode)
	}
	n.mode, n.times.changed = mode, time.Now().UnixNano()
	s.noteAttributes(n)
	return nil
}

func (s *storage) setTimes(n *node, accessed, modified int64) error {
	if err := s.tree.change(n); err != nil {
		return err
	}
	if accessed != Unchanged {
		n.times.accessed = accessed
	}
	if modified != Unchanged { // as on macOS, a copy that keeps the time of its original is as old as that
		n.times.modified, n.times.created = modified, min(n.times.created, modified)
		s.storeTime(n)
	}
	n.times.changed = time.Now().UnixNano()
	return nil
}

func (s *storage) storeAttributes(n *node) {
	if n.mode != 0 {
		s.volume.SetMode(n.stored, n.mode)
	}
	s.storeTime(n)
}

// storeTime gives the volume the time that the guest sees. By the volume's own reading of the
// clock, each file would look changed after a restart.
func (s *storage) storeTime(n *node) {
	if n.stored != 0 {
		s.volume.Touch(n.stored, n.times.modified, n.times.created)
	}
	s.noteAttributes(n)
}

func (s *storage) noteAttributes(n *node) {
	switch {
	case n.kind == Directory && n.stored != 0:
		s.index.noteAttributes(n)
	case n.lock != "" && n.links > 0: // programs renew such a lock by its time
		s.index.noteLock(n)
	}
}

// remove removes a name from the tree and the volume. It is the last step of [overlay.remove].
func (s *storage) remove(dir *node, as string, n *node) {
	if n.stored != 0 || n.lock != "" {
		s.index.unlink(dir.stored, as)
		s.noteCommit(n)
	}
	s.tree.remove(dir, as, n)
	if n.lock == "" { // each query would change the volume
		dir.touch()
		s.storeTime(dir)
	}
	s.release(n)
}

// dropContent empties a file with one name, and takes it out of the volume. The tree keeps it.
func (s *storage) dropContent(dir *node, name string, n *node) error {
	if n.stored != 0 {
		if err := s.quota.charge(entryCost); err != nil {
			return err
		}
		s.index.unlink(dir.stored, name)
		s.index.release(n)
		s.tree.shared.mirrorToOthers(s.tree) // they must not see what becomes of the node
	}
	s.scratch.truncate(&n.data, 0)
	n.stored = 0
	return nil
}

// release frees what a node takes if it has no name and is not open.
func (s *storage) release(n *node) {
	if n.links > 0 || n.open > 0 {
		return
	}
	s.scratch.truncate(&n.data, 0)
	if n.stored != 0 {
		s.index.release(n)
		delete(s.tree.dirs, n.stored)
	}
	switch {
	case len(n.packed) == 0 && n.kind == Link && n.stored == 0:
		s.quota.refund(n.cost())
	case len(n.packed) > 0 && n.changed:
		s.quota.refund(entryCost)
	}
}

// noteCommit is called after a change of a stored file, or of its name. Any such change of a
// database or a journal may be the last one of a commit.
func (s *storage) noteCommit(n *node) {
	if n.ofSQLite && s.reportsCommits {
		s.volume.Committed()
	}
}

// mayLose returns an error if the guest must not change a file in a directory that doesn't last.
func (s *storage) mayLose(dir *node, name string) error {
	if s.refuses == nil || s.tree.isTmp(s.tree.place(dir)) {
		return nil
	}
	s.refuses(name)
	return ErrReadOnly
}

// noteLoss reports the first file outside of /tmp whose change ends with the guest.
func (s *storage) noteLoss(dir *node, name string) {
	if s.loses != nil && !s.tree.isTmp(s.tree.place(dir)) {
		s.loses(name)
		s.loses = nil
	}
}
