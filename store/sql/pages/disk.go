package pages

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/disktime"
)

// Disk is a file in a [Dir], which is opened when it is used. It is safe for concurrent use.
type Disk struct {
	dir   *Dir
	name  string
	owner atomic.Pointer[File] // nil unless it holds a database
	// first is the first block of the owner, which every transaction reads. It is nil if the block
	// isn't known, and is only set while the disk is in use. The owner's lock guards its content.
	first    atomic.Pointer[block]
	used     atomic.Bool // since the directory last considered closing it
	unsynced atomic.Bool

	mu     sync.Mutex // guards the fields below; the directory only tries it
	file   *os.File   // nil while it isn't open
	users  int32
	closed bool
}

// Name returns the path of the file.
func (d *Disk) Name() string { return filepath.Join(d.dir.path, d.name) }

// Base returns the name of the file in its directory.
func (d *Disk) Base() string { return d.name }

// use returns the open file, which stays open until done is called.
func (d *Disk) use() (*os.File, error) {
	if file := d.useIfOpen(); file != nil {
		d.touch()
		return file, nil
	}
	d.dir.makeRoom()
	file, missing, err := d.open()
	if f := d.owner.Load(); f != nil && missing {
		f.faults.raise(f.damagef("the file is missing"))
	}
	return file, err
}

func (d *Disk) useIfOpen() *os.File {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.file != nil {
		d.users++
	}
	return d.file
}

// open is like use, and reports whether it had to create the file.
func (d *Disk) open() (_ *os.File, missing bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, false, os.ErrClosed
	}
	if d.file == nil {
		d.file, err = os.OpenFile(d.Name(), os.O_RDWR, 0)
		if missing = errors.Is(err, fs.ErrNotExist); missing {
			d.file, err = os.OpenFile(d.Name(), os.O_RDWR|os.O_CREATE, 0o600)
		}
		if err != nil {
			return nil, false, err
		}
		d.dir.add(d)
	}
	d.users++
	return d.file, missing, nil
}

func (d *Disk) touch() {
	if !d.used.Load() { // a load doesn't slow down other readers
		d.used.Store(true)
	}
}

func (d *Disk) done() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.users--
}

// written is like done, after a write.
func (d *Disk) written() {
	d.unsynced.Store(true)
	d.done()
}

// ReadAt implements [io.ReaderAt].
func (d *Disk) ReadAt(to []byte, at int64) (int, error) {
	file, err := d.use()
	if err != nil {
		return 0, err
	}
	defer d.done()
	return disktime.Timed(file.ReadAt, to, at)
}

// WriteAt implements [io.WriterAt].
func (d *Disk) WriteAt(from []byte, at int64) (int, error) {
	file, err := d.use()
	if err != nil {
		return 0, err
	}
	defer d.written()
	return disktime.Timed(file.WriteAt, from, at)
}

// Append is like WriteAt, for a large file that is written in order. The disk begins at once, so
// that the next sync doesn't hold up those of other files.
func (d *Disk) Append(from []byte, at int64) error {
	file, err := d.use()
	if err != nil {
		return err
	}
	defer d.written()
	_, err = file.WriteAt(from, at)
	atomicfile.BeginFlush(file, at, int64(len(from)))
	return err
}

// Remove closes and deletes the file.
func (d *Disk) Remove() error {
	if file := d.useIfOpen(); file != nil {
		shrink(file)
		d.done()
	}
	return errors.Join(d.Close(), os.Remove(d.Name()))
}

// shrink cuts a large file in steps, before it is deleted. Some disks do nothing else while they
// discard its blocks.
func shrink(file *os.File) {
	const step = 4 << 20
	if info, err := file.Stat(); err == nil {
		for size := info.Size() - step; size > 0 && file.Truncate(size) == nil; {
			size -= step
		}
	}
}

// Truncate cuts or extends the file.
func (d *Disk) Truncate(size int64) error {
	file, err := d.use()
	if err != nil {
		return err
	}
	defer d.written()
	return file.Truncate(size)
}

// sync syncs the file if it is open. The directory's lock syncing must be held.
func (d *Disk) sync() {
	d.mu.Lock()
	file := d.file
	d.users++
	d.unsynced.Store(false) // first, because writes may follow
	d.mu.Unlock()
	defer d.done()
	if file == nil {
		return
	}
	if err := atomicfile.Sync(file); !errors.Is(err, os.ErrClosed) { // it was replaced by a synced file, or isn't needed
		d.dir.record(err)
	}
}

// rest closes the file until it is used again, unless it is needed. It reports whether it is
// closed.
func (d *Disk) rest() bool {
	if !d.mu.TryLock() {
		return false
	}
	defer d.mu.Unlock()
	if d.file == nil {
		return true
	}
	if d.users > 0 || d.unsynced.Load() {
		return false
	}
	if f := d.owner.Load(); f != nil {
		if _, moved, _ := statBoth(d.file); moved { // it may be the only copy, until File.CheckPath saves it
			f.faults.raise(f.damagef(wasMoved))
			return false
		}
	}
	d.dir.record(d.file.Close())
	d.file = nil
	d.first.Store(nil)
	return true
}

const wasMoved = "the file was deleted or replaced"

// statBoth returns the size of an open file, and reports whether its path leads elsewhere.
func statBoth(file *os.File) (size int64, moved bool, _ error) {
	opened, err := file.Stat()
	if err != nil {
		return 0, false, err
	}
	named, err := os.Stat(file.Name())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return opened.Size(), true, nil
	case err != nil:
		return 0, false, err
	}
	return opened.Size(), !os.SameFile(opened, named), nil
}

// swap makes the disk use another open file, and closes the present one. The disk must be in use.
func (d *Disk) swap(to *os.File) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.file, to = to, d.file
	}
	return to.Close()
}

// Close closes the file for good, without syncing it.
func (d *Disk) Close() error {
	d.mu.Lock()
	file := d.file
	d.file, d.closed = nil, true
	d.first.Store(nil)
	d.mu.Unlock()
	if file == nil {
		return nil
	}
	d.dir.remove(d)
	return file.Close()
}
