package pages

import (
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
)

// File is a database on disk. It is safe for concurrent use.
type File struct {
	dir   string                // for temporary files
	shown atomic.Pointer[State] // a copy of now, for those who must not wait

	mu          sync.RWMutex // guards the fields below; held while a transaction is applied
	disk        *os.File     // nil before the first transaction
	now         State
	first       []byte        // the first block, which every transaction reads
	generations []*generation // of the open views, oldest first
}

// State describes a file after a transaction.
type State struct {
	Size         int64
	Transactions uint64 // increases with each change
	Epoch        uint64 // increases when the content is replaced by that of another database
}

// NewFile returns an empty file. dir is for temporary files.
func NewFile(dir string) *File {
	f := &File{dir: dir, first: make([]byte, BlockSize)}
	f.shown.Store(&State{})
	return f
}

// Attach makes the file use one on disk, and cuts or extends that to the size of its state.
func (f *File) Attach(disk *os.File, now State) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.disk, f.now = disk, now
	f.shown.Store(&now)
	return f.resizeLocked(now.Size)
}

func (f *File) resizeLocked(size int64) error {
	if err := f.disk.Truncate(size); err != nil {
		return err
	}
	return f.readDiskLocked(0, 0, f.first)
}

// State returns the current state.
func (f *File) State() State { return *f.shown.Load() }

// ReadBlock reads from the current content, like [Reader.ReadBlock].
func (f *File) ReadBlock(n uint32, offset int, to []byte) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.readLocked(n, offset, to)
}

func (f *File) readLocked(n uint32, offset int, to []byte) error {
	switch {
	case n == 0:
		copy(to, f.first[offset:])
	case n >= blocks(f.now.Size):
		clear(to)
	default:
		return f.readDiskLocked(n, offset, to)
	}
	return nil
}

func (f *File) readDiskLocked(n uint32, offset int, to []byte) error {
	read, err := f.disk.ReadAt(to, int64(n)*BlockSize+int64(offset))
	if errors.Is(err, io.EOF) {
		clear(to[read:])
		return nil
	}
	return err
}

// Apply writes the blocks of a transaction, which each passes to its argument, and sets the next
// state. It doesn't sync. After an error, the file must not be used.
func (f *File) Apply(next State, each func(write func(n uint32, block []byte) error) error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	length := f.now.Size
	err := each(func(n uint32, block []byte) error {
		f.saveLocked(n)
		if n == 0 {
			copy(f.first, block)
		}
		length = max(length, int64(n+1)*BlockSize)
		_, err := f.disk.WriteAt(block, int64(n)*BlockSize)
		return err
	})
	if err == nil && length != next.Size {
		for n := uint32(next.Size / BlockSize); n < blocks(f.now.Size); n++ {
			f.saveLocked(n)
		}
		err = f.resizeLocked(next.Size)
	}
	if err != nil {
		f.dropViewsLocked(len(f.generations), err)
		return err
	}
	f.now = next
	f.shown.Store(&next)
	f.limitViewsLocked()
	return nil
}

// Close ends all views and closes the file on disk.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dropViewsLocked(len(f.generations), os.ErrClosed)
	if f.disk == nil {
		return nil
	}
	return f.disk.Close()
}
