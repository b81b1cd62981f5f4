package sqlite

import (
	"errors"
	"io"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// files is the file layer of a connection. It has the database and temporary files. The journal is
// one of those: it only serves to roll back, since nothing is written before a transaction is
// whole.
type files struct{ conn *Conn }

func (f files) Open(name string, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	switch {
	case flags&vfs.OPEN_MAIN_DB != 0 && name == "main":
		return database{plain(f)}, flags, nil
	case flags&vfs.OPEN_MAIN_DB != 0 && f.conn.compacting && f.conn.compact == nil:
		f.conn.compact = &temporary{plain: plain(f), content: pages.NewChanges(nil, f.conn.dir)}
		return compact{f.conn.compact}, flags, nil
	case flags&(vfs.OPEN_MAIN_DB|vfs.OPEN_WAL) != 0:
		return nil, flags, sqlite3.CANTOPEN
	}
	c := f.conn
	t := &temporary{plain: plain(f), content: pages.NewChanges(nil, c.dir)}
	switch {
	case flags&vfs.OPEN_MAIN_JOURNAL != 0 && c.main != nil && !c.compacting:
		return &journal{temporary: t, before: pages.NewChanges(c.main.Base(), "")}, flags, nil
	case flags&vfs.OPEN_TEMP_DB != 0 && c.vacuum != nil:
		c.vacuum.rebuilt = t.content
	}
	return t, flags, nil
}

func (files) Delete(string, bool) error                   { return nil }
func (files) Access(string, vfs.AccessFlag) (bool, error) { return false, nil }
func (files) FullPathname(name string) (string, error)    { return name, nil }

// plain has what all files share.
type plain struct{ conn *Conn }

func (plain) Sync(vfs.SyncFlag) error          { return nil }
func (plain) CheckReservedLock() (bool, error) { return false, nil }
func (plain) SectorSize() int                  { return pages.BlockSize }

func (plain) DeviceCharacteristics() vfs.DeviceCharacteristic {
	return vfs.IOCAP_POWERSAFE_OVERWRITE | vfs.IOCAP_SAFE_APPEND | vfs.IOCAP_SEQUENTIAL | vfs.IOCAP_SUBPAGE_READ
}

// io converts the result of a read or write. It lets others compute, since counting or sorting a
// whole table is a single step for SQLite.
func (p plain) io(n int, err error) (int, error) {
	p.conn.cpu.pass()
	switch {
	case err == nil || err == io.EOF: //nolint:errorlint // the library compares it in the same way
		return n, err
	case errors.Is(err, pages.ErrTooOld):
		err = capability.Errorf(capability.Conflict, "%w; try it again", err)
	}
	p.conn.broken = true
	return n, p.conn.fail(err, sqlite3.IOERR)
}

// database is the main file.
type database struct{ plain }

func (database) Close() error { return nil }

func (d database) Lock(level vfs.LockLevel) error {
	c := d.conn
	if c.main == nil {
		base, err := c.source.Read()
		if err != nil {
			c.broken = true
			return c.fail(err, sqlite3.BUSY)
		}
		c.main = pages.NewChanges(base, c.dir)
	}
	if level >= vfs.LOCK_RESERVED {
		c.cpu.pause() // the writer that it waits for needs a place
		defer c.cpu.resume()
		if err := c.source.Write(); err != nil {
			return c.fail(err, sqlite3.BUSY)
		}
	}
	return nil
}

func (d database) Unlock(level vfs.LockLevel) error {
	if level == vfs.LOCK_NONE {
		d.conn.endTransaction()
	}
	return nil
}

// CommitPhaseTwo is called when a transaction was committed, and not when it was rolled back.
func (d database) CommitPhaseTwo() error {
	d.conn.committed = true
	return nil
}

func (c *Conn) endTransaction() {
	if c.main == nil {
		return
	}
	c.wasEmpty = c.main.Base().Size() == 0
	if c.committed && c.main.Len() > 0 {
		c.main.Detach()
		c.commit = c.main
	} else {
		_ = c.main.Close() // nothing in it is needed
	}
	c.main, c.committed, c.undoing = nil, false, nil
	c.source.Done()
}

func (d database) Size() (int64, error) {
	if d.conn.main == nil {
		return 0, nil
	}
	return d.conn.main.Size(), nil
}

func (d database) ReadAt(to []byte, at int64) (int, error) {
	if d.conn.main == nil { // SQLite guesses the page size when it opens the file
		return 0, io.EOF
	}
	n, err := d.conn.main.ReadAt(to, at)
	if d.conn.wasEmpty && at == versionAt && n == versionSize {
		// SQLite has cached a blank first page, but still remembers the version that it saw before.
		// That version returns when the first commit is replicated. Any other one empties the cache.
		to[0] ^= 0xff
	}
	return d.io(n, err)
}

// SQLite reads these bytes of the header before a transaction, to see whether its cache is valid.
const versionAt, versionSize = 24, 16

// Sparse is a [Source] whose file may need more room without growing.
type Sparse interface {
	// Overwrite is like Grow, for a write within the file.
	Overwrite(at int64) error
	// Change is like Spill, for the blocks that the transaction has written.
	Change(size int64) error
	// Short reports whether room should be given back as early as possible.
	Short() bool
}

func (d database) WriteAt(from []byte, at int64) (_ int, err error) {
	c, end := d.conn, at+int64(len(from))
	// A rollback writes all pages of the journal, also the freed ones, which were never changed.
	if c.undoing != nil && end <= c.main.Base().Size() && holds(c.main, from, at, c.undoing) {
		return d.io(len(from), nil)
	}
	sparse, isSparse := c.source.(Sparse)
	switch {
	case end > c.main.Size():
		err = c.source.Grow(end)
	case isSparse && c.vacuum != nil: // it cuts off at least as many blocks as it fills
		c.vacuum.copied(uint32(at/pages.BlockSize), sparse)
	case isSparse:
		err = sparse.Overwrite(at)
	}
	if err == nil && isSparse {
		if err = sparse.Change(int64(c.main.Len()) * pages.BlockSize); err != nil {
			c.broken = true // a rollback would write, too
		}
	}
	if err != nil {
		return 0, c.fail(err, sqlite3.FULL)
	}
	return d.io(c.main.WriteAt(from, at))
}

// vacuum is a VACUUM that runs. SQLite rebuilds the database in a temporary file, and then copies
// that over the database, from the first page to the last.
type vacuum struct {
	rebuilt            *pages.Changes // nil while it is in SQLite's memory
	checked, discarded uint32         // numbers of blocks
}

// copied notes that SQLite has copied the blocks before n. If room is short, they leave the
// temporary file, so that the disk holds each row once more instead of twice.
func (v *vacuum) copied(n uint32, disk Sparse) {
	const step = 256
	if v.rebuilt == nil || n < v.checked+step {
		return
	}
	if v.checked = n; !disk.Short() {
		return
	}
	var numbers []uint32
	for v.discarded = max(v.discarded, step); v.discarded < n; v.discarded++ { // SQLite needs the first page again
		numbers = append(numbers, v.discarded)
	}
	v.rebuilt.Discard(numbers)
}

func (d database) Truncate(size int64) error {
	d.conn.main.Truncate(size)
	return nil
}

// temporary is a journal, a temporary database or a file for sorting.
type temporary struct {
	plain

	content *pages.Changes
}

func (*temporary) Lock(vfs.LockLevel) error   { return nil }
func (*temporary) Unlock(vfs.LockLevel) error { return nil }
func (t *temporary) Size() (int64, error)     { return t.content.Size(), nil }

func (t *temporary) ReadAt(to []byte, at int64) (int, error) { return t.io(t.content.ReadAt(to, at)) }

func (t *temporary) WriteAt(from []byte, at int64) (int, error) {
	if more := at + int64(len(from)) - t.content.Size(); more > 0 {
		if err := t.conn.source.Spill(t.conn.spilled + more); err != nil {
			t.conn.broken = true // a temporary database would keep its size, and leave no room for a journal
			return 0, t.conn.fail(err, sqlite3.FULL)
		}
		t.conn.spilled += more
	}
	return t.io(t.content.WriteAt(from, at))
}

func (t *temporary) Truncate(size int64) error {
	t.conn.spilled += size - t.content.Size()
	t.content.Truncate(size)
	return nil
}

func (t *temporary) Close() error {
	t.conn.spilled -= t.content.Size()
	return t.content.Close()
}
