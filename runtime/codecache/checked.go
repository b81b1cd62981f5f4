package codecache

import (
	"encoding/binary"
	"errors"
	"hash"
	"hash/crc32"
	"io"
	"os"
)

// pieceBytes is how much of a file is in memory at once.
const pieceBytes = 128 << 10

var errChecksum = errors.New("its checksum is wrong")

// checkedFile reads a file of the cache without a copy of it in memory. The whole file is checked
// first. Each piece is checked again before it is returned, in case the file has changed since.
type checkedFile struct {
	file   *os.File
	left   int64 // bytes of content that were not yet read from the file
	sum    hash.Hash32
	sums   []uint32 // the value of sum after each of the remaining pieces
	buffer []byte
	unread []byte // a part of buffer
}

func openChecked(path string, k key) (*checkedFile, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	f := &checkedFile{file: file}
	if err := f.check(k); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return f, nil
}

func (f *checkedFile) check(k key) error {
	info, err := f.file.Stat()
	if err != nil {
		return err
	}
	size := max(0, info.Size()-crc32.Size)
	f.left, f.sum, f.buffer = size, newChecksum(k), make([]byte, min(size, pieceBytes))
	for f.left > 0 {
		if _, err := f.next(); err != nil {
			return err
		}
		f.sums = append(f.sums, f.sum.Sum32())
	}
	var want uint32
	if err := binary.Read(f.file, binary.BigEndian, &want); err != nil {
		return err
	}
	if want != f.sum.Sum32() {
		return errChecksum
	}
	f.left, f.sum = size, newChecksum(k)
	_, err = f.file.Seek(0, io.SeekStart)
	return err
}

func (f *checkedFile) next() ([]byte, error) {
	piece := f.buffer[:min(f.left, pieceBytes)]
	_, err := io.ReadFull(f.file, piece)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	f.left -= int64(len(piece))
	f.sum.Write(piece)
	return piece, err
}

// Read fills b unless it returns an error. wazero takes a shorter result for the end of the file.
func (f *checkedFile) Read(b []byte) (n int, _ error) {
	for {
		copied := copy(b[n:], f.unread)
		if n, f.unread = n+copied, f.unread[copied:]; n == len(b) {
			return n, nil
		}
		if len(f.sums) == 0 {
			return n, io.EOF
		}
		piece, err := f.next()
		if err != nil {
			return n, err
		}
		if f.sum.Sum32() != f.sums[0] {
			return n, errChecksum
		}
		f.unread, f.sums = piece, f.sums[1:]
	}
}

// Close closes the file.
func (f *checkedFile) Close() error { return f.file.Close() }
