package wasmatrix

import (
	"io"
	"io/fs"
	"math"
	"runtime"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// BlobReader reads a blob, or a range of it. It never mixes two versions: if the blob is replaced,
// reading after a Seek returns [ErrConflict]. It is not safe for concurrent use.
type BlobReader struct {
	Info BlobInfo // of the whole blob

	bucket     Bucket
	begin, end int64 // of the range, in the blob
	at         int64 // where the next Read begins
	handle     int32 // 0 if the host has no reader
	handleAt   int64 // where the host's reader is
	closed     bool
}

var _ io.ReadSeekCloser = (*BlobReader)(nil)

// Get opens a blob, or returns [ErrNotFound]. The caller must close the reader.
func (b Bucket) Get(key string) (*BlobReader, error) { return b.GetRange(key, 0, -1) }

// GetRange is like [Bucket.Get], but reads up to length bytes from an offset on. A length of -1
// means the rest. Seek counts from the beginning of the range.
func (b Bucket) GetRange(key string, offset, length int64) (*BlobReader, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	handle, err := abi.Called(abi.BlobGet(b.capability, b.bucket, key, offset, length, ""))
	if err != nil {
		return nil, err
	}
	info := readBlobInfo(abi.Result())
	begin, end := min(offset, info.Size), info.Size
	if length >= 0 && length < end-begin {
		end = begin + length
	}
	return &BlobReader{Info: info, bucket: b, begin: begin, end: end, at: begin, handle: handle, handleAt: begin}, nil
}

// Read implements [io.Reader].
func (r *BlobReader) Read(p []byte) (int, error) {
	switch {
	case r.closed:
		return 0, fs.ErrClosed
	case len(p) == 0:
		return 0, nil
	case r.at >= r.end:
		return 0, io.EOF
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if r.handleAt != r.at {
		r.releaseLocked()
	}
	if r.handle == 0 {
		handle, err := abi.Called(abi.BlobGet(r.bucket.capability, r.bucket.bucket, r.Info.Key, r.at, r.end-r.at, r.Info.ETag))
		if err != nil {
			return 0, err
		}
		r.handle = handle
	}
	to, size := abi.Data(p[:min(len(p), math.MaxInt32)])
	n, err := abi.Called(abi.BlobRead(r.handle, to, size))
	runtime.KeepAlive(p) // a process gets the bytes after the call
	if err == nil && n == 0 {
		err = io.ErrUnexpectedEOF
	}
	r.at += int64(n)
	if r.handleAt = r.at; r.at == r.end {
		r.releaseLocked()
	}
	return int(n), err
}

// Seek implements [io.Seeker]. It costs nothing until the next Read.
func (r *BlobReader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekStart:
		offset += r.begin
	case io.SeekCurrent:
		offset += r.at
	case io.SeekEnd:
		offset += r.end
	default:
		return 0, invalid("seek: whence is not io.SeekStart, io.SeekCurrent or io.SeekEnd")
	}
	if offset < r.begin {
		return 0, invalid("seek: the position is before the beginning")
	}
	r.at = offset
	return offset - r.begin, nil
}

// Close implements [io.Closer]. It never fails.
func (r *BlobReader) Close() error {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	r.closed = true
	r.releaseLocked()
	return nil
}

func (r *BlobReader) releaseLocked() {
	if r.handle != 0 {
		abi.BlobClose(r.handle)
		r.handle = 0
	}
}
