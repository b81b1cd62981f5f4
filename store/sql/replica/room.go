package replica

import (
	"context"
	"encoding/binary"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// A transaction that adds data stops at the reserve of the disks. One that only deletes may use
// half of the reserve, since it is the way out of a full disk. VACUUM counts as deleting.
// So do the transactions of a volume: they mix deletions with writes that have succeeded already,
// and the volume refuses further writes long before the reserve.

const (
	// checkEvery is how much a file may grow before the disks are checked again.
	checkEvery = 1 << 20
	// leastSpill is how large changes and temporary files may be on any disk.
	leastSpill = 16 << 20
	// overQuota is how far a transaction that deletes may take a database beyond its quota.
	overQuota = 1 << 20
)

// checkDue reports whether changes or temporary files have reached a size at which the disks are
// checked.
func checkDue(size int64) bool {
	const largestPage = 16 * pages.BlockSize
	return size > leastSpill && size%checkEvery < largestPage
}

// short reports whether room is scarce enough to give it back early.
func (g *Group) short() bool { return g.Short() || g.Full() != nil }

// Short implements [sqlite.Sparse].
func (t *transaction) Short() bool { return t.conn.group.short() }

func (t *transaction) deletes() bool {
	return t.hasTurn && (t.limits.Volume || t.conn.sql.OnlyDeletes()) && t.conn.db.tip().size > 0
}

// Grow checks the quota and the disks.
func (t *transaction) Grow(size int64) error {
	db := t.conn.db
	// A rollback may restore a size above a lowered quota.
	if over := size - t.limits.Quota; over > 0 && size > db.tip().size && (over > overQuota || !t.deletes()) {
		return quotaError(db.key, t.limits.Quota)
	}
	if size <= t.checked {
		return nil
	}
	if size > db.tip().size {
		if err := t.mayAdd(); err != nil {
			return err
		}
		t.checked = size + checkEvery
	}
	return db.mayCreate(t.limits)
}

func quotaError(k key, quota int64) error {
	return capability.Errorf(capability.Exhausted, "database %s would exceed its quota of %s; "+
		"delete rows, or run wasmatrix provider update %s --set %s=SIZE",
		k.name, humanize.IBytes(uint64(quota)), k.provider, capability.ConfigQuota)
}

// Overwrite implements [sqlite.Sparse].
func (t *transaction) Overwrite(at int64) error {
	if t.conn.db.file.IsEmpty(uint32(at / pages.BlockSize)) { // see reclaim.go
		return t.mayAdd()
	}
	return nil
}

// mayAdd returns an error unless the database may take another block. Deleting can need new pages,
// too: for triggers, for full-text search, or to balance an index.
func (t *transaction) mayAdd() error {
	g := t.conn.group
	err := g.Full()
	if err != nil && t.deletes() && g.Room(leastSpill, leastSpill) == nil {
		return nil
	}
	return err
}

// Spill checks the size of temporary files.
func (t *transaction) Spill(size int64) error {
	if err := spillQuota(size, max(t.limits.Quota, t.conn.db.tip().size)); err != nil {
		return err
	}
	return t.Change(size)
}

// spillQuota allows a copy of the database, as VACUUM needs, and sorting all of it.
func spillQuota(size, quota int64) error {
	if limit := leastSpill + 3*quota; size > limit {
		return capability.Errorf(capability.Exhausted,
			"temporary tables and sorting need more than %s, which is three times the quota; work with fewer rows at once",
			humanize.IBytes(uint64(limit)))
	}
	return nil
}

// Change implements [sqlite.Sparse]. The changes are on this node's disk already, and the other
// voters will stage them.
func (t *transaction) Change(size int64) error {
	g, db := t.conn.group, t.conn.db
	if !checkDue(size) || !t.deletes() {
		return g.maySpill(size)
	}
	switch err := g.Room(0, db.borrow(max(size, db.borrowed))); {
	case err == nil:
		return nil
	case t.conn.sql.Vacuums():
		return capability.Errorf(capability.Exhausted, "VACUUM needs room for a copy of the remaining rows, but %w; "+
			"pages that have become empty return their room without it, so delete more rows first, or enlarge the disk", err)
	default:
		return capability.Errorf(capability.Exhausted, "the transaction rewrites more than %s, but %w; delete in smaller steps",
			humanize.IBytes(uint64(size)), err)
	}
}

// maySpill checks the disks for the changes or temporary files of a transaction that frees nothing.
func (g *Group) maySpill(size int64) error {
	if !checkDue(size) {
		return nil
	}
	if err := g.Full(); err != nil {
		return capability.Errorf(capability.FromError(err).Status, "%w; other statements can change or sort only %s until then",
			err, humanize.IBytes(leastSpill))
	}
	return nil
}

// borrow records how much room the transaction with the turn needs to delete. It returns the sum
// for all databases.
func (d *database) borrow(size int64) int64 {
	more := size - d.borrowed
	d.borrowed = size
	return d.group.borrowed.Add(more)
}

// makeRoomForVacuum gives the room of the free pages back, if the copy may need it.
func (c *Conn) makeRoomForVacuum(ctx context.Context) error {
	g, size := c.group, c.db.tip().size
	if size <= leastSpill || c.db.holder != nil || g.Room(size, size) == nil {
		return nil
	}
	if err := c.db.reclaim(ctx); err != nil {
		return err
	}
	header := make([]byte, fileFreePages+4)
	if err := c.db.file.ReadBlock(0, 0, header); err != nil {
		return err
	}
	// The other voters report their room every few seconds. The copy may also fit without that room,
	// because it has fuller pages.
	used := size - int64(binary.BigEndian.Uint32(header[fileFreePages:]))*pageSizeIn(header)
	until(ctx, c.txn.limits.Patience, func() bool { return used <= leastSpill || g.Room(used, used) == nil })
	return nil
}

// mayStage returns an error unless the disks have room for another entry of a large batch.
func (d *database) mayStage(b *batch) error {
	switch {
	case b.grows && !capability.IsVolume(d.provider, d.name):
		return d.group.Full()
	case b.grows, b.alone && d.borrowed > 0:
		if err := d.group.Room(0, 0); err != nil {
			return capability.Errorf(capability.Exhausted, "the transaction was rolled back, because %w; delete in smaller steps", err)
		}
	}
	return nil
}
