package files

import (
	"errors"
	"strings"
)

// These methods of a directory open, create, rename and remove the files at paths below it.

// Open opens a file.
func (h *File) Open(path string, how How) (*File, error) {
	f := h.fs
	if len(f.open) >= maxOpen {
		return nil, ErrTooManyOpen
	}
	slash, follow := isDirectoryPath(path), how.Follow
	if how.Create {
		follow = follow && !how.Exclusive && !slash
	} else {
		follow = follow || slash
	}
	at, err := f.updater.findUpdated(func() (location, error) { return f.tree.find(h.node, path, follow) })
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
		if err := f.overlay.copyUpBeforeLog(at); err != nil {
			return nil, err
		}
		n = f.tree.create(Regular)
		if err := f.storage.addNew(at, n); err != nil {
			return nil, err
		}
		created := f.hold(n)
		created.changed, n.ofSQLite = true, isJournal(at.name)
		created.opened, created.temporary = at, isTemporaryOfSQLite(at.name, how)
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

// How describes how to open a file.
type How struct {
	Follow    bool // the symbolic link at the end of the path; others are always followed
	Create    bool // a regular file if there is none
	Exclusive bool // fail if the file exists, with Create
	Directory bool // fail if it isn't a directory
	Truncate  bool // to size 0
}

func (f *FS) holdExisting(at location, truncate bool) (*File, error) {
	n := at.node
	if err := f.sqlite.measure(n); err != nil {
		return nil, err
	}
	if n.database != nil {
		n = n.descriptor()
	}
	file := f.hold(n)
	file.opened = at
	n.ofSQLite = n.ofSQLite || isJournal(at.name)
	if truncate {
		if err := file.SetSize(0); err != nil {
			file.Close()
			return nil, err
		}
	}
	return file, nil
}

// Lookup describes the file at a path. Without follow, this may be a symbolic link.
func (h *File) Lookup(path string, follow bool) (Info, error) {
	at, err := h.fs.tree.existing(h.node, path, follow || isDirectoryPath(path))
	if err != nil {
		return Info{}, err
	}
	if hidesLock(at) {
		return Info{}, ErrNotExist
	}
	err = h.fs.sqlite.measure(at.node)
	return at.node.info(), err
}

// Has reports whether a path leads to a file or a directory. A database without content doesn't
// count, because a deleted one keeps its path.
func (h *File) Has(path string) (bool, error) {
	at, err := h.fs.tree.existing(h.node, path, true)
	if errors.Is(err, ErrNotExist) || errors.Is(err, ErrNotDirectory) {
		return false, nil
	}
	if err == nil {
		err = h.fs.sqlite.measure(at.node)
	}
	return err == nil && (at.node.database == nil || at.node.info().Size > 0), err
}

// IsStored reports whether the file at a path is in the volume, unlike a shipped one.
func (h *File) IsStored(path string) bool {
	at, err := h.fs.tree.existing(h.node, path, true)
	return err == nil && at.node.stored != 0
}

// SetTimesAt is like SetTimes for the file at a path.
func (h *File) SetTimesAt(path string, follow bool, accessed, modified int64) error {
	at, err := h.fs.tree.existing(h.node, path, follow || isDirectoryPath(path))
	if err != nil {
		return err
	}
	return h.fs.storage.setTimes(at.node, accessed, modified)
}

// SetMode sets the mode of the file at a path, or of h if the path is empty.
func (h *File) SetMode(path string, mode Mode) error {
	at, err := h.orItself(path)
	if err != nil {
		return err
	}
	return h.fs.storage.setMode(at.node, mode)
}

// Mode holds the twelve permission bits of Unix, which restrict nobody here. It is 0 until a
// program sets them, because WASI has no modes.
type Mode uint16

// ModeOf returns the mode with some bits.
func ModeOf(bits uint32) Mode { return 1<<15 | Mode(bits&0o7777) }

// Bits returns the permission bits.
func (m Mode) Bits() uint32 { return uint32(m & 0o7777) }

// Space describes the storage at a path, or that of h if the path is empty.
func (h *File) Space(path string) (Space, error) {
	at, err := h.orItself(path)
	if err != nil {
		return Space{}, err
	}
	if at.node.kind == Directory {
		at.dir = at.node
	}
	f := h.fs
	if at.node.stored != 0 || at.dir != nil && f.storage.lasts(at.dir) {
		return f.storage.volume.Space(), nil
	}
	free := max(0, f.quota.left())
	return Space{f.quota.limit, free, f.quota.limit / entryCost, free / entryCost}, nil
}

// Space describes how much a volume or the scratch space can hold.
type Space struct{ Bytes, FreeBytes, Names, FreeNames int64 }

func (h *File) orItself(path string) (location, error) {
	if path == "" {
		return location{node: h.node}, nil
	}
	return h.fs.tree.existing(h.node, path, true)
}

// Mkdir creates a directory.
func (h *File) Mkdir(path string) error {
	at, err := h.fs.tree.find(h.node, path, false)
	if err != nil {
		return err
	}
	switch isLock, err := h.fs.sqlite.isLock(at); {
	case err != nil:
		return err
	case isLock:
		return h.fs.sqlite.addLock(at)
	case at.node != nil:
		return ErrExist
	}
	return h.fs.storage.addNew(at, h.fs.tree.create(Directory))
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

// Symlink creates a symbolic link to a relative path; see [FS.UseLinuxPaths].
func (h *File) Symlink(target, path string) error {
	if err := checkTarget(target); err != nil {
		return err
	}
	if strings.HasPrefix(target, "/") && !h.fs.tree.linuxPaths {
		return ErrNotPermitted
	}
	at, err := h.fs.tree.find(h.node, path, false)
	switch {
	case err != nil:
		return err
	case at.node != nil:
		return ErrExist
	case at.slash:
		return ErrNotExist
	}
	if err := h.fs.quota.charge(targetCost * int64(len(target))); err != nil {
		return err
	}
	link := h.fs.tree.create(Link)
	link.target = target
	if err := h.fs.storage.addNew(at, link); err != nil {
		h.fs.quota.refund(targetCost * int64(len(target)))
		return err
	}
	return nil
}

// ReadLink returns where a symbolic link leads to.
func (h *File) ReadLink(path string) (string, error) {
	at, err := h.fs.tree.existing(h.node, path, isDirectoryPath(path))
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
	at, err := h.fs.tree.existing(h.node, path, false)
	if err != nil {
		return err
	}
	if at.node.kind == Directory {
		return ErrIsDirectory
	}
	if at.node.database != nil {
		return h.fs.sqlite.remove(at)
	}
	if err := h.fs.overlay.mayChange(at.dir, at.node); err != nil {
		return err
	}
	return h.fs.overlay.remove(at.dir, at.name, at.node)
}

// RemoveDirectory removes an empty directory.
func (h *File) RemoveDirectory(path string) error {
	at, err := h.fs.tree.existing(h.node, path, false)
	switch {
	case err != nil:
		return err
	case at.node.kind != Directory:
		return ErrNotDirectory
	case at.dir == nil:
		return ErrInvalid
	case h.fs.overlay.isEmptyCache(at.node): // it stays, or its successor would outlast the build
		return nil
	case !h.fs.tree.isEmpty(at.node):
		return ErrNotEmpty
	}
	if err := h.fs.overlay.mayChange(at.dir, at.node); err != nil {
		return err
	}
	return h.fs.overlay.remove(at.dir, at.name, at.node)
}

// Link gives a file another name in the directory to.
func (h *File) Link(path string, to *File, as string) error {
	from, err := h.fs.tree.existing(h.node, path, isDirectoryPath(path))
	if err != nil {
		return err
	}
	defer from.keep()()
	at, err := h.fs.tree.find(to.node, as, false)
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
		return h.fs.overlay.mayChange(from.dir, from.node)
	}
	if err := h.fs.overlay.mayMove(from, at); err != nil {
		return err
	}
	if err := h.fs.overlay.copyUp(from.node); err != nil {
		return err
	}
	if err := h.fs.tree.change(from.node); err != nil {
		return err
	}
	return h.fs.storage.addNew(at, from.node)
}

// Rename moves a file to the path as in the directory to. It replaces a file or an empty directory
// there.
func (h *File) Rename(path string, to *File, as string) error {
	from, err := h.fs.tree.find(h.node, path, false)
	if err != nil {
		return err
	}
	defer from.keep()()
	at, err := h.fs.tree.find(to.node, as, false)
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
	case isDirectory && from.node != at.node && h.fs.tree.contains(from.node, at.dir):
		return ErrInvalid
	case at.node != nil && at.node != from.node && h.fs.tree.contains(at.node, from.dir):
		return ErrNotEmpty
	case at.node == from.node:
		return nil
	}
	if err := h.fs.overlay.mayMove(from, at); err != nil {
		return err
	}
	if at.node != nil {
		switch replacesDirectory := at.node.kind == Directory; {
		case replacesDirectory && !isDirectory:
			return ErrIsDirectory
		case !replacesDirectory && isDirectory:
			return ErrNotDirectory
		case replacesDirectory && !h.fs.tree.isEmpty(at.node):
			return ErrNotEmpty
		}
	}
	if err := h.fs.sqlite.roomForLocks(from.node, at.dir); err != nil {
		return err
	}
	if err := h.fs.overlay.copyUp(from.node); err != nil {
		return err
	}
	return h.fs.sqlite.rename(from, at)
}

// isDirectoryPath reports whether a path ends with a slash. Most operations then follow a symbolic
// link at its end.
func isDirectoryPath(path string) bool { return strings.HasSuffix(path, "/") }
