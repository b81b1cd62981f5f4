package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"
)

// scratch is the temporary file with the blocks that a guest has written. The first write creates
// it. Blocks are numbered from 1.
type scratch struct {
	hooks *hooks
	quota *quota

	dir  string
	file *os.File
	last uint32   // number of blocks in the file
	free []uint32 // of these
	full func() bool
}

const (
	blockSize = 4 << 10
	// slotCost is what a block of a file counts towards the limit although nothing was written to
	// it, so that huge sparse files end somewhere.
	slotCost = blockSize / 64
	// piece is how much is read or written before other guests get their turn.
	piece = 64 << 10
)

// growth is the number of blocks after which the host's disk is checked again.
const growth = 1 << 20 / blockSize

// read fills b, which must not reach beyond the end of the file.
func (s *scratch) read(c *content, b []byte, at int64) error {
	for len(b) > 0 {
		place, size := c.run(at, min(int64(len(b)), piece))
		if place != 0 {
			if err := s.readBlocks(b[:size], place, at%blockSize); err != nil {
				return err
			}
		} else if c.packed != nil {
			if err := c.packed.read(b[:size], at, c.intact); err != nil {
				return err
			}
		} else {
			clear(b[:size])
		}
		b, at = b[size:], at+size
		if len(b) > 0 {
			s.hooks.yield()
		}
	}
	return nil
}

// write writes b, and makes the file larger if necessary. It returns how much was written.
func (s *scratch) write(c *content, b []byte, at int64) (written int, err error) {
	for len(b) > 0 {
		size := min(int64(len(b)), piece-at%piece)
		if err := s.writePiece(c, b[:size], at); err != nil {
			return written, err
		}
		c.size = max(c.size, at+size)
		b, at, written = b[size:], at+size, written+int(size)
		if len(b) > 0 {
			s.hooks.yield()
		}
	}
	return written, nil
}

func (s *scratch) writePiece(c *content, b []byte, at int64) error {
	if err := s.slots(c, at+int64(len(b))); err != nil {
		return err
	}
	for len(b) > 0 {
		place, size := c.run(at, int64(len(b)))
		var err error
		if place == 0 {
			size, err = s.writeNew(c, b[:size], at)
		} else {
			err = s.writeBlocks(b[:size], place, at%blockSize)
		}
		if err != nil {
			return err
		}
		b, at = b[size:], at+size
	}
	return nil
}

// writeNew writes a part of a file that has no blocks yet, or its beginning if there are not enough
// free blocks side by side. Other bytes in these blocks keep their values.
func (s *scratch) writeNew(c *content, b []byte, at int64) (written int64, err error) {
	first, last := at/blockSize, (at+int64(len(b))-1)/blockSize
	place, count, err := s.allocate(last - first + 1)
	if err != nil {
		return 0, err
	}
	before := at % blockSize
	written = min(int64(len(b)), count*blockSize-before)
	if before == 0 && written == count*blockSize {
		err = s.writeBlocks(b[:written], place, 0)
	} else {
		whole := buffers.Get().(*[piece]byte) //nolint:forcetypeassert // it holds nothing else
		defer buffers.Put(whole)
		blocks := whole[:count*blockSize]
		clear(blocks)
		if c.packed != nil {
			err = c.packed.read(blocks, first*blockSize, c.intact)
		}
		copy(blocks[before:], b[:written])
		if err == nil {
			err = s.writeBlocks(blocks, place, 0)
		}
	}
	if err != nil {
		s.release(place, count)
		return 0, err
	}
	for n := range count {
		c.blocks[first+n] = place + uint32(n)
	}
	return written, nil
}

var buffers = sync.Pool{New: func() any { return new([piece]byte) }}

// slots makes room for the places of a file's blocks.
func (s *scratch) slots(c *content, size int64) error {
	need := int((size + blockSize - 1) / blockSize)
	if need <= len(c.blocks) {
		return nil
	}
	if err := s.quota.charge(int64(need-len(c.blocks)) * slotCost); err != nil {
		return err
	}
	had := len(c.blocks)
	c.blocks = slices.Grow(c.blocks, need-had)[:need]
	clear(c.blocks[had:])
	return nil
}

// resize changes the size of a file. New bytes are zeros.
func (s *scratch) resize(c *content, size int64) error {
	switch {
	case size < c.size:
		if rest := size % blockSize; rest > 0 && c.block(size/blockSize) != 0 {
			var zeros [blockSize]byte
			if err := s.writeBlocks(zeros[rest:], c.block(size/blockSize), rest); err != nil {
				return err
			}
		}
		s.truncate(c, size)
	case size > c.size:
		if err := s.slots(c, size); err != nil {
			return err
		}
		c.size = size
	}
	return nil
}

// truncate frees the blocks beyond a size.
func (s *scratch) truncate(c *content, size int64) {
	c.size, c.intact = size, min(c.intact, size)
	keep := int((size + blockSize - 1) / blockSize)
	if keep >= len(c.blocks) {
		return
	}
	for n := len(c.blocks) - 1; n >= keep; n-- { // in this order, the next file gets them side by side
		if place := c.blocks[n]; place != 0 {
			c.blocks[n] = 0
			s.release(place, 1)
		}
		if n%1024 == 0 {
			s.hooks.yield()
		}
	}
	s.quota.refund(int64(len(c.blocks)-keep) * slotCost)
	if c.blocks = c.blocks[:keep]; keep == 0 {
		c.blocks = nil
	}
}

// allocate returns up to count free blocks that follow each other.
func (s *scratch) allocate(count int64) (place uint32, got int64, err error) {
	if err := s.quota.charge(blockSize); err != nil {
		return 0, 0, err
	}
	if place, err = s.take(); err != nil {
		s.quota.refund(blockSize)
		return 0, 0, err
	}
	for got = 1; got < count && s.quota.charge(blockSize) == nil; got++ {
		if !s.extend(place + uint32(got)) {
			s.quota.refund(blockSize)
			break
		}
	}
	return place, got, nil
}

// take returns a block with any content.
func (s *scratch) take() (uint32, error) {
	if n := len(s.free); n > 0 {
		block := s.free[n-1]
		s.free = s.free[:n-1]
		return block, nil
	}
	if s.last%growth == 0 && s.full != nil && s.full() {
		return 0, ErrNoSpace
	}
	s.last++
	return s.last, nil
}

// extend allocates a certain block if it can, so that consecutive blocks can be written at once.
func (s *scratch) extend(block uint32) bool {
	if n := len(s.free); n > 0 && s.free[n-1] == block {
		s.free = s.free[:n-1]
		return true
	}
	if block != s.last+1 || s.last%growth == 0 {
		return false
	}
	s.last++
	return true
}

// release makes blocks available again. If none is in use, it returns the space to the host.
func (s *scratch) release(place uint32, count int64) {
	for n := count - 1; n >= 0; n-- {
		s.free = append(s.free, place+uint32(n))
	}
	if len(s.free) == int(s.last) && s.file != nil && s.file.Truncate(0) == nil {
		s.last, s.free = 0, nil
	}
	s.quota.refund(count * blockSize)
}

func (s *scratch) readBlocks(b []byte, block uint32, at int64) error {
	if _, err := s.file.ReadAt(b, offset(block, at)); err != nil {
		return ErrIO
	}
	return nil
}

func (s *scratch) writeBlocks(b []byte, block uint32, at int64) error {
	if s.file == nil {
		file, err := os.CreateTemp(s.dir, "scratch-*")
		if err != nil {
			return ErrIO
		}
		s.file = file
		_ = os.Remove(file.Name()) // Windows removes only closed files; see close
	}
	if _, err := s.file.WriteAt(b, offset(block, at)); err != nil {
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			return ErrNoSpace
		}
		return ErrIO
	}
	return nil
}

func offset(block uint32, at int64) int64 { return int64(block-1)*blockSize + at }

func (s *scratch) close() error {
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	if removed := os.Remove(s.file.Name()); !errors.Is(removed, fs.ErrNotExist) {
		err = errors.Join(err, removed)
	}
	s.file = nil
	if err != nil {
		return fmt.Errorf("remove a guest's files: %w", err)
	}
	return nil
}

// content is the content of a regular file: blocks that the guest has written, on top of the packed
// file.
type content struct {
	size   int64
	packed *entry
	intact int64 // the packed file shows through up to here
	// blocks has the places of blocks in the scratch file, or 0 for those that were not written. It
	// may be shorter than the file.
	blocks []uint32
}

func (c *content) block(n int64) uint32 {
	if n < int64(len(c.blocks)) {
		return c.blocks[n]
	}
	return 0
}

// run returns how many bytes from a position on, up to most, have the same kind of place: written
// blocks that follow each other in the scratch file, or none.
func (c *content) run(at, most int64) (place uint32, size int64) {
	first := at / blockSize
	place = c.block(first)
	size = blockSize - at%blockSize
	for n := int64(1); size < most; n++ {
		next := c.block(first + n)
		if place == 0 && next != 0 || place != 0 && next != place+uint32(n) {
			break
		}
		size += blockSize
	}
	return place, min(size, most)
}
