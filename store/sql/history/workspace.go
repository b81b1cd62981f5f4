package history

import (
	"fmt"
	"os"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// cachedBlocks is how many blocks the workspace of images has in memory: 32 MiB.
const cachedBlocks = 8192

// workspace holds the blocks of images, in numbered slots from 1. What doesn't fit into memory is
// in one temporary file, however many databases there are.
type workspace struct {
	dir    string
	file   *os.File // nil until it is needed
	name   string   // of the file, if it couldn't be deleted while it is open
	used   uint32
	free   []uint32
	lines  []line // each slot has one place here
	cached uint32 // the most lines
}

type line struct {
	slot  uint32
	block *[pages.BlockSize]byte
}

// add returns a new slot, and its block of zeros. The block is valid until the next call.
func (w *workspace) add() (slot uint32, block []byte, err error) {
	if last := len(w.free) - 1; last >= 0 {
		slot, w.free = w.free[last], w.free[:last]
	} else {
		w.used++
		if slot = w.used; slot <= w.cached {
			w.lines = append(w.lines, line{})
		}
	}
	block, err = w.claim(slot)
	clear(block)
	return slot, block, err
}

// edit returns the block of a slot, which the caller may change until the next call.
func (w *workspace) edit(slot uint32) ([]byte, error) {
	if l := &w.lines[(slot-1)%w.cached]; l.slot == slot {
		return l.block[:], nil
	}
	block, err := w.claim(slot)
	if err == nil {
		_, err = w.file.ReadAt(block, position(slot))
	}
	return block, err
}

// claim moves the block that is in a slot's place to the file, and returns that place.
func (w *workspace) claim(slot uint32) ([]byte, error) {
	l := &w.lines[(slot-1)%w.cached]
	if l.block == nil {
		l.block = new([pages.BlockSize]byte)
	} else if err := w.write(l); err != nil {
		return nil, fmt.Errorf("write a temporary file: %w", err)
	}
	l.slot = slot
	return l.block[:], nil
}

func (w *workspace) write(l *line) (err error) {
	if w.file == nil {
		if w.file, err = os.CreateTemp(w.dir, "temporary-*"); err != nil {
			return err
		}
		if os.Remove(w.file.Name()) != nil {
			w.name = w.file.Name()
		}
	}
	_, err = w.file.WriteAt(l.block[:], position(l.slot))
	return err
}

func (w *workspace) read(slot uint32, offset int, to []byte) (err error) {
	if l := &w.lines[(slot-1)%w.cached]; l.slot == slot {
		copy(to, l.block[offset:])
	} else {
		_, err = w.file.ReadAt(to, position(slot)+int64(offset))
	}
	return err
}

// discard frees the room of some slots in the file.
func (w *workspace) discard(slots []uint32) {
	for w.file != nil && len(slots) > 0 {
		run := 1
		for run < len(slots) && slots[0] != 0 && slots[run] == slots[run-1]+1 {
			run++
		}
		if slots[0] != 0 {
			atomicfile.Free(w.file, position(slots[0]), int64(run)*pages.BlockSize)
		}
		slots = slots[run:]
	}
}

func position(slot uint32) int64 { return int64(slot-1) * pages.BlockSize }

func (w *workspace) close() error {
	if w.file == nil {
		return nil
	}
	if err := w.file.Close(); err != nil || w.name == "" {
		return err
	}
	return os.Remove(w.name)
}
