package pages

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
)

// syncsAtOnce is how many files are synced together, so that they share the commits of the file
// system's journal.
const syncsAtOnce = 32

// Dir is a directory with any number of files, of which it keeps the recently used ones open.
//
// It closes no file before its writes are synced. Otherwise, the kernel could fail to write them,
// and forget that before the file is opened again.
type Dir struct {
	path    string
	limit   int
	fail    func(error)
	failure atomic.Pointer[error] // the first one

	syncing sync.Mutex // held while files are synced, around mu

	mu   sync.Mutex // guards open
	open []*Disk    // in the order in which they are considered for closing
}

// NewDir returns a directory that keeps limit files open, and more only while they are in use. fail
// is called when writes may have been lost, and must not use the directory; nil for nobody.
func NewDir(path string, limit int, fail func(error)) *Dir {
	return &Dir{path: path, limit: limit, fail: fail}
}

// Disk returns a file of the directory without opening it. If the file is missing when it is used,
// it is created.
func (d *Dir) Disk(name string) *Disk { return &Disk{dir: d, name: name} }

// Create creates a file that must not exist.
func (d *Dir) Create(name string) (*Disk, error) {
	d.makeRoom()
	file, err := os.OpenFile(filepath.Join(d.path, name), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	disk := &Disk{dir: d, name: name, file: file}
	disk.touch()
	d.add(disk)
	return disk, nil
}

func (d *Dir) add(disk *Disk) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open = append(d.open, disk)
}

func (d *Dir) remove(disk *Disk) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if at := slices.Index(d.open, disk); at >= 0 {
		d.open = slices.Delete(d.open, at, at+1)
	}
}

func (d *Dir) opened() []*Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.open)
}

// makeRoom closes files until another one may be opened. If half of them wait for a sync, it begins
// that in the background. It waits only if all of them do.
func (d *Dir) makeRoom() {
	for waited := false; ; {
		switch full, closed, unsynced := d.closeOne(); {
		case !full, !closed && waited:
			return
		case !closed:
			d.syncing.Lock()
			d.syncLocked(d.opened())
			d.syncing.Unlock()
			waited = true
		case unsynced >= d.limit/2 && d.syncing.TryLock():
			go func() { // Close waits for the lock
				defer d.syncing.Unlock()
				d.syncLocked(d.opened())
			}()
		}
	}
}

// closeOne closes a file if the directory is full, preferably one that wasn't used since it was
// last considered. It counts the files that wait for a sync.
func (d *Dir) closeOne() (full, closed bool, unsynced int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.open) < d.limit {
		return false, false, 0
	}
	for _, disk := range d.open {
		if disk.unsynced.Load() {
			unsynced++
		}
	}
	for range 2 * len(d.open) {
		disk := d.open[0]
		if d.open = d.open[1:]; !disk.used.Swap(false) && disk.rest() {
			return true, true, unsynced
		}
		d.open = append(d.open, disk)
	}
	return true, false, unsynced
}

// Sync puts all that was written to the files on stable storage, and calls [File.CheckPath] for the
// open ones. After an error, the files must not be used.
func (d *Dir) Sync() error {
	for _, disk := range d.opened() {
		if f := disk.owner.Load(); f != nil {
			if err := f.checkOpenPath(); err != nil && !errors.Is(err, os.ErrClosed) {
				return err
			}
		}
	}
	d.syncing.Lock()
	defer d.syncing.Unlock()
	d.syncLocked(d.opened())
	return d.err()
}

// syncLocked syncs those of some files that were written.
func (d *Dir) syncLocked(disks []*Disk) {
	disks = slices.DeleteFunc(disks, func(disk *Disk) bool { return !disk.unsynced.Load() })
	var (
		work sync.WaitGroup
		next atomic.Int64
	)
	for range min(syncsAtOnce, len(disks)) {
		work.Go(func() {
			for at := next.Add(1); at <= int64(len(disks)); at = next.Add(1) {
				disks[at-1].sync()
			}
		})
	}
	work.Wait()
}

// record remembers an error after which writes may be lost. The kernel reports it only once.
func (d *Dir) record(err error) {
	if err != nil && d.failure.CompareAndSwap(nil, &err) && d.fail != nil {
		d.fail(err)
	}
}

func (d *Dir) err() error {
	if err := d.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Close closes the open files without syncing them. Later calls of Sync return an error.
func (d *Dir) Close() (err error) {
	d.failure.CompareAndSwap(nil, &os.ErrClosed)
	d.syncing.Lock()
	defer d.syncing.Unlock()
	for _, disk := range d.opened() {
		err = errors.Join(err, disk.Close())
	}
	return err
}
