package sqlite

import (
	"errors"
	"io"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/sql/pages"
)

// files is the file layer of a connection. It has the database and temporary files. The journal is
// one of those: it only serves to roll back, since nothing is written before a transaction is
// whole.
type files struct{ conn *Conn }

func (f files) Open(name string, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	switch {
	case flags&vfs.OPEN_MAIN_DB != 0 && name == "main":
		return database{plain(f)}, flags, nil
	case flags&(vfs.OPEN_MAIN_DB|vfs.OPEN_WAL) != 0:
		return nil, flags, sqlite3.CANTOPEN
	}
	return &temporary{plain: plain(f), content: pages.NewChanges(nil, f.conn.dir)}, flags, nil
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
	if c.committed && c.main.Len() > 0 {
		c.main.Detach()
		c.commit = c.main
	} else {
		_ = c.main.Close() // nothing in it is needed
	}
	c.main, c.committed = nil, false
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
	return d.io(d.conn.main.ReadAt(to, at))
}

// Sparse is a [Source] whose file may need more room without growing.
type Sparse interface {
	// Overwrite is like Grow, for a write within the file.
	Overwrite(at int64) error
}

func (d database) WriteAt(from []byte, at int64) (_ int, err error) {
	c := d.conn
	if end := at + int64(len(from)); end > c.main.Size() {
		err = c.source.Grow(end)
	} else if sparse, ok := c.source.(Sparse); ok {
		err = sparse.Overwrite(at)
	}
	if err != nil {
		return 0, c.fail(err, sqlite3.FULL)
	}
	return d.io(c.main.WriteAt(from, at))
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
