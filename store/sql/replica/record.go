package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/s2"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// mostDelta is more than the delta of an entry has.
	mostDelta = 2 * entryBlocks * record
	// recordPatience is how long a commit waits for a damaged block that the history needs.
	recordPatience = time.Second
)

// recording computes the delta of a batch on the leader, entry by entry. The other replicas can't
// do that: after a crash, their files may already have the blocks of the batch.
type recording struct {
	before, after pages.Reader
	written       []uint32
	cut           uint32 // the next block that ends or is shortened with the batch
	began         uint64 // the index of the first of several entries, once it is applied
	now           func() time.Time
	lost          bool
	failure       error // of a read, if that is why it is lost
}

// applied is a database with the batches that are applied.
type applied struct{ *pages.File }

func (a applied) Size() int64 { return a.State().Size }

// recordOf begins the recording of a batch, when all earlier ones are applied.
func (d *database) recordOf(b *batch, written []uint32) *recording {
	changes, patience := b.changes, recordPatience
	if b.commit.GetReplaces() { // which is not repeated after the healing
		patience = adminPatience
	}
	before := d.healing(context.Background(), applied{d.file}, patience)
	r := &recording{before: before, after: changes, written: written, cut: pages.Blocks(before.Size()), now: d.group.Now}
	if changes.Size() < before.Size() {
		r.cut = uint32(changes.Size() / pages.BlockSize)
	}
	if blocks := len(written) + int(pages.Blocks(before.Size())-r.cut); blocks > entryBlocks {
		r.lost = b.unrecorded || int64(blocks)*pages.BlockSize > d.recordable(b.commit.GetReplaces(), before.Size() == 0)
	}
	return r
}

// recordable returns the size of the largest batch that the history records. A large copy would
// displace the history that it was made from. Nothing needs its first delta, unless it brings a
// deleted database back.
func (d *database) recordable(replaces, creates bool) int64 {
	const share = 16
	f := d.seat.State
	if !replaces { // without the delta, a backup would copy the whole database
		return max(f.undoable(), f.history.Load().UnsavedRoom()/2)
	}
	if creates {
		if _, revived := f.history.Load().Reach().Deletions()[d.inHistory()]; !revived {
			return f.undoable() / share
		}
	}
	return f.undoable()
}

// undoable returns the size of the largest batch that the history records: half of its room, or
// what fits into one entry.
func (f *fsm) undoable() int64 {
	_, room := f.history.Load().Usage()
	return max(room/2, entryBlocks*pages.BlockSize)
}

// next returns the history for an entry with some written blocks, or nil if it is lost. Blocks that
// are cut off take the rest of the entry.
func (r *recording) next(written []uint32) *pb.EntryHistory {
	if r.lost {
		return nil
	}
	buffer := spareRecords.Get().(*records) //nolint:forcetypeassert // the pool has nothing else
	defer spareRecords.Put(buffer)
	had, numbers := pages.Blocks(r.before.Size()), slices.Clip(written)
	for ; len(numbers) < entryBlocks && r.cut < had; r.cut++ {
		if _, ok := slices.BinarySearch(r.written, r.cut); !ok {
			numbers = append(numbers, r.cut)
		}
	}
	before, after, delta := buffer[:pages.BlockSize], buffer[record:][:pages.BlockSize], buffer[2*record:2*record]
	for at, n := range numbers {
		if n >= had {
			continue
		}
		err := r.before.ReadBlock(n, 0, before)
		if copy(after, before); at < len(written) {
			err = cmp.Or(err, r.after.ReadBlock(n, 0, after))
		}
		if err != nil {
			r.lost, r.failure = true, err
			return nil
		}
		delta = history.AppendDelta(delta, n, before, within(r.after.Size(), n, after))
	}
	return &pb.EntryHistory{Time: r.now().UnixNano(), Delta: s2.Encode(nil, delta)}
}

// within clears the bytes of a block that are beyond the end of its database.
func within(size int64, n uint32, block []byte) []byte {
	clear(block[min(max(size-int64(n)*pages.BlockSize, 0), pages.BlockSize):])
	return block
}

// done reports whether the history needs no further entry.
func (r *recording) done() bool { return r.lost || r.cut == pages.Blocks(r.before.Size()) }

// commit completes the history of the last entry.
func (r *recording) commit(h *pb.EntryHistory) *pb.EntryHistory {
	if r.lost {
		return &pb.EntryHistory{Time: r.now().UnixNano(), Lost: true}
	}
	h.Began = r.began
	return h
}

// record adds an applied entry to this replica's history. commit is nil unless the entry has one.
// The entry's blocks are changed.
func (f *fsm) record(l *raft.Log, e *pb.DatabaseEntry, before pages.State, commit *pb.ChangeCommit) {
	h := e.GetHistory()
	if h == nil && commit == nil {
		return
	}
	c := &pb.DatabaseChange{Index: l.Index, Time: h.GetTime(), ProviderId: e.GetProviderId(), Name: e.GetName(), Commit: commit}
	if h == nil { // its leader has data format 2
		c.Time = cmp.Or(l.AppendedAt, time.Now()).UnixNano()
	}
	size, err := s2.DecodedLen(h.GetDelta())
	if err == nil && size <= mostDelta {
		f.delta, err = s2.Decode(f.delta[:cap(f.delta)], h.GetDelta())
	}
	lost := err != nil || size > mostDelta || h.GetLost()
	for b := e.GetBlocks(); len(b) > 0 && !lost; b = b[record:] {
		n, block := binary.BigEndian.Uint32(b), b[4:record]
		if commit != nil {
			block = within(commit.GetSize(), n, block)
		}
		if n >= pages.Blocks(before.Size) {
			f.delta = history.AppendDelta(f.delta, n, nil, block)
		}
	}
	if !lost {
		c.Delta = f.delta
	}
	if commit != nil {
		if commit.Lost = lost; !lost {
			commit.Began = h.GetBegan()
		}
	}
	f.history.Load().Append(c)
}

func changeCommit(before, after pages.State, owner string) *pb.ChangeCommit {
	c := &pb.ChangeCommit{SizeBefore: before.Size, Size: after.Size, SumBefore: before.Sum, Sum: after.Sum}
	if before.Size == 0 || after.Size == 0 {
		c.Owner = owner
	}
	return c
}
