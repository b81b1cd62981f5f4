package pages

import (
	"bytes"
	"io"
	"os"
	"sync"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
)

// runBlocks is how many adjacent blocks are written with one call.
const runBlocks = 16

var runBuffers = sync.Pool{New: func() any { return new([runBlocks * BlockSize]byte) }}

// run collects adjacent blocks. Writing them one by one takes most of a large commit's time.
type run struct {
	to           io.WriterAt
	buffer       *[runBlocks * BlockSize]byte
	first, count uint32
}

func newRun(to io.WriterAt) *run {
	return &run{to: to, buffer: runBuffers.Get().(*[runBlocks * BlockSize]byte)}
}

// moveTo writes the collected blocks, unless block n can follow them. Block n is then on the disk.
func (r *run) moveTo(n uint32) error {
	if n == r.first+r.count && r.count < runBlocks {
		return nil
	}
	err := r.flush()
	r.first = n
	return err
}

// add appends the block that moveTo has named.
func (r *run) add(block []byte) {
	copy(r.buffer[r.count*BlockSize:], block)
	r.count++
}

func (r *run) flush() (err error) {
	if r.count > 0 {
		_, err = r.to.WriteAt(r.buffer[:r.count*BlockSize], int64(r.first)*BlockSize)
	}
	r.count = 0
	return err
}

// close writes the rest.
func (r *run) close() error {
	defer runBuffers.Put(r.buffer)
	return r.flush()
}

// sparse is a file in which runs of zeros take no room.
type sparse struct{ file *os.File }

func (s sparse) WriteAt(blocks []byte, at int64) (int, error) {
	n, err := s.file.WriteAt(blocks, at)
	if err == nil && len(bytes.TrimLeft(blocks, "\x00")) == 0 {
		atomicfile.Free(s.file, at, int64(n))
	}
	return n, err
}
