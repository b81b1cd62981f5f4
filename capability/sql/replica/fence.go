package replica

import (
	"encoding/binary"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Fence lets a process write only while the user_version of a database is its own number. The zero
// value allows all writes.
type Fence struct {
	Database string // of the provider sql
	Writer   uint32
}

// userVersion is the offset of that number in SQLite's header.
const userVersion = 60

// checkFence returns an error if another copy of the process has started. The transaction has the
// turn, so what it writes after this check comes before all that the other copy writes.
func (t *transaction) checkFence() error {
	f, g := t.limits.Fence, t.conn.group
	if f.Writer == 0 {
		return nil
	}
	db, err := g.open(key{capability.TypeSQL, f.Database})
	if err != nil {
		return err
	}
	defer g.release(db)
	view := db.file.View()
	defer view.Close()
	var number [4]byte
	if err := view.ReadBlock(0, userVersion, number[:]); err != nil {
		return capability.Errorf(capability.Unavailable, "read which copy of the process may write: %v", err)
	}
	if binary.BigEndian.Uint32(number[:]) != f.Writer {
		return capability.ErrReplaced
	}
	return nil
}
