package replica

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// blockFile stores blocks in a file that is never synced, and never read by another process. The
// positions and checksums of the blocks exist only in memory. So a read returns what was written or
// an error, whatever has happened to the file.
type blockFile struct {
	file *os.File

	mu    sync.Mutex // guards the fields below, and the users of all blocks; a leaf
	free  []uint32   // pages that no block uses; the last one is taken first
	holes int        // how many of the first ones take no room
	pages uint32     // the length of the file
}

// pageSize is the unit in which the file is allocated. Only a block with one entry may be larger.
const pageSize = 4 << 10

// sparePages is how many free pages keep their room on the disk: 16 MiB.
const sparePages = 4096

// block describes some adjacent entries in a blockFile. Its content never changes.
type block struct {
	first   string // the path of the first entry
	soonest int64  // when the first of its keys expires, or forever
	entries int32
	size    int32
	sum     uint32
	users   int32 // the store and its frozen views; without users, the pages are free
	pages   []uint32
}

var (
	errClosed = errors.New("the store was closed")
)

const filePattern = "store-*.db"

func createBlockFile(dir string) (*blockFile, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(dir, filePattern)
	return &blockFile{file: file}, err
}

// write stores one or more encoded entries as a block with one user.
func (f *blockFile) write(content []byte) (*block, error) {
	b := &block{size: int32(len(content)), sum: atomicfile.Checksum(0, content), users: 1}
	for e := range entriesOf(content) {
		if b.entries++; b.entries == 1 {
			b.first = string(e.path)
		}
		if e.Expires != forever && (b.soonest == forever || e.Expires < b.soonest) {
			b.soonest = e.Expires
		}
	}
	b.pages = f.allocate((len(content) + pageSize - 1) / pageSize)
	return b, b.transfer(content, f.file.WriteAt)
}

func (f *blockFile) allocate(n int) []uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	pages := make([]uint32, n)
	for i := range pages {
		if last := len(f.free) - 1; last >= 0 {
			pages[i], f.free, f.holes = f.free[last], f.free[:last], min(f.holes, last)
		} else {
			pages[i] = f.pages
			f.pages++
		}
	}
	return pages
}

// read returns the content of a block, in buffer if it fits. It returns a [*damage.Error] if the
// file has other bytes.
func (f *blockFile) read(b *block, buffer []byte) ([]byte, error) {
	content := slices.Grow(buffer[:0], int(b.size))[:b.size]
	switch err := b.transfer(content, f.file.ReadAt); {
	case errors.Is(err, errClosed):
		return nil, err
	case errors.Is(err, io.EOF):
		return nil, damage.Errorf(f.file.Name(), "the file ends before the block at page %d does", b.pages[0])
	case err != nil:
		return nil, &damage.Error{Path: f.file.Name(), Cause: err}
	case atomicfile.Checksum(0, content) != b.sum:
		return nil, damage.Errorf(f.file.Name(), "the block at page %d fails its checksum", b.pages[0])
	}
	return content, nil
}

// transfer reads or writes the content of a block, with one call for each run of adjacent pages.
func (b *block) transfer(content []byte, at func([]byte, int64) (int, error)) error {
	for pages := b.pages; len(pages) > 0; {
		run := 1
		for run < len(pages) && pages[run] == pages[run-1]+1 {
			run++
		}
		n, err := at(content[:min(len(content), run*pageSize)], int64(pages[0])*pageSize)
		if errors.Is(err, fs.ErrClosed) {
			return errClosed
		}
		if err != nil {
			return err
		}
		content, pages = content[n:], pages[run:]
	}
	return nil
}

// retain adds a user to each block.
func (f *blockFile) retain(blocks []*block) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range blocks {
		b.users++
	}
}

// release removes a user from each block.
func (f *blockFile) release(blocks []*block) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range blocks {
		if b.users--; b.users > 0 {
			continue
		}
		for _, page := range slices.Backward(b.pages) { // so that the next block gets them in order
			if f.free = append(f.free, page); len(f.free)-f.holes > sparePages {
				atomicfile.Free(f.file, int64(f.free[f.holes])*pageSize, pageSize)
				f.holes++
			}
		}
	}
}

// remove closes the file and deletes it. Further reads return errClosed.
func (f *blockFile) remove() error {
	err := os.Remove(f.file.Name())
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, f.file.Close())
}

// removeLeftovers deletes the files of earlier processes.
func removeLeftovers(dir string) error {
	files, err := filepath.Glob(filepath.Join(dir, filePattern))
	if err != nil {
		return fmt.Errorf("list %s: %w", dir, err)
	}
	for _, f := range files {
		err = errors.Join(err, os.Remove(f))
	}
	return err
}
