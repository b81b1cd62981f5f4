package files

import (
	"context"
	"math"
)

// File is an open file or directory. Paths in its methods are relative to it and can't leave it,
// not even through symbolic links.
type File struct {
	fs   *FS
	node *node
	slot int // in the open files of fs

	locked  *lockedFile // nil before its first lock
	unpaced int         // bytes that it has written since the last look at the volume's backlog

	// See ownsqlite.go.
	opened     location // where Open has found or created it
	probed     *node    // the file, once this descriptor has read its start
	isDatabase bool     // this descriptor has read SQLite's header
	temporary  bool     // it never shows the size 0; see [isTemporaryOfSQLite]

	changed bool // its content, apart from the entries of a log
	logged  int  // bytes of those entries
}

// mostLogged is how many bytes a guest may append before it closes a file that counts as a log.
const mostLogged = 16 << 10

func (f *FS) hold(n *node) *File {
	h := &File{fs: f, node: n, slot: len(f.open)}
	f.open = append(f.open, h)
	n.open++
	n.attach()
	return h
}

// Info describes the file.
func (h *File) Info() Info {
	h.follow()
	h.fs.sqlite.measureUnread(h.node)
	info := h.node.info()
	if h.temporary && h.node.links > 0 {
		info.Size = max(info.Size, 1)
	}
	return info
}

// Parent returns the inode of the directory that contains this directory.
func (h *File) Parent() uint64 { return h.node.parent.inode }

// Read reads from a position of a regular file. It returns fewer bytes only at the end of the file.
func (h *File) Read(b []byte, at int64) (int, error) {
	return h.inParts(b, at, (*File).read)
}

// sharedPart is how many bytes a guest reads or writes in the volume before others may use it.
const sharedPart = 4 << 20

// inParts divides a long read or write of a shared volume.
func (h *File) inParts(b []byte, at int64, transfer func(*File, []byte, int64) (int, error)) (int, error) {
	done := 0
	for len(b)-done > sharedPart && h.node.stored != 0 && h.fs.shared.isShared() {
		n, err := transfer(h, b[done:done+sharedPart], at+int64(done))
		done += n
		if n < sharedPart || err != nil {
			return done, err
		}
	}
	n, err := transfer(h, b[done:], at+int64(done))
	return done + n, err
}

func (h *File) read(b []byte, at int64) (int, error) {
	if h.fs.shared.isShared() {
		if err := h.awaitContent(at, int64(len(b))); err != nil {
			return 0, err
		}
	}
	h.follow()
	if err := h.fs.sqlite.copyForReading(h.node); err != nil {
		return 0, err
	}
	h.noteProbe(at)
	n, err := h.fs.storage.read(h.node, b, at)
	h.isDatabase = h.isDatabase || isHeader(b[:n], at)
	return n, err
}

// Load is [Volume.Load] for any file.
func (h *File) Load(at, size int64, done func(error)) bool {
	n := h.node
	return n.stored != 0 && n.kind == Regular && size > 0 && at >= 0 && at < n.data.size &&
		h.fs.storage.volume.Load(n.stored, at, size, done)
}

// awaitContent loads a part of a file, so that other guests don't wait while this one reads it.
func (h *File) awaitContent(at, size int64) (err error) {
	loaded := make(chan error, 1)
	if h.Load(at, size, func(err error) { loaded <- err }) {
		h.fs.awaitUnlocked(func(ctx context.Context) {
			select {
			case err = <-loaded:
			case <-ctx.Done():
				err = ErrIO
			}
		})
	}
	return err
}

// Write writes to a position of a regular file. If it returns an error, it may have written a part.
func (h *File) Write(b []byte, at int64) (int, error) { return h.inParts(b, at, (*File).writePaced) }

// writePaced makes a guest that writes much wait for a shared volume without the lock. Otherwise it
// would fill the volume's memory, and then wait with the lock.
func (h *File) writePaced(b []byte, at int64) (int, error) {
	const lookEvery = 1 << 20
	n, err := h.write(b, at)
	h.unpaced += n
	if h.unpaced >= lookEvery && h.node.stored != 0 && h.fs.shared.isShared() {
		h.unpaced = 0
		if v := h.fs.storage.volume; v.IsBehind() {
			h.fs.awaitUnlocked(func(ctx context.Context) { _ = v.Sync(ctx) }) // the next write reports a failure
		}
	}
	return n, err
}

func (h *File) write(b []byte, at int64) (int, error) {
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
	if err := h.fs.sqlite.mayCommit(h, b, at); err != nil {
		return 0, err
	}
	if err := h.change(MaxLimit); err != nil {
		return 0, err
	}
	return h.fs.storage.write(h.node, b, at)
}

// Append writes to the end of a file in one step, and returns the position after the new bytes. A
// few bytes after earlier content count as the entry of a log, for which readers don't wait.
func (h *File) Append(b []byte) (written int, end int64, _ error) {
	h.follow()
	changed, at := h.changed, h.node.data.size
	n, err := h.writePaced(b, at)
	h.logged += n
	if at > 0 && h.logged <= mostLogged {
		h.changed = changed
	}
	return n, at + int64(n), err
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
		if err := h.fs.sqlite.truncate(h.node.database.file); err != nil {
			return err
		}
	}
	if err := h.change(size); err != nil {
		return err
	}
	return h.fs.storage.resize(h.node, size)
}

// change prepares a change of a regular file's content, which keeps at most its first bytes.
func (h *File) change(keeps int64) error {
	h.follow()
	f, n := h.fs, h.node
	if err := f.overlay.mayChange(n.parent, n); err != nil {
		return err
	}
	if f.overlay.isShipped(n) {
		if err := f.overlay.copyUpFile(n, min(keeps, n.data.size)); err != nil {
			return err
		}
	}
	if !n.changed && n.links > 0 {
		f.storage.noteLoss(n.parent, n.name)
	}
	if err := f.tree.change(n); err != nil {
		return err
	}
	n.touch()
	h.changed = true
	return nil
}

// SetTimes changes the times of last access and modification, in nanoseconds since 1970. It ignores
// times that are [Unchanged].
func (h *File) SetTimes(accessed, modified int64) error {
	return h.fs.storage.setTimes(h.node, accessed, modified)
}

// Sync waits until the volume has stored all changes, if the file is in it.
func (h *File) Sync(ctx context.Context) (err error) {
	if h.node.stored != 0 {
		h.fs.awaitUnlocked(func(context.Context) { err = h.fs.storage.volume.Sync(ctx) })
	}
	return err
}

// Close closes the file. It must be called once.
func (h *File) Close() {
	h.release()
	h.fs.sqlite.closed(h.node)
}

func (h *File) release() {
	f := h.fs
	last := f.open[len(f.open)-1]
	f.open[h.slot], last.slot = last, h.slot
	f.open[len(f.open)-1] = nil
	f.open = f.open[:len(f.open)-1]
	h.releaseLocks()
	h.node.open--
	if h.probed != nil {
		h.probed.probes--
	}
	if h.node.stored != 0 {
		h.fs.storage.volume.Closed(h.node.stored, h.changed)
	}
	h.fs.storage.release(h.node)
	h.node.detach()
}

// Abandon is like Close for a guest that has ended, whose hooks must not run.
func (h *File) Abandon() {
	defer h.fs.hooks.waiting()()
	if h.node.data.size == 0 { // the guest may have been about to write
		h.node.overwritten = false
	}
	h.Close()
}

// follow changes the node of a descriptor whose file has become a database, or a plain file again.
func (h *File) follow() {
	n, d := h.node, h.node.database
	switch {
	case d == nil:
		return
	case d.file == nil:
		h.node = n.descriptor()
		h.node.database.early = true
	case d.file.database == nil && d.file.links > 0:
		h.node = d.file
	default:
		return
	}
	n.open--
	h.node.open++
	h.fs.storage.release(n)
}

// Info describes a file.
type Info struct {
	Kind  Kind
	Mode  Mode
	Size  int64
	Inode uint64 // identifies the file while the guest runs
	Links uint64
	// These are times in nanoseconds since 1970.
	Accessed, Modified, Changed, Created int64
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

// Kind is the type of a file.
type Kind uint8

// The types of files.
const (
	Regular Kind = iota
	Directory
	Link // a symbolic link
)

// Unchanged is a time that [File.SetTimes] ignores.
const Unchanged = math.MinInt64
