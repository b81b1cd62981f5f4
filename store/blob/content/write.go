package content

import (
	"encoding/binary"
	"errors"
	"os"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// flushEvery is after how many bytes the kernel is asked to begin writing them. The sync at the end
// is short then, also for a large content.
const flushEvery = 4 << 20

// seal binds the checksum of a piece to its place.
func seal(sum uint32, h Hash, piece int64) uint32 {
	return atomicfile.Checksum(sum, binary.BigEndian.AppendUint64(h[:], uint64(piece)))
}

// Writer writes a new content. It must be closed.
type Writer struct {
	store         *Store
	file          *os.File // nil when the content is placed
	size, flushed int64
	sums          []uint32 // of the pieces
}

// Create begins a content.
func (s *Store) Create() (*Writer, error) {
	file, err := s.files.Create(temporary + "/*")
	if err != nil {
		return nil, err
	}
	return &Writer{store: s, file: file}, nil
}

// Write implements [io.Writer].
func (w *Writer) Write(data []byte) (int, error) {
	written, err := w.file.Write(data)
	for rest := data[:written]; len(rest) > 0; {
		used := int(w.size % blob.PieceSize)
		if used == 0 {
			w.sums = append(w.sums, 0)
		}
		n, sum := min(len(rest), blob.PieceSize-used), &w.sums[len(w.sums)-1]
		*sum, rest, w.size = atomicfile.Checksum(*sum, rest[:n]), rest[n:], w.size+int64(n)
	}
	if w.size-w.flushed >= flushEvery {
		atomicfile.BeginFlush(w.file, w.flushed, w.size-w.flushed)
		w.flushed = w.size
	}
	return written, err
}

// Place completes the content, and returns when it is on the disk. The caller vouches for the hash.
func (w *Writer) Place(h Hash) error {
	sums := make([]byte, 0, sumSize*len(w.sums))
	for n, sum := range w.sums {
		sums = binary.BigEndian.AppendUint32(sums, seal(sum, h, int64(n)))
	}
	if _, err := w.file.Write(sums); err != nil {
		return err
	}
	file := w.file
	w.file = nil
	return errors.Join(w.store.place(file, h), file.Close())
}

// Close deletes the content, unless it was placed.
func (w *Writer) Close() error {
	if w.file == nil {
		return nil
	}
	return atomicfile.Discard(w.file)
}
