package pages

import (
	"cmp"
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/internal/disktime"
)

// File is a database on disk, with the checksums of its blocks. It is safe for concurrent use.
type File struct {
	dir    string                // for temporary files
	shown  atomic.Pointer[State] // a copy of now, for those who must not wait
	faults faults

	mu          sync.RWMutex // guards the fields below; held while a transaction is applied
	disk        *Disk        // nil before the first transaction
	now         State
	checksums   []uint32      // of what the transactions have written, whatever the disk returns
	ahead       bool          // the disk may have blocks of transactions that will be applied again
	generations []*generation // of the open views, oldest first
	watch       *Watch        // nil for none
	deferred    *Deferred     // nil if all blocks are in the file
	closed      bool
}

// State describes a file after a transaction.
type State struct {
	Size         int64
	Transactions uint64 // increases with each change
	Epoch        uint64 // increases when the content is replaced, other than by changes that SQLite has made
	Sum          uint64 // of the blocks' checksums; files with the same content have the same
}

// NewFile returns an empty file. dir is for temporary files. tell is called when the file becomes
// damaged, and must not use it; nil for nobody.
func NewFile(dir string, tell func(*DamageError)) *File {
	f := &File{dir: dir, faults: faults{tell: tell}}
	f.shown.Store(&State{})
	return f
}

// Attach makes the file use one on disk, which must have the size. It takes over the checksums, one
// for each block.
//
// Unless the size is 0, the disk may have blocks of later transactions. So a block that doesn't
// match its checksum is no sign of damage before [File.CatchUp].
func (f *File) Attach(disk *Disk, size int64, transactions uint64, checksums []uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.disk, f.checksums, f.ahead = disk, checksums, size > 0
	f.now = State{Size: size, Transactions: transactions, Sum: SumOf(checksums)}
	f.showLocked()
	disk.owner.Store(f)
}

// CatchUp tells the file that all transactions were applied whose blocks may be on disk.
func (f *File) CatchUp() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ahead = false
}

// CheckFirst reads the first block, unless that is in memory. Each transaction changes that block,
// so a stale file becomes damaged. It returns an error if the file can't be opened.
func (f *File) CheckFirst() error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.checkFirstLocked()
}

func (f *File) checkFirstLocked() error {
	if f.ahead || f.now.Size == 0 {
		return nil
	}
	_, err := f.firstLocked()
	if _, recorded := errors.AsType[*DamageError](err); recorded {
		return nil
	}
	return err
}

// firstLocked returns the first block, which stays in memory while the file on disk is open.
func (f *File) firstLocked() (*block, error) {
	if first := f.disk.first.Load(); first != nil {
		f.disk.touch()
		return first, nil
	}
	if _, err := f.disk.use(); err != nil {
		return nil, err
	}
	defer f.disk.done()
	first := new(block)
	if err := f.readDiskLocked(0, first[:]); err != nil {
		return nil, err
	}
	f.disk.first.Store(first)
	return first, nil
}

func (f *File) showLocked() {
	now := f.now
	f.shown.Store(&now)
}

// State returns the current state.
func (f *File) State() State { return *f.shown.Load() }

// Checksums returns a copy of the current checksums, and the state that they belong to.
func (f *File) Checksums() ([]uint32, State) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return slices.Clone(f.checksums), f.now
}

// IsEmpty reports whether the file has a block with nothing but zeros, which may take no room.
func (f *File) IsEmpty(n uint32) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return int(n) < len(f.checksums) && f.checksums[n] == emptyChecksum
}

// ReadBlock reads from the current content, like [Reader.ReadBlock]. While any block of the file is
// damaged, it returns a [*DamageError].
func (f *File) ReadBlock(n uint32, offset int, to []byte) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if err := f.Damage(); err != nil {
		return err
	}
	return f.readLocked(n, offset, to)
}

func (f *File) readLocked(n uint32, offset int, to []byte) error {
	switch {
	case n >= Blocks(f.now.Size):
		clear(to)
	case n == 0:
		first, err := f.firstLocked()
		if err != nil {
			return err
		}
		copy(to, first[offset:])
	case len(to) == BlockSize:
		return f.readDiskLocked(n, to)
	default:
		whole := spareBlock()
		defer spare.Put(whole)
		if err := f.readDiskLocked(n, whole[:]); err != nil {
			return err
		}
		copy(to, whole[offset:])
	}
	return nil
}

// readDiskLocked reads and checks a whole block.
func (f *File) readDiskLocked(n uint32, to []byte) error {
	disk, err := f.disk.use()
	if err != nil { // as with too many open files, which is no damage
		return err
	}
	defer f.disk.done()
	from, position, length := io.ReaderAt(disk), int64(n)*BlockSize, int64(BlockSize)
	at, deferred := f.deferred.find(n)
	if deferred {
		from, position = f.deferred.From, f.deferred.First+int64(at)*f.deferred.Stride
	} else {
		length = lengthOf(n, f.now.Size)
	}
	read, err := disktime.Timed(from.ReadAt, to[:length], position)
	clear(to[read:])
	switch {
	case errors.Is(err, os.ErrClosed):
		return err
	case err != nil && !errors.Is(err, io.EOF):
		return f.faults.add(n, f.damagef("block %d can't be read: %v", n, err))
	case Checksum(to) == f.checksums[n]:
		return nil
	case f.ahead && !deferred:
		return ErrAhead
	case f.checksums[n] == Unknown:
		return f.faults.add(n, f.damagef("block %d is missing", n))
	}
	return f.faults.add(n, f.damagef("block %d doesn't match its checksum", n))
}

// lengthOf returns the bytes of a block that are part of a file.
func lengthOf(n uint32, size int64) int64 { return min(BlockSize, size-int64(n)*BlockSize) }

// Commit describes one or more transactions that are applied together.
type Commit struct {
	Size         int64 // of the file afterwards
	Transactions uint64
	Replaces     bool      // the content is that of another database
	Partial      bool      // it leaves some blocks as they are, and so also their damage
	Deferred     *Deferred // further blocks; nil for none
}

// WriteFunc writes a whole block. If block is nil, only its checksum is known, and the file is
// damaged until [File.Mend] gets the content.
type WriteFunc func(n, checksum uint32, block []byte) error

// Apply writes the blocks of a commit, which each passes to its argument. It doesn't sync. After an
// error, the file must not be used.
func (f *File) Apply(c Commit, each func(WriteFunc) error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	disk, err := f.disk.use()
	if err != nil {
		return err
	}
	defer f.disk.written()
	if c.Deferred != nil {
		if err := f.settleLocked(math.MaxInt); err != nil {
			return err
		}
	}
	if c.Replaces && !c.Partial {
		f.faults.clear()
	} else if err := f.checkFirstLocked(); err != nil { // afterwards, that block wouldn't show a stale file
		return err
	}
	f.growLocked(c)
	length, lastWritten, blocks := f.now.Size, false, newRun(sparse{disk})
	err = each(func(n, checksum uint32, block []byte) error {
		if n >= Blocks(c.Size) {
			return nil
		}
		lastWritten = lastWritten || n == Blocks(c.Size)-1
		if block != nil {
			length = max(length, int64(n+1)*BlockSize)
		}
		if err := blocks.moveTo(n); err != nil {
			return err
		}
		if block = f.changeLocked(n, checksum, block, lengthOf(n, c.Size)); block != nil {
			blocks.add(block)
		}
		return nil
	})
	err = cmp.Or(err, blocks.close())
	if err == nil && c.Size < f.now.Size {
		err = f.shrinkLocked(c.Size, lastWritten)
	}
	if err == nil && length != c.Size {
		err = disk.Truncate(c.Size)
	}
	if err != nil {
		f.dropViewsLocked(len(f.generations), err)
		return err
	}
	f.now.Size, f.now.Transactions = c.Size, f.now.Transactions+c.Transactions
	if c.Replaces {
		f.now.Epoch++
	}
	f.showLocked()
	f.limitViewsLocked()
	return nil
}

// growLocked adds the new and the deferred blocks of a commit.
func (f *File) growLocked(c Commit) {
	for n := Blocks(f.now.Size); n < Blocks(c.Size); n++ {
		f.checksums = append(f.checksums, emptyChecksum)
		f.now.Sum += weight(n, emptyChecksum)
	}
	if c.Deferred != nil {
		f.deferLocked(c.Deferred)
	}
}

// writeLocked writes a block of which only the first bytes may be part of the file.
func (f *File) writeLocked(n, checksum uint32, block []byte, length int64) (err error) {
	if block = f.changeLocked(n, checksum, block, length); block != nil {
		_, err = f.disk.WriteAt(block, int64(n)*BlockSize)
	}
	return err
}

// changeLocked prepares the write of a block. It returns what to write, or nil for a damaged block.
func (f *File) changeLocked(n, checksum uint32, block []byte, length int64) []byte {
	f.saveLocked(n)
	if length < BlockSize {
		if checksum = Unknown; block != nil {
			block = slices.Concat(block[:length], emptyBlock[length:])
			checksum = Checksum(block)
		}
	}
	f.setChecksumLocked(n, checksum)
	f.faults.forget(n)
	if f.watch != nil {
		f.watch.written[n] = true
	}
	if n == 0 {
		f.keepFirstLocked(block)
	}
	if block == nil {
		_ = f.faults.add(n, f.damagef("block %d was damaged before its transaction was committed", n)) // readers get the error
	}
	return block
}

// keepFirstLocked sets the first block in memory; nil to drop it. Otherwise, the disk must be in
// use.
func (f *File) keepFirstLocked(content []byte) {
	var first *block
	if content != nil {
		if first = f.disk.first.Load(); first == nil {
			first = new(block)
		}
		copy(first[:], content)
	}
	f.disk.first.Store(first)
}

func (f *File) setChecksumLocked(n, checksum uint32) {
	f.now.Sum += weight(n, checksum) - weight(n, f.checksums[n])
	f.checksums[n] = checksum
}

// shrinkLocked drops the checksums beyond a size. If pages are smaller than blocks, the file may
// end within a block that the commit hasn't written. The new checksum must then come from the disk.
func (f *File) shrinkLocked(size int64, lastWritten bool) error {
	count := Blocks(size)
	if size%BlockSize != 0 && !lastWritten {
		last := make([]byte, BlockSize)
		if err := f.readDiskLocked(count-1, last); err != nil && !errors.Is(err, ErrAhead) {
			last = nil
		}
		if err := f.writeLocked(count-1, Unknown, last, size%BlockSize); err != nil {
			return err
		}
	}
	for n := count; n < Blocks(f.now.Size); n++ {
		f.saveLocked(n)
		f.now.Sum -= weight(n, f.checksums[n])
		f.faults.forget(n)
	}
	if f.checksums = f.checksums[:count]; count == 0 {
		f.keepFirstLocked(nil)
	}
	if f.watch != nil {
		f.watch.least = min(f.watch.least, count)
	}
	return nil
}

// Sync writes the file to stable storage. It blocks no transaction.
func (f *File) Sync() error {
	f.mu.RLock()
	disk := f.disk
	f.mu.RUnlock()
	if disk == nil {
		return nil
	}
	if _, err := disk.use(); err != nil {
		return err
	}
	disk.written() // an earlier process may have written it
	disk.dir.syncing.Lock()
	defer disk.dir.syncing.Unlock()
	disk.sync()
	return disk.dir.err()
}

// Close ends all views and closes the file on disk.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dropViewsLocked(len(f.generations), os.ErrClosed)
	if f.closed = true; f.disk == nil {
		return nil
	}
	return f.disk.Close()
}
