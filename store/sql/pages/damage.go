package pages

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// DamageError says why a file can't be read.
type DamageError struct{ Cause string }

func (e *DamageError) Error() string { return e.Cause }

// ErrAhead is returned for a block that doesn't match its checksum before [File.CatchUp].
var ErrAhead = errors.New("the block may belong to a transaction that isn't applied yet")

// faults holds what is known to be wrong with a file. Readers add to it, so it has its own lock.
type faults struct {
	tell  func(*DamageError)
	first atomic.Pointer[DamageError] // nil while the file is good

	mu       sync.Mutex      // guards the fields below; a leaf
	bad      map[uint32]bool // blocks that don't match their checksums
	disputed map[uint32]bool // blocks whose checksums may be wrong
}

func (f *File) damagef(format string, args ...any) *DamageError {
	return &DamageError{Cause: f.disk.name + ": " + fmt.Sprintf(format, args...)}
}

// raise makes the file damaged.
func (s *faults) raise(why *DamageError) {
	if s.first.CompareAndSwap(nil, why) && s.tell != nil {
		s.tell(why)
	}
}

// add records a bad block, and returns why.
func (s *faults) add(n uint32, why *DamageError) error {
	s.set(&s.bad, n, true)
	s.raise(why)
	return why
}

func (s *faults) set(blocks *map[uint32]bool, n uint32, is bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !is:
		delete(*blocks, n)
	case *blocks == nil:
		*blocks = map[uint32]bool{n: true}
	default:
		(*blocks)[n] = true
	}
}

// forget is called for a block that a transaction has written or dropped.
func (s *faults) forget(n uint32) {
	if s.first.Load() != nil {
		s.set(&s.bad, n, false)
		s.set(&s.disputed, n, false)
	}
}

func (s *faults) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bad, s.disputed = nil, nil
	s.first.Store(nil)
}

// Damage returns the first damage that was found, or nil if the file is good as far as is known.
// Each time that the file becomes damaged, the result is a new value.
func (f *File) Damage() *DamageError { return f.faults.first.Load() }

// Distrust makes the file damaged until [File.Recover], for a reason that it can't see itself.
func (f *File) Distrust(cause string, disputed []uint32) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	for _, n := range disputed {
		f.faults.set(&f.faults.disputed, n, n < Blocks(f.now.Size))
	}
	f.faults.raise(&DamageError{Cause: cause})
}

// Bad returns the checksums of the blocks that were found not to match them.
func (f *File) Bad() map[uint32]uint32 {
	f.mu.RLock()
	defer f.mu.RUnlock()
	f.faults.mu.Lock()
	defer f.faults.mu.Unlock()
	all := make(map[uint32]uint32, len(f.faults.bad))
	for n := range f.faults.bad {
		all[n] = f.checksums[n]
	}
	return all
}

// Disputed returns the blocks for which [Watch.Decide] has found no decision, in ascending order.
func (f *File) Disputed() []uint32 {
	f.faults.mu.Lock()
	defer f.faults.mu.Unlock()
	return slices.Sorted(maps.Keys(f.faults.disputed))
}

// Check reads a whole block from the disk, even if others are damaged, and returns the checksum
// that it should have. Beyond the end of the file, it returns zeros and [Unknown].
func (f *File) Check(n uint32, to []byte) (checksum uint32, _ error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if n >= Blocks(f.now.Size) {
		clear(to)
		return Unknown, nil
	}
	err := f.readDiskLocked(n, to)
	if err == nil && f.Damage() != nil {
		f.faults.set(&f.faults.bad, n, false)
	}
	return f.checksums[n], err
}

// CheckPath makes sure that the file's path still leads to it, and that it has the right size. If
// the path was deleted or leads to another file, it writes the good blocks there and uses that one.
// The file is then damaged, so that its owner checks all of it.
func (f *File) CheckPath() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.disk == nil {
		return nil
	}
	disk, err := f.disk.use()
	if err != nil {
		return err
	}
	defer f.disk.done()
	return f.checkPathLocked(disk)
}

// checkOpenPath is like CheckPath, but doesn't open the file.
func (f *File) checkOpenPath() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	disk := f.disk.useIfOpen()
	if disk == nil {
		return nil
	}
	defer f.disk.done()
	return f.checkPathLocked(disk)
}

func (f *File) checkPathLocked(disk *os.File) error {
	switch size, moved, err := statBoth(disk); {
	case err != nil:
		return err
	case moved:
		f.faults.raise(f.damagef(wasMoved))
		return f.relinkLocked()
	case size != f.now.Size:
		f.faults.raise(f.damagef("the file has %d bytes instead of %d", size, f.now.Size))
		return f.disk.Truncate(f.now.Size)
	}
	return nil
}

func (f *File) relinkLocked() error {
	to, err := os.OpenFile(f.disk.Name(), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	whole := make([]byte, BlockSize)
	for n := uint32(0); n < Blocks(f.now.Size) && err == nil; n++ {
		if f.readDiskLocked(n, whole) == nil {
			_, err = to.WriteAt(whole, int64(n)*BlockSize)
		}
	}
	if err := errors.Join(err, to.Truncate(f.now.Size), atomicfile.Sync(to)); err != nil {
		return errors.Join(err, to.Close())
	}
	return f.disk.swap(to)
}

// Mend writes a block if it matches its checksum, and reports whether it does.
func (f *File) Mend(n uint32, block []byte) (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mendLocked(n, block)
}

func (f *File) mendLocked(n uint32, block []byte) (bool, error) {
	if n >= Blocks(f.now.Size) || len(block) != BlockSize || Checksum(block) != f.checksums[n] {
		return false, nil
	}
	f.settleBlockLocked(n)
	if _, err := f.disk.WriteAt(block[:lengthOf(n, f.now.Size)], int64(n)*BlockSize); err != nil {
		return false, err
	}
	f.faults.set(&f.faults.bad, n, false)
	return true, nil
}

// Recover ends the damage if no block is bad or disputed, and reports whether the file is good.
// The caller must have checked all blocks since the damage began.
func (f *File) Recover() (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false, os.ErrClosed
	}
	if first := f.disk.first.Load(); first != nil && f.faults.bad[0] { // the write lock excludes those who add faults
		if _, err := f.mendLocked(0, first[:]); err != nil {
			return false, err
		}
	}
	if err := f.checkFirstLocked(); err != nil || len(f.faults.bad)+len(f.faults.disputed) > 0 {
		return false, err
	}
	f.faults.clear()
	return true, nil
}
