package stream

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Name names a blob. An empty bucket is the instance's own.
type Name struct{ CapabilityID, Bucket, Key string }

// Check returns an error unless the key is valid, and the session may do something with the blob.
func (n Name) Check(ctx context.Context, s *capability.Session, does capability.Key) error {
	if _, err := s.CheckBlobs(ctx, n.CapabilityID, does, n.Bucket); err != nil {
		return err
	}
	return capability.ValidateKey(n.Key)
}

// Reader reads a blob for as long as the session may. Close may be called during a Read.
type Reader struct {
	capability.BlobInfo

	allowed func() error
	cancel  context.CancelFunc

	mu   sync.Mutex // guards the fields below
	blob *capability.OpenBlob
	err  error // why blob is closed
}

var errClosed = capability.Errorf(capability.InvalidRequest, "the transfer of the blob was given up")

// Open opens a blob. ctx applies until the reader is closed.
func Open(ctx context.Context, s *capability.Session, n Name) (*Reader, error) {
	ctx, cancel := context.WithCancel(ctx)
	blob, err := s.Blobs(n.CapabilityID).Open(ctx, n.Bucket, n.Key)
	if err != nil {
		cancel()
		return nil, err
	}
	allowed := func() error { return n.Check(ctx, s, capability.ReadKey) }
	return &Reader{BlobInfo: blob.BlobInfo, allowed: allowed, cancel: cancel, blob: blob}, nil
}

// Read implements [io.Reader]. An error other than [io.EOF] closes the reader.
func (r *Reader) Read(p []byte) (n int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return 0, r.err
	}
	if err = r.allowed(); err == nil {
		n, err = r.blob.Read(p)
	}
	if err != nil && err != io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		r.closeLocked(err)
	}
	return n, err //nolint:wrapcheck // io.Reader
}

// Seek implements [io.Seeker].
func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return 0, r.err
	}
	return r.blob.Seek(offset, whence) //nolint:wrapcheck // io.Seeker
}

// Err returns why a Read has failed, or nil.
func (r *Reader) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if errors.Is(r.err, errClosed) {
		return nil
	}
	return r.err
}

// Close releases the reader.
func (r *Reader) Close() {
	r.cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closeLocked(errClosed)
}

func (r *Reader) closeLocked(why error) {
	if r.err == nil {
		r.err = why
		_ = r.blob.Close() // it can't make what was read invalid
	}
}
