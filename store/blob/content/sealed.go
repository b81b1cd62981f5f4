package content

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash"
	"io"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// ErrHash says that the pieces of a content pass their checksums, but lack its hash.
var ErrHash = errors.New("the content has another hash")

// FileSize returns the size of a content with its checksums.
func FileSize(size int64) int64 { return size + sumSize*blob.Pieces(size) }

// Intact reports whether a piece matches the checksums that follow its content.
func Intact(h Hash, sums []byte, n int64, piece []byte) bool {
	return seal(atomicfile.Checksum(0, piece), h, n) == binary.BigEndian.Uint32(sums[n*sumSize:])
}

// Sealed reads a content in the format of a file. It fails before the end unless the content has
// its hash.
type Sealed struct {
	// Err is why reading has failed.
	Err error

	from         blob.Source
	hash         Hash
	next, pieces int64
	sum          hash.Hash
	rest, sums   []byte
}

// Seal returns a reader for the pieces of a source.
func Seal(from blob.Source, h Hash, size int64) *Sealed {
	return &Sealed{from: from, hash: h, pieces: blob.Pieces(size), sum: sha256.New()}
}

// Read implements [io.Reader].
func (s *Sealed) Read(p []byte) (int, error) {
	for ; len(s.rest) == 0 && s.Err == nil; s.next++ {
		switch {
		case s.next > s.pieces:
			return 0, io.EOF
		case s.next < s.pieces:
			s.rest, s.Err = s.from.Piece(s.next)
			s.sum.Write(s.rest)
			s.sums = binary.BigEndian.AppendUint32(s.sums, seal(atomicfile.Checksum(0, s.rest), s.hash, s.next))
		case Hash(s.sum.Sum(nil)) != s.hash:
			s.Err = ErrHash
		default:
			s.rest = s.sums
		}
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, s.Err
}
