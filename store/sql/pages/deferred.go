package pages

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"sort"
)

// Deferred describes blocks of a commit that are in another file. They are read from there until
// [File.Settle] has moved them, so applying a large commit takes no time.
type Deferred struct {
	From io.ReaderAt
	// The position of the first block in From, and the distance between two.
	First, Stride int64
	// The numbers ascend. None is 0, or that of a block that is only partly within the file.
	Numbers, Checksums []uint32

	before  State
	earlier []uint32 // the checksums of what the disk still has
	moved   []bool
	next    int   // all before it are moved
	failure error // of a write
}

const (
	// settleBlocks is how many blocks are moved while others wait for the file, and syncBlocks how
	// many may wait for the disk, where they delay the syncs of all logs.
	settleBlocks = 64
	syncBlocks   = 4 * settleBlocks
)

// deferLocked makes the blocks part of the file.
func (f *File) deferLocked(d *Deferred) {
	d.before, d.earlier, d.moved = f.now, make([]uint32, len(d.Numbers)), make([]bool, len(d.Numbers))
	for at, n := range d.Numbers {
		d.earlier[at] = f.checksums[n]
		f.setChecksumLocked(n, d.Checksums[at])
		if f.faults.forget(n); f.watch != nil {
			f.watch.written[n] = true
		}
	}
	f.deferred = d
}

// find returns the place of a block, and reports whether it still has to be moved. d may be nil.
func (d *Deferred) find(n uint32) (at int, waits bool) {
	if d == nil {
		return 0, false
	}
	at, waits = slices.BinarySearch(d.Numbers, n)
	return at, waits && !d.moved[at]
}

// Unsettled reports whether the file needs another one.
func (f *File) Unsettled() bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.deferred != nil
}

// Settle moves the deferred blocks into the file, a few at a time. It calls rest in between. After
// an error, the file must not be used.
func (f *File) Settle(rest func()) error {
	for moved := settleBlocks; f.Unsettled(); moved += settleBlocks {
		f.mu.Lock()
		err := f.settleLocked(settleBlocks)
		if f.mu.Unlock(); err == nil && moved%syncBlocks == 0 {
			err = f.Sync()
			rest()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *File) settleLocked(most int) error {
	d := f.deferred
	if d == nil {
		return nil
	}
	blocks := newRun(f.disk)
	for ; most > 0 && d.next < len(d.Numbers) && d.failure == nil; most, d.next = most-1, d.next+1 {
		f.moveLocked(d.Numbers[d.next], blocks)
	}
	if d.failure = cmp.Or(d.failure, blocks.close()); d.failure == nil && d.next == len(d.Numbers) {
		f.deferred = nil
	}
	return d.failure
}

// settleBlockLocked moves one block, before something else happens to it.
func (f *File) settleBlockLocked(n uint32) {
	if _, waits := f.deferred.find(n); waits {
		blocks := newRun(f.disk)
		f.moveLocked(n, blocks)
		f.deferred.failure = cmp.Or(f.deferred.failure, blocks.close())
	}
}

func (f *File) moveLocked(n uint32, to *run) {
	d := f.deferred
	at, waits := d.find(n)
	if !waits {
		return
	}
	whole := spareBlock()
	defer spare.Put(whole)
	older := sort.Search(len(f.generations), func(g int) bool { return !d.follows(f.generations[g]) })
	f.saveForLocked(older, n, func(to []byte) error { return f.readEarlierLocked(at, to) })
	err := f.readDiskLocked(n, whole[:])
	_, damaged := errors.AsType[*DamageError](err)
	switch d.moved[at] = true; {
	case err == nil:
		d.failure = cmp.Or(d.failure, to.moveTo(n))
		to.add(whole[:])
	case !damaged: // a damaged block is healed like any other
		d.failure = cmp.Or(d.failure, err)
	}
}

// follows reports whether the commit came after the state of some views.
func (d *Deferred) follows(g *generation) bool { return g.State.Transactions <= d.before.Transactions }

// readEarlierLocked reads the whole block that a deferred one will replace.
func (f *File) readEarlierLocked(at int, to []byte) error {
	n := f.deferred.Numbers[at]
	if _, err := f.disk.ReadAt(to, int64(n)*BlockSize); err != nil {
		return err
	}
	if Checksum(to) != f.deferred.earlier[at] {
		return f.damagef("block %d didn't match its checksum", n)
	}
	return nil
}
