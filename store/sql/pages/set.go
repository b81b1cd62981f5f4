package pages

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// BlockSize is the size of a block, which is also SQLite's usual page size.
const BlockSize = 4096

// inMemory is the number of blocks that a set holds before it uses a file.
const inMemory = 256

// cachedBlocks is how many blocks of that file may stay unwritten: 16 MiB. The kernel would write
// all of a large one at once after some time, and hold up the syncs of all logs.
const cachedBlocks = 4096

type block = [BlockSize]byte

// spare holds blocks with any content. Even the smallest transaction needs five.
var spare = sync.Pool{New: func() any { return new(block) }}

func spareBlock() *block { return spare.Get().(*block) } //nolint:forcetypeassert // the pool has nothing else

// Blocks returns the number of blocks of a file.
func Blocks(size int64) uint32 { return uint32((size + BlockSize - 1) / BlockSize) }

// set holds blocks by their number. Reads may be concurrent.
type set struct {
	dir   string            // for the file
	slots map[uint32]uint32 // the first slots are in memory, the others in the file
	// The blocks below run are in the slots with their own numbers, and not in slots. So a file that
	// is written in order needs no map, which would take 4 MiB for each GiB.
	run    uint32
	used   uint32
	free   []uint32 // slots of deleted blocks
	memory []*block
	file   *os.File
	name   string // of the file, if it couldn't be deleted while it is open
	// The checksums of the slots in the file. Those that were written in parts have none.
	checksums []uint32
}

func (s *set) slot(n uint32) (uint32, bool) {
	if n < s.run {
		return n, true
	}
	slot, ok := s.slots[n]
	return slot, ok
}

func (s *set) has(n uint32) bool {
	_, ok := s.slot(n)
	return ok
}

// numbers yields the numbers of the blocks, in any order.
func (s *set) numbers(yield func(uint32) bool) {
	for n := range s.run {
		if !yield(n) {
			return
		}
	}
	maps.Keys(s.slots)(yield)
}

// read reads from a block, and reports whether the set has it.
func (s *set) read(n uint32, offset int, to []byte) (bool, error) {
	slot, ok := s.slot(n)
	switch {
	case !ok:
		return false, nil
	case slot < inMemory:
		copy(to, s.memory[slot][offset:])
		return true, nil
	}
	return true, s.readFile(slot-inMemory, offset, to)
}

var errTemporary = errors.New("a temporary file doesn't contain what was written to it; check the disk, and try it again")

func (s *set) readFile(at uint32, offset int, to []byte) error {
	if s.checksums[at] == Unknown {
		_, err := s.file.ReadAt(to, int64(at)*BlockSize+int64(offset))
		return err
	}
	whole := spareBlock()
	defer spare.Put(whole)
	if _, err := s.file.ReadAt(whole[:], int64(at)*BlockSize); err != nil {
		return err
	}
	if Checksum(whole[:]) != s.checksums[at] {
		return errTemporary
	}
	copy(to, whole[offset:])
	return nil
}

// write writes to a block. A new one must be written as a whole.
func (s *set) write(n uint32, offset int, from []byte) error {
	slot, ok := s.slot(n)
	switch last := len(s.free) - 1; {
	case ok:
	case last >= 0:
		slot, s.free = s.free[last], s.free[:last]
	default:
		slot = s.used
		if err := s.grow(); err != nil {
			return err
		}
	}
	if slot < inMemory {
		copy(s.memory[slot][offset:], from)
	} else if err := s.writeFile(slot-inMemory, offset, from); err != nil {
		return err
	}
	switch {
	case ok:
	case n == s.run && slot == n:
		s.run++
	default:
		s.slots[n] = slot
	}
	return nil
}

func (s *set) writeFile(at uint32, offset int, from []byte) error {
	if int(at) == len(s.checksums) && at >= cachedBlocks && at%syncBlocks == 0 {
		atomicfile.BeginFlush(s.file, int64(at-cachedBlocks)*BlockSize, syncBlocks*BlockSize)
	}
	for int(at) >= len(s.checksums) {
		s.checksums = append(s.checksums, Unknown)
	}
	if s.checksums[at] = Unknown; len(from) == BlockSize {
		s.checksums[at] = Checksum(from)
	}
	_, err := s.file.WriteAt(from, int64(at)*BlockSize+int64(offset))
	return err
}

func (s *set) grow() error {
	switch {
	case s.used < inMemory:
		s.memory = append(s.memory, spareBlock())
	case s.file == nil:
		f, err := os.CreateTemp(s.dir, "temporary-*")
		if err != nil {
			return fmt.Errorf("create a temporary file: %w", err)
		}
		if s.file = f; os.Remove(f.Name()) != nil {
			s.name = f.Name()
		}
	}
	if s.slots == nil {
		s.slots = map[uint32]uint32{}
	}
	s.used++
	return nil
}

// cut deletes the blocks from a number on.
func (s *set) cut(first uint32) {
	for ; s.run > first; s.run-- {
		s.free = append(s.free, s.run-1)
	}
	for n := range s.slots {
		if n >= first {
			s.drop(n)
		}
	}
}

// drop deletes a block that the set has.
func (s *set) drop(n uint32) {
	for ; s.run > n; s.run-- {
		s.slots[s.run-1] = s.run - 1
	}
	s.free = append(s.free, s.slots[n])
	delete(s.slots, n)
}

// discard gives the room of some blocks in the file back. Reading them fails afterwards.
func (s *set) discard(numbers []uint32) {
	var places []uint32
	for _, n := range numbers {
		if slot, ok := s.slot(n); ok && slot >= inMemory {
			places, s.checksums[slot-inMemory] = append(places, slot-inMemory), ^emptyChecksum
		}
	}
	for slices.Sort(places); len(places) > 0; {
		count := 1
		for count < len(places) && places[count] == places[count-1]+1 {
			count++
		}
		atomicfile.Free(s.file, int64(places[0])*BlockSize, int64(count)*BlockSize)
		places = places[count:]
	}
}

// close frees all blocks, and deletes the file.
func (s *set) close() error {
	for _, b := range s.memory {
		spare.Put(b)
	}
	defer func() { *s = set{dir: s.dir} }()
	if s.file == nil {
		return nil
	}
	shrink(s.file)
	err := s.file.Close()
	if s.name != "" {
		err = errors.Join(err, os.Remove(s.name))
	}
	return err
}
