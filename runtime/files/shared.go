package files

import (
	"context"
	"fmt"
	"slices"
	"sync"
)

// Shared holds what the file systems on one [Disk] have in common. They behave like containers that
// mount one directory: each has its own shipped files and /tmp.
//
// One lock guards all of them. A guest holds it for a whole operation, and the other file systems
// get the changes before it is released. So each operation is atomic, and visible to all at once.
type Shared struct {
	lock   chan struct{} // has a token while a user holds it, and guards all file systems and these fields
	holder *User

	// unsettled has the [Databases] of ended members as its keys, until [Shared.Settled].
	unsettled sync.Map

	members []*FS
	joined  bool // it has had a member
	inodes  uint64
	index   index
	records map[string]record
	locks   map[lockedFile][]heldLock
	changes changes
}

// NewShared returns the state for a disk that no file system has joined.
func NewShared() *Shared { return &Shared{lock: make(chan struct{}, 1)} }

// User represents a guest that uses a shared file system. A process and its children are users of
// the same one.
type User struct {
	Shared *Shared
	Life   context.Context //nolint:containedctx // ends with the guest; operations on files have none
	// Yield and Block are those of [Config], while this user holds the lock. If they panic to end the
	// guest, its operation is completed first, and Unlock repeats the panic.
	Yield func()
	Block func(func())

	holds bool
	ended any // the value of that panic
}

// TryLock takes the lock if it is free, and reports whether the user holds it.
func (u *User) TryLock() bool {
	if !u.holds {
		select {
		case u.Shared.lock <- struct{}{}:
			u.holds, u.Shared.holder = true, u
		default:
		}
	}
	return u.holds
}

// Lock waits for the lock until canceled is closed, and reports whether the user holds it.
func (u *User) Lock(canceled <-chan struct{}) bool {
	if !u.TryLock() {
		select {
		case u.Shared.lock <- struct{}{}:
			u.holds, u.Shared.holder = true, u
		case <-canceled:
		}
	}
	return u.holds
}

// Unlock ends an operation. It does nothing unless the user holds the lock.
func (u *User) Unlock() {
	if !u.holds {
		return
	}
	u.release()
	if ended := u.ended; ended != nil {
		u.ended = nil
		panic(ended)
	}
}

func (u *User) release() {
	defer func() {
		u.holds, u.Shared.holder = false, nil
		<-u.Shared.lock
	}()
	u.Shared.mirror()
}

// outlast calls a hook of the guest, unless an earlier one has ended the guest.
func (u *User) outlast(hook func()) {
	if u.ended == nil {
		defer func() { u.ended = recover() }()
		hook()
	}
}

// yield is the hook of all members.
func (s *Shared) yield() { s.holder.outlast(s.holder.Yield) }

// block is the hook of all members.
func (s *Shared) block(do func()) {
	u, begun := s.holder, false
	u.outlast(func() {
		u.Block(func() {
			begun = true
			do()
		})
	})
	if !begun {
		do()
	}
}

// isShared reports whether several file systems use the disk.
func (s *Shared) isShared() bool { return len(s.members) > 1 }

// awaitUnlocked runs a function that waits, and uses no file system. The other members go on
// meanwhile, so the caller's operation must be at a point where they may see it.
func (f *FS) awaitUnlocked(wait func(context.Context)) {
	f.hooks.block(func() {
		ctx := context.Background()
		if u := f.shared.holder; f.shared.isShared() {
			if u.ended != nil { // it may still have its turn to compute, which the next holder would wait for
				return
			}
			ctx = u.Life
			u.release()
			defer u.Lock(nil)
		}
		wait(ctx)
	})
}

// Without runs a function that waits, between two operations of a user that holds the lock.
func (u *User) Without(wait func()) {
	u.Shared.block(func() {
		if u.ended == nil { // see awaitUnlocked
			u.release()
			defer u.Lock(nil)
		}
		wait()
	})
}

// Join mounts the volume and the databases of a file system with [Disk.Shared]. The caller must
// hold the lock. Join returns an error if another member needs the disk for itself.
func (f *FS) Join() error {
	s := f.shared
	for _, other := range s.members {
		if err := other.mayShare(); err != nil {
			return err
		}
	}
	for range s.unsettled.Range {
		return errReplacing
	}
	f.hooks.yield, f.hooks.block = s.yield, s.block
	if s.joined && f.sqlite.catalog != nil {
		if err := f.hooks.wait(f.sqlite.catalog.Reload); err != nil {
			return fmt.Errorf("find the databases of the process: %w", err)
		}
	}
	f.mount()
	return nil
}

var errReplacing = fmt.Errorf("%w: another program is renaming or replacing a database; try again", ErrBusy)

// mayShare returns an error if the guest would miss the changes of another one.
func (f *FS) mayShare() error {
	switch {
	case f.mappings > 0:
		return fmt.Errorf("%w: the running process has mapped a file of the volume into its memory, as bbolt does, "+
			"so it can't share the volume; keep `count: 1`, and use `exec` without --no-pause", ErrBusy)
	case f.sqlite.catalog != nil && !f.sqlite.catalog.IsSettled():
		return errReplacing
	}
	return nil
}

// leave closes the files that an ended guest has left open, and releases its locks.
func (f *FS) leave() {
	s := f.shared
	defer f.hooks.waiting()()
	for len(f.open) > 0 {
		f.open[len(f.open)-1].release()
	}
	s.index.dropLocksOf(&f.tree)
	if f.sqlite.catalog != nil && !f.sqlite.catalog.IsSettled() {
		s.unsettled.Store(f.sqlite.catalog, nil)
	}
	f.overlay.digests = nil
	if heir := s.newestBuild(); heir != nil {
		heir.overlay.claimCaches()
	}
	s.mirror()
	s.members = slices.DeleteFunc(s.members, func(other *FS) bool { return other == f })
}

// Settled notes that the databases of an ended member have completed its last change. Until then,
// no file system joins.
func (s *Shared) Settled(d Databases) { s.unsettled.Delete(d) }

// newestBuild returns the member whose builds get the caches in the volume, or nil.
func (s *Shared) newestBuild() (newest *FS) {
	for _, f := range s.members {
		if len(f.overlay.digests) > 0 && (newest == nil || f.deployed >= newest.deployed) {
			newest = f
		}
	}
	return newest
}

// isOpenInOthers reports whether a member other than the one with some tree has opened a file.
func (s *Shared) isOpenInOthers(n *node, own *tree) bool {
	return n.open > 0 && slices.ContainsFunc(s.members, func(f *FS) bool {
		return &f.tree != own && slices.ContainsFunc(f.open, func(h *File) bool { return h.node == n })
	})
}

// Map notes that the guest keeps a copy of a file in its memory, and relies on knowing all changes.
// It reports whether that keeps others from joining, until [FS.Unmap].
func (h *File) Map() (excludes bool, _ error) {
	f, n := h.fs, h.node
	if n.stored == 0 && !f.overlay.isShipped(n) {
		return false, nil
	}
	if f.shared.isShared() {
		return false, f.hooks.refuse(ErrBusy, "a file of the volume can't be mapped into memory, as bbolt does, while several "+
			"programs share the volume; keep `count: 1`, and use `exec` without --no-pause")
	}
	f.mappings++
	return true, nil
}

// Unmap ends a mapping for which [File.Map] has reported true.
func (f *FS) Unmap() { f.mappings = max(0, f.mappings-1) }
