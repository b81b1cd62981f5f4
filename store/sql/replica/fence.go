package replica

import (
	"encoding/binary"
	"errors"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// Fence lets a process write only while the user_version of a database is its own number. The zero
// value allows all writes.
type Fence struct {
	Database string // of the provider sql
	Writer   uint32
}

// process returns a name for all copies of the process, or "" for the zero value.
func (f Fence) process() string {
	if f.Writer == 0 {
		return ""
	}
	return f.Database
}

// userVersion is the offset of that number in SQLite's header.
const userVersion = 60

// checkFence returns an error if another copy of the process has started. The transaction has the
// turn, so what it writes after this check comes before all that the other copy writes.
func (t *transaction) checkFence() error {
	f, d := t.limits.Fence, t.conn.db
	if d.holder == nil || f.Writer == 0 {
		return t.conn.group.checkFence(f)
	}
	// The leader checks each commit of a holder, so this only frees the turn sooner. A follower's copy
	// may still have the number of the previous writer.
	if volume := d.seat.State.withFile(key{capability.TypeSQL, f.Database}); volume != nil {
		err := f.check(volume.file)
		if t.sawOwnNumber = t.sawOwnNumber || err == nil; t.sawOwnNumber && errors.Is(err, capability.ErrReplaced) {
			return err
		}
	}
	return nil
}

func (g *Group) checkFence(f Fence) error {
	if f.Writer == 0 {
		return nil
	}
	db, err := g.open(key{capability.TypeSQL, f.Database})
	if err != nil {
		return err
	}
	defer g.release(db)
	return f.check(db.file)
}

func (f Fence) check(volume *pages.File) error {
	var number [4]byte
	if err := volume.ReadBlock(0, userVersion, number[:]); err != nil {
		return capability.Errorf(capability.Unavailable, "read which copy of the process may write: %v", err)
	}
	if binary.BigEndian.Uint32(number[:]) != f.Writer {
		return capability.ErrReplaced
	}
	return nil
}
