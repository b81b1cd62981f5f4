package files

import "slices"

// Lock is an advisory lock on a range of a file's bytes, as Linux has them. The locks of a file in
// the volume count for all guests that share it.
type Lock struct {
	Kind  LockKind
	Scope LockScope
	// From is the first byte, and To the one after the last.
	From, To int64
}

// LockKind has the values of F_RDLCK, F_WRLCK and F_UNLCK.
type LockKind uint8

// The kinds of locks.
const (
	ReadLock LockKind = iota
	WriteLock
	NoLock
)

// LockScope says who owns a lock, and so when it ends.
type LockScope uint8

// The scopes of locks.
const (
	// OfProcess is for F_SETLK. Closing any descriptor of the file releases the lock.
	OfProcess LockScope = iota
	// OfDescriptor is for F_OFD_SETLK.
	OfDescriptor
	// OfFlock is for flock, whose locks ignore those of the other scopes.
	OfFlock
)

// maxLocks limits the ranges that all guests together have locked in one file. All files together
// may have as many for each guest.
const maxLocks = 4096

// lockedFile identifies a file for all guests that can open it.
type lockedFile struct {
	inode    uint64
	database string // its path, in place of the inode
	private  *FS    // nil if others have the file, too
}

type heldLock struct {
	Lock

	fs   *FS
	file *File // nil for [OfProcess]
}

func (l heldLock) sameOwner(other heldLock) bool { return l.fs == other.fs && l.file == other.file }

func (l heldLock) overlaps(other heldLock) bool {
	return (l.Scope == OfFlock) == (other.Scope == OfFlock) && l.From < other.To && other.From < l.To
}

func (h *File) owning(l Lock) heldLock {
	if l.Scope == OfProcess {
		return heldLock{l, h.fs, nil}
	}
	return heldLock{l, h.fs, h}
}

// identity stays the same from the first lock on, although the file may enter the volume.
func (h *File) identity() lockedFile {
	if h.locked != nil {
		return *h.locked
	}
	switch n, d := h.node, h.node.database; {
	case d != nil && d.file != nil && d.file.database != nil && d.file.database.lasts():
		return lockedFile{database: d.file.database.path}
	case n.stored != 0, n.name != "" && !h.fs.tree.isTmp(n) && h.fs.storage.lasts(n.parent):
		return lockedFile{inode: n.inode}
	}
	return lockedFile{inode: h.node.inode, private: h.fs}
}

// Conflict returns a lock of another owner that is in the way of l. Its kind is [NoLock] if there
// is none.
func (h *File) Conflict(l Lock) Lock {
	wanted := h.owning(l)
	for _, held := range h.fs.shared.locks[h.identity()] {
		if l.Kind != NoLock && !held.sameOwner(wanted) && held.overlaps(wanted) && (held.Kind == WriteLock || l.Kind == WriteLock) {
			return held.Lock
		}
	}
	return Lock{Kind: NoLock}
}

// SetLock replaces the locks that l's owner has in its range. It returns [ErrLocked] if another
// lock is in the way, and never waits.
func (h *File) SetLock(l Lock) error {
	if h.Conflict(l).Kind != NoLock {
		if l.Scope == OfFlock { // as on Linux, so that two readers can both become writers
			l.Kind = NoLock
			_ = h.SetLock(l) // releasing a whole lock can't fail
		}
		return ErrLocked
	}
	file, wanted, s := h.identity(), h.owning(l), h.fs.shared
	var kept []heldLock
	keep := func(l heldLock, from, to int64) {
		l.From, l.To = from, to
		if from < to && l.Kind != NoLock {
			kept = append(kept, l)
		}
	}
	for _, held := range s.locks[file] {
		if held.sameOwner(wanted) && held.overlaps(wanted) {
			keep(held, held.From, l.From)
			keep(held, l.To, held.To)
		} else {
			keep(held, held.From, held.To)
		}
	}
	keep(wanted, l.From, l.To)
	more := len(kept) - len(s.locks[file])
	if more > 0 && max(len(kept), h.fs.locks+more) > maxLocks {
		return ErrTooManyLocks
	}
	h.locked = &file
	h.replaceLocks(file, kept)
	return nil
}

// moveLocks lets the locks of a file follow it when it becomes a database.
func (s *Shared) moveLocks(from, to lockedFile) {
	for _, f := range s.members {
		for _, h := range f.open {
			if h.locked != nil && *h.locked == from {
				h.locked = &to
			}
		}
	}
	if held := s.locks[from]; held != nil {
		s.locks[to] = append(s.locks[to], held...)
		delete(s.locks, from)
	}
}

// releaseLocks is a part of closing a file.
func (h *File) releaseLocks() {
	if h.fs.locks == 0 {
		return
	}
	file := h.identity()
	h.replaceLocks(file, slices.DeleteFunc(slices.Clone(h.fs.shared.locks[file]), func(l heldLock) bool {
		return l.fs == h.fs && (l.file == nil || l.file == h)
	}))
}

// replaceLocks sets the locks of a file, of which only those of h's guest may differ.
func (h *File) replaceLocks(file lockedFile, now []heldLock) {
	s := h.fs.shared
	h.fs.locks += len(now) - len(s.locks[file])
	switch {
	case len(now) == 0:
		delete(s.locks, file)
	case s.locks == nil:
		s.locks = map[lockedFile][]heldLock{file: now}
	default:
		s.locks[file] = now
	}
}
