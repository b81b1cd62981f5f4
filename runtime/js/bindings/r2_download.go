package bindings

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// downloads limits the open blobs of a run, whose buffers and files aren't the guest's memory.
type downloads struct {
	parked  chan struct{} // has a token for each open blob that nobody reads yet
	reading chan struct{} // and for each that is being read
}

// download is the body of an object. Apps often get objects and never read them, so downloads
// beyond the limit of open blobs are no error. They open their blob again when they are read.
type download struct {
	limits *downloads
	bucket bucket
	info   capability.BlobInfo
	ctx    context.Context //nolint:containedctx // Read has none
	cancel context.CancelFunc

	mu   sync.Mutex // guards the fields below; Close ends its holder's wait
	rest span
	blob *stream.Reader
	slot chan struct{} // in which it has a token, or nil
}

func downloadsOf(r *native.Run) *downloads {
	limits := native.State[downloads](r)
	if limits.parked == nil {
		*limits = downloads{make(chan struct{}, stream.MaxReaders), make(chan struct{}, stream.MaxReaders)}
	}
	return limits
}

func newDownload(ctx context.Context, limits *downloads, b bucket, blob *stream.Reader) *download {
	d := &download{limits: limits, bucket: b, info: blob.BlobInfo, blob: blob}
	d.ctx, d.cancel = context.WithCancel(ctx)
	context.AfterFunc(d.ctx, blob.Close)
	return d
}

// readAll reads the rest at once.
func (d *download) readAll() ([]byte, error) {
	data := make([]byte, d.rest.Length)
	_, err := d.blob.Seek(d.rest.Offset, io.SeekStart)
	if err == nil {
		_, err = io.ReadFull(d.blob, data)
	}
	return data, err
}

// park keeps the blob open for the first Read, if there is room.
func (d *download) park() {
	select {
	case d.limits.parked <- struct{}{}:
		d.slot = d.limits.parked
	default:
		d.blob.Close()
		d.blob = nil
	}
}

// Read implements [io.Reader].
func (d *download) Read(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.rest.Length == 0 {
		return 0, io.EOF
	}
	if d.slot != d.limits.reading {
		if err := d.begin(); err != nil {
			d.releaseLocked()
			return 0, err
		}
	}
	n, err := d.blob.Read(p[:min(int64(len(p)), d.rest.Length)])
	if d.rest.Length -= int64(n); d.rest.Length == 0 || err != nil {
		d.releaseLocked()
	}
	if errors.Is(err, io.EOF) && d.rest.Length > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func (d *download) begin() (err error) {
	select {
	case d.limits.reading <- struct{}{}:
	case <-d.ctx.Done():
		return d.ctx.Err()
	}
	if d.slot != nil {
		<-d.slot
	}
	if d.slot = d.limits.reading; d.blob == nil {
		if d.blob, err = stream.Open(d.ctx, d.bucket.session, d.bucket.blob(d.info.Key)); err != nil {
			return err
		}
		if d.blob.ETag != d.info.ETag {
			return fmt.Errorf("object %q has changed since get: read bodies before more than %d are open", d.info.Key, stream.MaxReaders)
		}
	}
	_, err = d.blob.Seek(d.rest.Offset, io.SeekStart)
	return err
}

// Close implements [io.Closer].
func (d *download) Close() error {
	d.release()
	return nil
}

func (d *download) release() {
	d.cancel()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.releaseLocked()
}

func (d *download) releaseLocked() {
	d.cancel()
	if d.blob != nil {
		d.blob.Close()
	}
	if d.slot != nil {
		<-d.slot
		d.slot = nil
	}
}
