package content

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"os"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/disktime"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// sumSize is the length of a checksum in a file.
const sumSize = 4

// File is an open content. It stays readable if the content is deleted.
type File struct {
	file   *os.File
	hash   Hash
	size   int64
	buffer *blob.Buffer // nil before the first read
}

var _ blob.Source = (*File)(nil)

// Open opens a content of a size. The error wraps [fs.ErrNotExist] if the store lacks it.
func (s *Store) Open(h Hash, size int64) (*File, error) {
	file, err := os.Open(s.Path(h))
	if err != nil {
		return nil, err
	}
	return &File{file: file, hash: h, size: size}, nil
}

// Touch records in the file's time that it is in use, at most every ten seconds.
func (f *File) Touch() {
	if info, err := f.file.Stat(); err == nil && time.Since(info.ModTime()).Abs() > 10*time.Second {
		_ = os.Chtimes(f.file.Name(), time.Time{}, time.Now()) // the time only orders evictions
	}
}

// Piece implements [blob.Source]. It returns a [*damage.Error] if the piece can't be read or fails
// its checksum. The other pieces may still be good.
func (f *File) Piece(n int64) ([]byte, error) {
	if f.buffer == nil {
		f.buffer = blob.GetBuffer()
	}
	length, err := f.FillPiece(n, f.buffer)
	if err != nil {
		return nil, err
	}
	return f.buffer[:length], nil
}

// FillPiece implements [blob.Filler], with the errors of [File.Piece].
func (f *File) FillPiece(n int64, into *blob.Buffer) (int, error) {
	length, err := blob.PieceLength(f.size, n)
	if err != nil {
		return 0, err
	}
	data, sum := into[:length], make([]byte, sumSize)
	if _, err = disktime.Timed(f.file.ReadAt, data, n*blob.PieceSize); err == nil {
		_, err = f.file.ReadAt(sum, f.size+n*sumSize)
	}
	switch {
	case err != nil:
		return 0, damage.Errorf(f.file.Name(), "it is cut off or unreadable at byte %d: %s", n*blob.PieceSize, err.Error())
	case seal(atomicfile.Checksum(0, data), f.hash, n) != binary.BigEndian.Uint32(sum):
		return 0, damage.Errorf(f.file.Name(), "the piece at byte %d fails its checksum", n*blob.PieceSize)
	}
	return length, nil
}

// Verify reads the whole content, and returns a [*damage.Error] unless it has its hash.
func (f *File) Verify(ctx context.Context, pace damage.Pace) error {
	sum := sha256.New()
	for n := range blob.Pieces(f.size) {
		data, err := f.Piece(n)
		if err == nil {
			sum.Write(data)
			err = pace.Read(ctx, len(data))
		}
		if err != nil {
			return err
		}
	}
	if Hash(sum.Sum(nil)) != f.hash {
		return damage.Errorf(f.file.Name(), "it has another hash")
	}
	return nil
}

// Close implements [blob.Source].
func (f *File) Close() error {
	if f.buffer != nil {
		blob.PutBuffer(f.buffer)
		f.buffer = nil
	}
	return f.file.Close()
}
