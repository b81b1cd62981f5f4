package history

import (
	"errors"
	"io"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

var errSum = errors.New("the result differs from what the database was")

// Image is a database that is built from deltas.
type Image struct {
	// Owner is the app or instance against whose quota the database counted, if that is known.
	Owner string

	space *workspace
	base  pages.Reader // has the blocks without a slot; nil for zeros
	slots []uint32     // by the number of the block
	limit uint32       // the blocks that the present commit may change

	// What the database should be like.
	size int64
	sum  uint64
}

// apply applies the delta of a commit, or of a piece of the last commit.
func (i *Image) apply(c *pb.DatabaseChange) error {
	if commit := c.GetCommit(); commit != nil {
		i.limit = pages.Blocks(max(commit.GetSizeBefore(), commit.GetSize(), 0))
	}
	return applyDelta(c.GetDelta(), i.edit)
}

func (i *Image) edit(n uint64) (block []byte, err error) {
	if n >= uint64(i.limit) {
		return nil, errDelta
	}
	if missing := int(n) + 1 - len(i.slots); missing > 0 {
		i.slots = append(i.slots, make([]uint32, missing)...)
	}
	if i.slots[n] != 0 {
		return i.space.edit(i.slots[n])
	}
	if i.slots[n], block, err = i.space.add(); err == nil && i.base != nil {
		err = i.base.ReadBlock(uint32(n), 0, block)
	}
	return block, err
}

// clear frees all blocks.
func (i *Image) clear() {
	for _, slot := range i.slots {
		if slot != 0 {
			i.space.free = append(i.space.free, slot)
		}
	}
	i.slots = nil
}

// check reads the image, and returns an error unless it has the sum that it should have.
func (i *Image) check() error {
	sum, err := pages.Sum(i)
	if err == nil && sum != i.sum {
		return errSum
	}
	return err
}

// Size implements [pages.Reader]. It is 0 if the database didn't exist.
func (i *Image) Size() int64 { return i.size }

// ReadBlock implements [pages.Reader].
func (i *Image) ReadBlock(n uint32, offset int, to []byte) error {
	switch {
	case int(n) < len(i.slots) && i.slots[n] != 0:
		return i.space.read(i.slots[n], offset, to)
	case i.base != nil:
		return i.base.ReadBlock(n, offset, to)
	}
	clear(to)
	return nil
}

// File returns the image as an SQLite file.
func (i *Image) File() io.Reader { return io.NewSectionReader(pages.NewChanges(i, ""), 0, i.size) }

// MoveTo writes the image as an SQLite file, and frees its room meanwhile. It is useless
// afterwards.
func (i *Image) MoveTo(w io.Writer, buffer []byte) error {
	file, freed := i.File(), 0
	for at := int64(0); at < i.size; {
		n, err := io.ReadFull(file, buffer[:min(int64(len(buffer)), i.size-at)])
		if at += int64(n); err == nil {
			_, err = w.Write(buffer[:n])
		}
		if err != nil {
			return err
		}
		done := min(int(at/pages.BlockSize), len(i.slots))
		i.space.discard(i.slots[freed:done])
		freed = done
	}
	return nil
}
