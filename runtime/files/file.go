package files

import (
	"errors"
	"strings"
	"time"
)

// File is an open file or directory. Paths in its methods are relative to it and can't leave it,
// not even through symbolic links.
type File struct {
	fs   *FS
	node *node

	changed bool // its content, apart from the entries of a log
	logged  int  // bytes of those entries
	journal bool // see ownsqlite.go
}

// mostLogged is how many bytes a guest may append before it closes a file that counts as a log.
const mostLogged = 16 << 10

func (f *FS) hold(n *node) *File {
	f.open++
	n.open++
	n.attach()
	return &File{fs: f, node: n}
}

// Close closes the file. It must be called once.
func (h *File) Close() {
	h.fs.open--
	h.node.open--
	if h.node.stored != 0 {
		h.fs.disk.Volume.Closed(h.node.stored, h.changed)
	}
	h.fs.release(h.node)
	h.node.detach()
	h.fs.closed(h.node)
}

// Abandon is like Close for a guest that has ended, whose hooks must not run.
func (h *File) Abandon() {
	defer h.fs.waiting()()
	if h.node.data.size == 0 { // the guest may have been about to write
		h.node.overwritten = false
	}
	h.Close()
}

// Info describes the file.
func (h *File) Info() Info {
	h.follow()
	h.fs.measureUnread(h.node)
	return h.node.info()
}

func (n *node) info() Info {
	size := n.data.size
	if n.kind == Link {
		size = int64(len(n.target))
	}
	return Info{
		Kind: n.kind, Mode: n.mode, Size: size, Inode: n.inode, Links: n.links,
		Accessed: n.times.accessed, Modified: n.times.modified, Changed: n.times.changed, Created: n.times.created,
	}
}

// Read reads from a position of a regular file. It returns fewer bytes only at the end of the file.
func (h *File) Read(b []byte, at int64) (_ int, err error) {
	h.follow()
	if err := h.fs.copyDatabase(h.node); err != nil {
		return 0, err
	}
	switch c := &h.node.data; {
	case h.node.kind != Regular:
		return 0, ErrIsDirectory
	case at < 0:
		return 0, ErrInvalid
	case at >= c.size:
		return 0, nil
	default:
		b = b[:min(int64(len(b)), c.size-at)]
		if h.node.stored == 0 {
			err = h.fs.read(c, b, at)
		} else {
			err = h.readStored(b, at)
		}
		if err != nil {
			return 0, err
		}
		return len(b), nil
	}
}

// Write writes to a position of a regular file. If it returns an error, it may have written a part.
func (h *File) Write(b []byte, at int64) (int, error) {
	switch {
	case h.node.kind != Regular:
		return 0, ErrIsDirectory
	case at < 0:
		return 0, ErrInvalid
	case at > MaxLimit-int64(len(b)):
		return 0, ErrTooLarge
	case len(b) == 0:
		return 0, nil
	}
	if err := h.change(MaxLimit); err != nil {
		return 0, err
	}
	if h.node.stored != 0 {
		return h.writeStored(b, at)
	}
	return h.fs.write(&h.node.data, b, at)
}

// Append is like Write, for a file that was opened for appending. at is the end of the file. A few
// bytes after earlier content count as the entry of a log, for which readers don't wait.
func (h *File) Append(b []byte, at int64) (int, error) {
	changed := h.changed
	n, err := h.Write(b, at)
	h.logged += n
	if at > 0 && h.logged <= mostLogged {
		h.changed = changed
	}
	if n > 0 && h.node.stored != 0 {
		h.fs.disk.Volume.Appended()
	}
	return n, err
}

// SetSize changes the size of a regular file. New bytes are zeros.
func (h *File) SetSize(size int64) error {
	switch {
	case h.node.kind != Regular:
		return ErrIsDirectory
	case size < 0:
		return ErrInvalid
	case size > MaxLimit:
		return ErrTooLarge
	}
	if h.follow(); h.node.database != nil && size == 0 {
		if err := h.fs.truncateDatabase(h.node.database.file); err != nil {
			return err
		}
	}
	if err := h.change(size); err != nil {
		return err
	}
	if h.node.stored != 0 {
		return h.resizeStored(size)
	}
	return h.fs.resize(h.node, size)
}

// change prepares a change of a regular file's content, which keeps at most its first bytes.
func (h *File) change(keeps int64) error {
	h.follow()
	f, n := h.fs, h.node
	if err := f.mayChange(n.parent, n); err != nil {
		return err
	}
	if f.isShipped(n) {
		if err := f.copyUpFile(n, min(keeps, n.data.size)); err != nil {
			return err
		}
	}
	if !n.changed && n.links > 0 {
		f.noteLoss(n.parent, n.name)
	}
	if err := f.change(n); err != nil {
		return err
	}
	n.touch()
	h.changed = true
	return nil
}

// SetTimes changes the times of last access and modification, in nanoseconds since 1970. It ignores
// times that are [Unchanged].
func (h *File) SetTimes(accessed, modified int64) error {
	return h.fs.setTimes(h.node, accessed, modified)
}

func (f *FS) setTimes(n *node, accessed, modified int64) error {
	if err := f.change(n); err != nil {
		return err
	}
	if accessed != Unchanged {
		n.times.accessed = accessed
	}
	if modified != Unchanged { // as on macOS, a copy that keeps the time of its original is as old as that
		n.times.modified, n.times.created = modified, min(n.times.created, modified)
		f.storeTime(n)
	}
	n.times.changed = time.Now().UnixNano()
	return nil
}

// List calls emit for the entries of a directory until it returns false. It starts at the beginning
// if from is 0, or after an earlier entry if from is its Next. It doesn't list "." and "..".
func (h *File) List(from uint64, emit func(Entry) bool) error {
	if h.node.kind != Directory {
		return ErrNotDirectory
	}
	h.fs.list(h.node, from, emit)
	return nil
}

// Parent returns the inode of the directory that contains this directory.
func (h *File) Parent() uint64 { return h.node.parent.inode }

// Open opens a file.
func (h *File) Open(path string, how How) (*File, error) {
	f := h.fs
	if f.open >= maxOpen {
		return nil, ErrTooManyOpen
	}
	slash, follow := isDirectoryPath(path), how.Follow
	if how.Create {
		follow = follow && !how.Exclusive && !slash
	} else {
		follow = follow || slash
	}
	at, err := f.find(h.node, path, follow)
	switch n := at.node; {
	case err != nil:
		return nil, err
	case how.Create && slash:
		return nil, ErrIsDirectory
	case n == nil && !how.Create:
		return nil, ErrNotExist
	case n == nil && how.Directory:
		return nil, ErrInvalid
	case n == nil:
		n = f.create(Regular)
		if err := f.addNew(at, n); err != nil {
			return nil, err
		}
		created := f.hold(n)
		created.changed, created.journal = true, f.isJournal(at.name)
		return created, nil
	case how.Create && how.Exclusive:
		return nil, ErrExist
	case n.kind == Link:
		return nil, ErrLoop
	case n.kind != Directory && (at.slash || how.Directory):
		return nil, ErrNotDirectory
	case n.kind == Directory && (how.Truncate || how.Create && !how.Directory):
		return nil, ErrIsDirectory
	}
	return f.holdExisting(at, how.Truncate)
}

func (f *FS) holdExisting(at location, truncate bool) (*File, error) {
	n := at.node
	if err := f.measure(n); err != nil {
		return nil, err
	}
	if n.database != nil {
		n = n.descriptor()
	}
	file := f.hold(n)
	file.journal = f.isJournal(at.name)
	if truncate && (n.data.size > 0 || n.database != nil) {
		if err := file.SetSize(0); err != nil {
			file.Close()
			return nil, err
		}
	}
	return file, nil
}

// Lookup describes the file at a path. Without follow, this may be a symbolic link.
func (h *File) Lookup(path string, follow bool) (Info, error) {
	at, err := h.fs.existing(h.node, path, follow || isDirectoryPath(path))
	if err != nil {
		return Info{}, err
	}
	if hidesLock(at) {
		return Info{}, ErrNotExist
	}
	err = h.fs.measure(at.node)
	return at.node.info(), err
}

// IsStored reports whether the file at a path is in the volume, unlike a shipped one.
func (h *File) IsStored(path string) bool {
	at, err := h.fs.existing(h.node, path, true)
	return err == nil && at.node.stored != 0
}

// SetTimesAt is like SetTimes for the file at a path.
func (h *File) SetTimesAt(path string, follow bool, accessed, modified int64) error {
	at, err := h.fs.existing(h.node, path, follow || isDirectoryPath(path))
	if err != nil {
		return err
	}
	return h.fs.setTimes(at.node, accessed, modified)
}

// Mkdir creates a directory.
func (h *File) Mkdir(path string) error {
	at, err := h.fs.find(h.node, path, false)
	if err != nil {
		return err
	}
	switch isLock, err := h.fs.isLock(at); {
	case err != nil:
		return err
	case isLock:
		return h.fs.addLock(at)
	case at.node != nil:
		return ErrExist
	}
	return h.fs.addNew(at, h.fs.create(Directory))
}

// MkdirAll creates a directory and those above it, unless they exist.
func (h *File) MkdirAll(path string) error {
	for n, c := range path + "/" {
		if c != '/' {
			continue
		}
		if err := h.Mkdir(path[:n]); err != nil && !errors.Is(err, ErrExist) {
			return err
		}
	}
	return nil
}

// Symlink creates a symbolic link to a relative path; see [FS.AllowAbsoluteLinks].
func (h *File) Symlink(target, path string) error {
	if err := checkTarget(target); err != nil {
		return err
	}
	if strings.HasPrefix(target, "/") && !h.fs.absoluteLinks {
		return ErrNotPermitted
	}
	at, err := h.fs.find(h.node, path, false)
	switch {
	case err != nil:
		return err
	case at.node != nil:
		return ErrExist
	case at.slash:
		return ErrNotExist
	}
	if err := h.fs.charge(targetCost * int64(len(target))); err != nil {
		return err
	}
	link := h.fs.create(Link)
	link.target = target
	if err := h.fs.addNew(at, link); err != nil {
		h.fs.refund(targetCost * int64(len(target)))
		return err
	}
	return nil
}

// ReadLink returns where a symbolic link leads to.
func (h *File) ReadLink(path string) (string, error) {
	at, err := h.fs.existing(h.node, path, isDirectoryPath(path))
	if err != nil {
		return "", err
	}
	if at.node.kind != Link {
		return "", ErrInvalid
	}
	return at.node.target, nil
}

// Remove removes a file or symbolic link. Its content remains until it is closed.
func (h *File) Remove(path string) error {
	at, err := h.fs.existing(h.node, path, false)
	if err != nil {
		return err
	}
	if at.node.kind == Directory {
		return ErrIsDirectory
	}
	if at.node.database != nil {
		return h.fs.removeDatabase(at)
	}
	if err := h.fs.mayChange(at.dir, at.node); err != nil {
		return err
	}
	return h.fs.remove(at.dir, at.name, at.node)
}

// RemoveDirectory removes an empty directory.
func (h *File) RemoveDirectory(path string) error {
	at, err := h.fs.existing(h.node, path, false)
	switch {
	case err != nil:
		return err
	case at.node.kind != Directory:
		return ErrNotDirectory
	case at.dir == nil:
		return ErrInvalid
	case !h.fs.isEmpty(at.node):
		return ErrNotEmpty
	case at.node.cache: // it stays, or its successor would be in the volume
		return nil
	}
	if err := h.fs.mayChange(at.dir, at.node); err != nil {
		return err
	}
	return h.fs.remove(at.dir, at.name, at.node)
}

// Link gives a file another name in the directory to.
func (h *File) Link(path string, to *File, as string) error {
	from, err := h.fs.existing(h.node, path, isDirectoryPath(path))
	if err != nil {
		return err
	}
	defer from.keep()()
	at, err := h.fs.find(to.node, as, false)
	switch {
	case err != nil:
		return err
	case at.node != nil:
		return ErrExist
	case at.slash:
		return ErrNotExist
	case from.node.kind == Directory:
		return ErrNotPermitted
	case from.node.database != nil:
		return h.fs.mayChange(from.dir, from.node)
	}
	if err := h.fs.mayMove(from, at); err != nil {
		return err
	}
	if err := h.fs.copyUp(from.node); err != nil {
		return err
	}
	if err := h.fs.change(from.node); err != nil {
		return err
	}
	return h.fs.addNew(at, from.node)
}

// Rename moves a file to the path as in the directory to. It replaces a file or an empty directory
// there.
func (h *File) Rename(path string, to *File, as string) error {
	from, err := h.fs.find(h.node, path, false)
	if err != nil {
		return err
	}
	defer from.keep()()
	at, err := h.fs.find(to.node, as, false)
	if err != nil {
		return err
	}
	if from.dir == nil || at.dir == nil {
		return ErrInvalid
	}
	if from.node == nil {
		return ErrNotExist
	}
	isDirectory := from.node.kind == Directory
	switch {
	case (from.slash || at.slash) && !isDirectory:
		return ErrNotDirectory
	case isDirectory && from.node != at.node && h.fs.contains(from.node, at.dir):
		return ErrInvalid
	case at.node != nil && at.node != from.node && h.fs.contains(at.node, from.dir):
		return ErrNotEmpty
	case at.node == from.node:
		return nil
	}
	if err := h.fs.mayMove(from, at); err != nil {
		return err
	}
	if at.node != nil {
		switch replacesDirectory := at.node.kind == Directory; {
		case replacesDirectory && !isDirectory:
			return ErrIsDirectory
		case !replacesDirectory && isDirectory:
			return ErrNotDirectory
		case replacesDirectory && !h.fs.isEmpty(at.node):
			return ErrNotEmpty
		}
	}
	if err := h.fs.copyUp(from.node); err != nil {
		return err
	}
	return h.fs.rename(from, at, func() error { return h.move(from, at) })
}

func (h *File) move(from, at location) error {
	hidesPacked := from.node.name != "" || at.node != nil && at.node.name != ""
	if (from.node.stored == 0 || at.dir.stored == 0 || hidesPacked) && h.fs.used+renameCost > h.fs.limit {
		return ErrNoSpace // it must not fail halfway
	}
	if at.node != nil {
		if err := h.fs.remove(at.dir, at.name, at.node); err != nil {
			return err
		}
	}
	if err := h.fs.change(from.node); err != nil {
		return err
	}
	if err := h.fs.add(at.dir, at.name, from.node); err != nil {
		return err
	}
	return h.fs.remove(from.dir, from.name, from.node)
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

// contains reports whether a directory is inside of another one, or is that one.
func (f *FS) contains(outer, inner *node) bool {
	for depth := 1; inner != outer; depth++ {
		if inner.parent == inner {
			return false
		}
		if inner = inner.parent; depth%1024 == 0 {
			f.yield()
		}
	}
	return true
}
