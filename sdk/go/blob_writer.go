package wasmatrix

import (
	"io"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// PutOptions describes a new blob, and when it may be stored. If a condition isn't met, the write
// returns [ErrConflict].
type PutOptions struct {
	ContentType string
	Metadata    map[string]string
	IfMatch     string // the ETag that the blob must have so far
	IfAbsent    bool   // the key must not exist
}

// BlobWriter writes a blob. Nothing is stored until Commit succeeds.
type BlobWriter struct{ handle int32 }

var _ io.WriteCloser = (*BlobWriter)(nil)

// Put stores all of body as a blob, or nothing if that fails. The options may be nil.
func (b Bucket) Put(key string, body io.Reader, o *PutOptions) (BlobInfo, error) {
	w, err := b.Create(key, o)
	if err != nil {
		return BlobInfo{}, err
	}
	defer w.Close()
	if _, err := io.Copy(w, body); err != nil {
		return BlobInfo{}, err //nolint:wrapcheck // the body's own, or that of the call
	}
	return w.Commit()
}

// Create begins to write a blob. The options may be nil. The caller must commit or close the
// writer.
func (b Bucket) Create(key string, o *PutOptions) (*BlobWriter, error) {
	if o == nil {
		o = &PutOptions{}
	}
	var metadata []byte
	for name, value := range o.Metadata {
		metadata = abi.AppendItem(abi.AppendItem(metadata, name), value)
	}
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	at, size := abi.Data(metadata)
	handle, err := abi.Called(abi.BlobPut(b.capability, b.bucket, key, o.ContentType, at, size, o.IfMatch, blobFlags(o.IfAbsent)))
	if err != nil {
		return nil, err
	}
	return &BlobWriter{handle}, nil
}

// Write implements [io.Writer]. After an error, Commit fails too.
func (w *BlobWriter) Write(p []byte) (int, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	at, size := abi.Data(p)
	if _, err := abi.Called(abi.BlobWrite(w.handle, at, size)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Commit stores the blob, and closes the writer.
func (w *BlobWriter) Commit() (BlobInfo, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	if _, err := abi.Called(abi.BlobCommit(w.handle)); err != nil {
		return BlobInfo{}, err
	}
	return readBlobInfo(abi.Result()), nil
}

// Close discards what was written, unless it was committed. So a deferred Close never stores half a
// blob. It never fails.
func (w *BlobWriter) Close() error {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	abi.BlobClose(w.handle)
	return nil
}
