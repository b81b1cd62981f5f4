package files

import "context"

// Disk has the files of a process that last. The zero value has none.
type Disk struct {
	// Volume is mounted at Path. It may be nil.
	Volume Volume
	Path   string
	// Writable lets the guest change the shipped files that lie in the volume: see writable.go.
	Writable bool
	// OwnSQLite says that the guest may bring SQLite with it: see ownsqlite.go.
	OwnSQLite bool
	// Databases may be nil.
	Databases Databases
	// Explain is told why an operation has failed, if its error code doesn't say that.
	Explain func(format string, args ...any)
}

// VolumeRoot is the number of a volume's top directory.
const VolumeRoot = 1

// Volume stores a tree of files, by their numbers. The file system has the names in memory, and
// reports each change. Only Read, Write, Resize and the two syncs may wait.
type Volume interface {
	// Names returns the names that it had when it was opened, by their directory. It is called once.
	Names() map[uint64][]Stored
	// Together keeps the following changes from being stored in part, until end is called.
	Together() (end func())
	// Room returns an error unless another name fits.
	Room() error
	Create(kind Kind, target string) uint64
	Link(dir uint64, name string, file uint64)
	Unlink(dir uint64, name string)
	// Release deletes a file that has no name, and is not open.
	Release(file uint64)
	Touch(file uint64, modified, created int64)
	SetMode(file uint64, mode Mode)
	Space() Space

	// Read fills b, which doesn't reach beyond the end of the file.
	Read(file uint64, b []byte, at int64) error
	// Load reports whether a Read would wait. It then fetches the bytes in the background, and calls
	// done from another goroutine. done must not wait.
	Load(file uint64, at, size int64, done func(error)) bool
	Write(file uint64, b []byte, at int64) (int, error)
	Resize(file uint64, size int64) error
	// Closed notes that the guest has closed a file. If the guest has changed more than the end of a
	// log, the responses to readers wait for the file, too.
	Closed(file uint64, changed bool)
	// Committed notes that the last change may have ended a commit of the guest's own SQLite. All
	// responses wait for it.
	Committed()

	// Sync waits until all changes are stored, and SyncClosed until names and closed files are. Any
	// goroutine may call them.
	Sync(context.Context) error
	SyncClosed(context.Context) error
}

// Stored is a name in a volume, with its file.
type Stored struct {
	Name, Target   string
	File           uint64
	Kind           Kind
	Mode           Mode
	Size, Modified int64
	Created        int64
}

// mount adds the files of the volume. Packed directories are merged with its own. Packed files
// cover its own, as mounts do in Docker, unless they are writable.
func (o *overlay) mount(where string) {
	defer o.hooks.waiting()()
	top := o.prepareMounts(where)
	names, nodes := o.storage.volume.Names(), map[uint64]*node{VolumeRoot: top}
	o.records.byKey = map[string]record{}
	for _, s := range names[RecordsDirectory] {
		o.records.byKey[s.Name] = parseRecord(s.File, s.Target)
	}
	builds := o.buildDigests()
	for dirs := []*node{top}; len(dirs) > 0; dirs = dirs[1:] {
		dir := dirs[0]
		for _, s := range names[dir.stored] {
			n := o.mountName(dir, s, nodes[s.File], builds)
			if n == nil {
				continue
			}
			n.stored, n.times, nodes[s.File] = s.File, times{s.Modified, s.Modified, s.Modified, s.Created}, n
			if n.mode = s.Mode; n.kind == Directory {
				dirs = append(dirs, n)
			}
		}
	}
	o.dropOtherBuilds(top, builds)
	o.hideDeleted(top)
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
	top.pin(1)
	for _, dir := range caches {
		o.markCache(dir)
	}
	return top
}

// mountName returns the node for a name of the volume, or nil if the name is left out. known is
// the node of a file that has another name already. builds is from [overlay.buildDigests].
func (o *overlay) mountName(dir *node, s Stored, known *node, builds map[string]string) *node {
	enter := dir.adopt
	switch packed := dir.child(s.Name); {
	case checkName(s.Name) != nil, known != nil && known.kind == Directory: // somebody has edited the tables
		o.hooks.explain("the volume has the invalid name %q, which is left out", s.Name)
		return nil
	case packed == nil:
	case packed.ofBuild && (s.Kind != Directory || o.records.byKey[o.keyOfCache(packed)].digest != builds[o.keyOfCache(packed)]):
		enter = dir.keepHidden
	case packed.kind == Directory && s.Kind == Directory && !o.tree.isTmp(packed):
		packed.changed = true
		packed.attach()
		return packed
	case !o.isWritable(dir) || o.tree.isTmp(packed):
		o.hooks.explain("%q of the volume is hidden, because --files, the project or /tmp has the same path", s.Name)
		return nil
	case o.givesWay(packed):
		dir.hide(s.Name)
	default:
		o.hooks.explain("%q of the volume is hidden, because a build has other content at the same path", s.Name)
		enter = dir.keepHidden
	}
	n := known
	if n == nil {
		n = o.tree.create(s.Kind)
		n.found = true
		n.data.size, n.target, o.quota.used = s.Size, s.Target, o.quota.used+targetCost*int64(len(s.Target))
	}
	enter(s.Name, n)
	return n
}

// pin keeps a directory and those above it from being renamed or removed, or ends that.
func (n *node) pin(change int32) {
	for ; n.parent != n; n = n.parent {
		n.pins += change
	}
}

// isTmp reports whether a directory is /tmp, or is treated like it.
func (t *tree) isTmp(n *node) bool { return n.cache || n.parent == t.root && n.name == "tmp" }

// place returns the volume's directory, /tmp or the root: the first one at or above a directory.
func (t *tree) place(dir *node) *node {
	for depth := 1; dir.stored == 0 && !t.isTmp(dir) && dir.parent != dir; depth++ {
		if dir = dir.parent; depth%1024 == 0 {
			t.hooks.yield()
		}
	}
	return dir
}

// storage changes names, content and attributes, and puts each change where it belongs: into the
// volume, or into the scratch file. It reports or refuses changes that would end with the guest.
type storage struct {
	hooks   *hooks
	quota   *quota
	tree    *tree
	scratch *scratch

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

// store gives a file a name in the volume. A packed directory enters the volume with its first one.
func (s *storage) store(dir *node, as string, n *node) {
	s.storeDirectory(dir)
	if n.stored == 0 {
		n.stored = s.volume.Create(n.kind, n.target)
		s.storeAttributes(n)
	}
	s.discardHidden(dir, as)
	s.volume.Link(dir.stored, as, n.stored)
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
}

// mayChange returns an error if a file in a directory must stay as it is. Its change would be lost.
func (f *FS) mayChange(dir, n *node) error {
	switch {
	case n.database != nil:
		return f.hooks.refuse(ErrBusy, "the file of a database can't be changed in place or get a hard link; "+
			"use SQL, or replace the whole file")
	case n.pins > 0:
		return f.hooks.refuse(ErrBusy, "a directory that contains the volume can't be renamed or removed")
	case len(n.packed) > 0 && f.storage.lasts(dir):
		return f.overlay.mayChangeShipped(n)
	case len(n.packed) > 0:
		return f.storage.mayLose(dir, n.name)
	}
	return nil
}

// mayLose returns an error if the guest must not change a file in a directory that doesn't last.
func (s *storage) mayLose(dir *node, name string) error {
	if s.refuses == nil || s.tree.isTmp(s.tree.place(dir)) {
		return nil
	}
	s.refuses(name)
	return ErrReadOnly
}

// mayMove returns an error unless a file may get a name in another directory.
func (f *FS) mayMove(from, to location) error {
	if err := f.storage.mayLose(to.dir, to.name); err != nil {
		return err
	}
	switch {
	case f.storage.lasts(from.dir) != f.storage.lasts(to.dir):
		return f.hooks.refuse(ErrOtherDevice,
			"a file can't be renamed into the volume or out of it; set TMPDIR to a directory in the volume")
	case to.node != nil && to.node.database == nil:
		if err := f.mayChange(to.dir, to.node); err != nil {
			return err
		}
	}
	if from.node.database != nil {
		return nil
	}
	return f.mayChange(from.dir, from.node)
}

func (h *hooks) refuse(err Error, format string, args ...any) error {
	h.explain(format, args...)
	return err
}

// noteLoss reports the first file outside of /tmp whose change ends with the guest.
func (s *storage) noteLoss(dir *node, name string) {
	if s.loses != nil && !s.tree.isTmp(s.tree.place(dir)) {
		s.loses(name)
		s.loses = nil
	}
}

// hasFile reports whether a directory has a plain file of that name.
func (n *node) hasFile(name string) bool {
	file := n.child(name)
	return file != nil && file.kind == Regular && file.database == nil
}

// Sync waits until the volume has stored all changes, if the file is in it.
func (h *File) Sync(ctx context.Context) (err error) {
	if h.node.stored != 0 {
		h.fs.hooks.block(func() { err = h.fs.storage.volume.Sync(ctx) })
	}
	return err
}

// Load is [Volume.Load] for any file.
func (h *File) Load(at, size int64, done func(error)) bool {
	n := h.node
	return n.stored != 0 && n.kind == Regular && size > 0 && at >= 0 && at < n.data.size &&
		h.fs.storage.volume.Load(n.stored, at, size, done)
}

// read is [File.Read] for a node that has its content.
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

// plainFile represents the content of a node, whether the volume, the scratch file or an image has
// it. Unlike a [File], it needs no descriptor, and never copies a database.
type plainFile struct {
	storage *storage
	node    *node
}

func (s *storage) plain(n *node) plainFile { return plainFile{s, n} }

func (p plainFile) ReadAt(b []byte, at int64) (int, error) { return p.storage.read(p.node, b, at) }

// Write appends to the file.
func (p plainFile) Write(b []byte) (int, error) { return p.storage.write(p.node, b, p.node.data.size) }
