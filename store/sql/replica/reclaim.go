package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// SQLite keeps the pages of deleted rows in its file, and VACUUM needs room that a full disk lacks.
// So while room is short, the leader overwrites free pages with zeros. Replicas give the room of
// those back to their file systems. SQLite never reads a leaf of its list of free pages.

const (
	reclaimEvery = 2 * time.Second
	// reclaimBlocks is how many blocks one transaction clears, and leastReclaimed how many are worth
	// it.
	reclaimBlocks  = 1024
	leastReclaimed = 256
)

// The parts of an SQLite file's header that describe its free pages.
const (
	filePageSize  = 16
	fileFreeTrunk = 32
	fileFreePages = 36
)

// keepReclaiming returns when ctx ends.
func (g *Group) keepReclaiming(ctx context.Context, s *seat) {
	done := map[key]uint64{} // the transactions that each database had when it was last looked at
	for retry.Pause(ctx, reclaimEvery) {
		if !s.Leads() || !g.short() {
			continue
		}
		for _, db := range s.State.databases() {
			now := db.file.State()
			if now.Size < leastReclaimed*pages.BlockSize || done[db.key] == now.Transactions {
				continue
			}
			if err := g.reclaim(ctx, db.key); err != nil {
				s.State.log.DebugContext(ctx, "can't free the room of deleted rows; retrying", "database", db.name, "err", err)
				continue
			}
			done[db.key] = now.Transactions
		}
	}
}

// reclaim clears the free pages of a database.
func (g *Group) reclaim(ctx context.Context, k key) error {
	d, err := g.use(ctx, k)
	if err != nil {
		return err
	}
	defer g.release(d)
	return d.reclaim(ctx)
}

func (d *database) reclaim(ctx context.Context) error {
	for {
		if err := d.takeTurn(ctx, claim{patience: adminPatience}); err != nil {
			return err
		}
		content, err := d.withoutFreePages(ctx)
		if content == nil {
			d.endTurn()
			return err
		}
		if err := d.commit(content, nil, nil).wait(ctx); err != nil { // a new epoch would fail waiting writers
			return err
		}
	}
}

// withoutFreePages returns changes that clear some free pages, or nil if too few are left. The
// caller has the turn.
func (d *database) withoutFreePages(ctx context.Context) (content *pages.Changes, err error) {
	if err := d.newest().wait(ctx); err != nil {
		return nil, err
	}
	var free []uint32
	err = eachFreeBlock(applied{d.file}, func(n uint32) bool {
		if !d.file.IsEmpty(n) {
			free = append(free, n)
		}
		return len(free) < reclaimBlocks
	})
	if err != nil || len(free) < leastReclaimed {
		return nil, err
	}
	content = pages.NewChanges(applied{d.file}, d.seat.State.dir)
	for zeros := make([]byte, pages.BlockSize); len(free) > 0; free = free[1:] {
		if _, err := content.WriteAt(zeros, int64(free[0])*pages.BlockSize); err != nil {
			return nil, errors.Join(err, content.Close())
		}
	}
	return content, nil
}

// eachFreeBlock passes on the blocks of the leaves in a database's list of free pages, until each
// returns false. It finds none if pages are smaller than blocks.
func eachFreeBlock(of pages.Reader, each func(n uint32) bool) error {
	file, header := pages.NewChanges(of, ""), make([]byte, fileFreePages+4)
	if _, err := file.ReadAt(header, 0); err != nil {
		return err
	}
	size := pageSizeIn(header)
	if size == 0 || size%pages.BlockSize != 0 {
		return nil
	}
	number := func(in []byte, at int64) int64 { return int64(binary.BigEndian.Uint32(in[at:])) }
	trunk, last, errList := make([]byte, size), of.Size()/size, errors.New("its list of free pages is damaged")
	for next, left := number(header, fileFreeTrunk), min(last, number(header, fileFreePages)); next != 0; next = number(trunk, 0) {
		if _, err := file.ReadAt(trunk, (next-1)*size); err != nil {
			return err
		}
		leaves := number(trunk, 4)
		if left -= 1 + leaves; left < 0 || 8+4*leaves > size {
			return errList
		}
		for leaf := range leaves {
			page := number(trunk, 8+4*leaf)
			if page < 2 || page > last {
				return errList
			}
			for at := (page - 1) * size; at < page*size; at += pages.BlockSize {
				if !each(uint32(at / pages.BlockSize)) {
					return nil
				}
			}
		}
	}
	return nil
}

func pageSizeIn(header []byte) int64 {
	return int64(header[filePageSize])<<8 | int64(header[filePageSize+1])<<16 // 1 stands for 65,536
}
