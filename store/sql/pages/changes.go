package pages

import (
	"cmp"
	"errors"
	"io"
	"slices"
)

// Reader is a database at one moment.
type Reader interface {
	// Size returns the size in bytes.
	Size() int64
	// ReadBlock fills to from a block, beginning at an offset in it. Bytes beyond the end are zero.
	ReadBlock(n uint32, offset int, to []byte) error
}

// Changes is a file that consists of a base and what was written on top of it. Reads may be
// concurrent.
type Changes struct {
	base    Reader // nil for none
	written set
	size    int64
}

// NewChanges returns a file with the content of base, or an empty one if that is nil. dir is for a
// temporary file.
func NewChanges(base Reader, dir string) *Changes {
	c := &Changes{base: base, written: set{dir: dir}}
	if base != nil {
		c.size = base.Size()
	}
	return c
}

// Size implements [Reader].
func (c *Changes) Size() int64 { return c.size }

// Len returns the most blocks that it has held at a time.
func (c *Changes) Len() int { return int(c.written.used) }

// Written returns the numbers of the written blocks in ascending order.
func (c *Changes) Written() []uint32 {
	all := slices.AppendSeq(make([]uint32, 0, int(c.written.run)+len(c.written.slots)), c.written.numbers)
	slices.Sort(all)
	return all
}

// Overlay reads from a block like ReadBlock, but only if it was written. It reports whether it was.
func (c *Changes) Overlay(n uint32, offset int, to []byte) (bool, error) {
	return c.written.read(n, offset, to)
}

// ReadBlock implements [Reader].
func (c *Changes) ReadBlock(n uint32, offset int, to []byte) error {
	if ok, err := c.written.read(n, offset, to); ok {
		return err
	}
	if c.base == nil {
		clear(to)
		return nil
	}
	return c.base.ReadBlock(n, offset, to)
}

// ReadAt implements [io.ReaderAt].
func (c *Changes) ReadAt(to []byte, at int64) (n int, err error) {
	for n < len(to) {
		if at >= c.size {
			return n, io.EOF
		}
		offset := int(at % BlockSize)
		length := int(min(int64(len(to)-n), int64(BlockSize-offset), c.size-at))
		if err := c.ReadBlock(uint32(at/BlockSize), offset, to[n:n+length]); err != nil {
			return n, err
		}
		n, at = n+length, at+int64(length)
	}
	return n, nil
}

// WriteAt implements [io.WriterAt].
func (c *Changes) WriteAt(from []byte, at int64) (n int, err error) {
	for n < len(from) {
		block, offset := uint32(at/BlockSize), int(at%BlockSize)
		length := min(len(from)-n, BlockSize-offset)
		if length < BlockSize && !c.written.has(block) {
			if err := c.copyBlock(block); err != nil {
				return n, err
			}
		}
		if err := c.written.write(block, offset, from[n:n+length]); err != nil {
			return n, err
		}
		n, at = n+length, at+int64(length)
		c.size = max(c.size, at)
	}
	return n, nil
}

var emptyBlock [BlockSize]byte

// copyBlock writes a block with the content that it has.
func (c *Changes) copyBlock(n uint32) error {
	if c.base == nil {
		return c.written.write(n, 0, emptyBlock[:])
	}
	whole := make([]byte, BlockSize)
	if err := c.base.ReadBlock(n, 0, whole); err != nil {
		return err
	}
	return c.written.write(n, 0, whole)
}

// Truncate sets the size. If the file grows again, the content of unwritten bytes is unspecified.
func (c *Changes) Truncate(size int64) {
	if size < c.size {
		c.written.cut(Blocks(size))
	}
	c.size = size
}

// Add applies the changes of a later transaction.
func (c *Changes) Add(later *Changes) error {
	whole := spareBlock()
	defer spare.Put(whole)
	for n := range later.written.numbers {
		if _, err := later.written.read(n, 0, whole[:]); err != nil {
			return err
		}
		if err := c.written.write(n, 0, whole[:]); err != nil {
			return err
		}
	}
	c.Truncate(later.size)
	return nil
}

// Difference returns the changes that turn one file into another. They have the first block, and
// those that can't be read in the old file. more is called before each further block.
func Difference(old, wanted Reader, dir string, more func() error) (_ *Changes, err error) {
	c, own, theirs := NewChanges(nil, dir), new(block), new(block)
	c.size = wanted.Size()
	for n := range Blocks(c.size) {
		err = wanted.ReadBlock(n, 0, own[:])
		if err == nil && (n == 0 || n >= Blocks(old.Size()) || old.ReadBlock(n, 0, theirs[:]) != nil || *own != *theirs) {
			err = cmp.Or(more(), c.written.write(n, 0, own[:]))
		}
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// Discard gives the room of written blocks back to the file system. They must not be read again.
func (c *Changes) Discard(numbers []uint32) { c.written.discard(numbers) }

// Base returns what the changes were written on top of.
func (c *Changes) Base() Reader { return c.base }

// Detach drops the base, so that only the written blocks remain.
func (c *Changes) Detach() { c.base = nil }

// Close frees the blocks. It is optional unless there were more than 256, which need a file.
func (c *Changes) Close() error { return c.written.close() }
