package overlay

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// pieceSize is how much of a blob is stored in a row. The pieces of concurrent puts alternate.
	pieceSize = 16 * pages.BlockSize
	// blobOverhead is about the memory for a blob, without its key and its pieces.
	blobOverhead = 512
)

// blobReader is the part of [capability.Blobs] that changes nothing.
type blobReader interface {
	Open(ctx context.Context, bucket, key string) (*capability.OpenBlob, error)
	Head(ctx context.Context, bucket, key string) (capability.BlobInfo, error)
	List(ctx context.Context, bucket, prefix, after string, limit int) (blobs []capability.BlobInfo, more bool, err error)
}

// blob is one that the trial has written. A deleted one has no ETag.
type blob struct {
	capability.BlobInfo

	pieces []int64 // where they begin in the file
}

// blobChanges holds the trial's blobs. Their file only grows, so open blobs stay readable.
type blobChanges struct {
	changes[blob]

	fileMu sync.RWMutex   // guards the fields below
	file   *pages.Changes // nil before the first piece
	closed bool
}

var errClosed = capability.Errorf(capability.Interrupted, "the trial has ended")

// addPiece appends to the file, and returns where.
func (c *blobChanges) addPiece(dir string, piece []byte) (int64, error) {
	c.fileMu.Lock()
	defer c.fileMu.Unlock()
	if c.closed { // a put may outlast its session
		return 0, errClosed
	}
	if c.file == nil {
		c.file = pages.NewChanges(nil, dir)
	}
	at := c.file.Size()
	_, err := c.file.WriteAt(piece, at)
	return at, err
}

func (c *blobChanges) close() {
	c.clear()
	c.fileMu.Lock()
	defer c.fileMu.Unlock()
	if c.closed = true; c.file != nil {
		_ = c.file.Close() // nothing in it is needed
	}
}

// content reads the pieces of a blob. An [io.SectionReader] keeps the reads within its size.
type content struct {
	from   *blobChanges
	pieces []int64
}

// ReadAt implements [io.ReaderAt].
func (c content) ReadAt(to []byte, at int64) (read int, _ error) {
	c.from.fileMu.RLock()
	defer c.from.fileMu.RUnlock()
	if c.from.closed {
		return 0, errClosed
	}
	for read < len(to) {
		offset := at % pieceSize
		n, err := c.from.file.ReadAt(to[read:min(len(to), read+pieceSize-int(offset))], c.pieces[at/pieceSize]+offset)
		if read, at = read+n, at+int64(n); err != nil {
			return read, err
		}
	}
	return read, nil
}

// blobs is a provider of type blob.
type blobs struct {
	overlay    *Overlay
	providerID string
	below      blobReader
}

// Put implements [capability.Blobs].
func (b blobs) Put(
	ctx context.Context, bucket, key string, body io.Reader, o capability.PutOptions,
) (capability.BlobInfo, error) {
	next, err := b.store(ctx, body)
	if err != nil {
		return capability.BlobInfo{}, err
	}
	next.Key, next.ContentType, next.Metadata, next.Modified = key, o.ContentType, o.Metadata, o.Modified
	if next.Modified.IsZero() {
		next.Modified = time.Now()
	}
	below := func() (blob, error) {
		if o.If == (capability.BlobCondition{}) {
			return blob{}, nil
		}
		return b.headBelow(ctx, bucket, key)
	}
	err = b.overlay.blobs.update(name{b.providerID, bucket, key}, below, func(old blob, _ bool) (blob, error) {
		if err := o.If.Check(key, old.ETag); err != nil {
			return old, err
		}
		return next, b.overlay.charge(int64(blobOverhead + len(key) + 8*len(next.pieces)))
	})
	if err != nil {
		return capability.BlobInfo{}, err
	}
	return next.BlobInfo, nil
}

// store copies a body to the file. It returns a blob with its size and ETag.
func (b blobs) store(ctx context.Context, body io.Reader) (stored blob, _ error) {
	o, hash, piece := b.overlay, sha256.New(), make([]byte, pieceSize)
	for ended := false; !ended; {
		n, err := io.ReadFull(body, piece)
		ended = err == io.EOF || err == io.ErrUnexpectedEOF //nolint:errorlint // a wrapped one is a broken connection
		switch {
		case err != nil && !ended:
			return stored, capability.FromError(err)
		case ctx.Err() != nil:
			return stored, capability.FromError(ctx.Err())
		}
		if err := o.room(int64(n)); err != nil {
			return stored, err
		}
		at, err := o.blobs.addPiece(o.cfg.Dir, piece[:n])
		if err != nil {
			return stored, o.fault(fmt.Errorf("store a blob: %w", err))
		}
		hash.Write(piece[:n])
		stored.pieces, stored.Size = append(stored.pieces, at), stored.Size+int64(n)
	}
	stored.ETag = hex.EncodeToString(hash.Sum(nil))
	return stored, nil
}

// headBelow describes a real blob. It returns the zero value if there is none.
func (b blobs) headBelow(ctx context.Context, bucket, key string) (blob, error) {
	info, err := b.below.Head(ctx, bucket, key)
	if isNotFound(err) {
		return blob{}, nil
	}
	return blob{BlobInfo: info}, b.overlay.readError(ctx, err)
}

// Open implements [capability.Blobs].
func (b blobs) Open(ctx context.Context, bucket, key string) (*capability.OpenBlob, error) {
	o := b.overlay
	failed := func(err error) error { return o.readError(ctx, err) }
	switch own, isOwn := o.blobs.get(name{b.providerID, bucket, key}); {
	case isOwn && own.ETag == "":
		return nil, capability.NoBlob(bucket, key)
	case isOwn:
		from := io.NewSectionReader(content{&o.blobs, own.pieces}, 0, own.Size)
		return &capability.OpenBlob{BlobInfo: own.BlobInfo, ReadSeekCloser: openBlob{from, io.NopCloser(nil), failed}}, nil
	}
	if capability.IsVolume(b.providerID, bucket) { // a volume opens only blobs that its rows name
		failed = func(err error) error {
			if isNotFound(err) {
				return o.fault(fmt.Errorf("the running version has deleted a file that the trial still sees: %w", err))
			}
			return o.readError(ctx, err)
		}
	}
	open, err := b.below.Open(ctx, bucket, key)
	if err != nil {
		return nil, failed(err)
	}
	return &capability.OpenBlob{BlobInfo: open.BlobInfo, ReadSeekCloser: openBlob{open, open, failed}}, nil
}

// openBlob passes the errors of reads through a function.
type openBlob struct {
	io.ReadSeeker
	io.Closer

	failed func(error) error
}

// Read implements [io.Reader].
func (b openBlob) Read(to []byte) (int, error) {
	n, err := b.ReadSeeker.Read(to)
	if err != nil && err != io.EOF { //nolint:errorlint // a wrapped one is a broken connection
		err = b.failed(err)
	}
	return n, err
}

// Head implements [capability.Blobs].
func (b blobs) Head(ctx context.Context, bucket, key string) (capability.BlobInfo, error) {
	own, isOwn := b.overlay.blobs.get(name{b.providerID, bucket, key})
	switch {
	case !isOwn:
		info, err := b.below.Head(ctx, bucket, key)
		return info, b.overlay.readError(ctx, err)
	case own.ETag == "":
		return capability.BlobInfo{}, capability.NoBlob(bucket, key)
	}
	return own.BlobInfo, nil
}

// List implements [capability.Blobs].
func (b blobs) List(ctx context.Context, bucket, prefix, after string, limit int) ([]capability.BlobInfo, bool, error) {
	all, more, err := list(&b.overlay.blobs.changes, listing[blob, capability.BlobInfo]{
		after: name{b.providerID, bucket, after}, prefix: prefix, limit: limit,
		below: func(after string) ([]capability.BlobInfo, bool, error) {
			return b.below.List(ctx, bucket, prefix, after, limit)
		},
		keyOf: func(info capability.BlobInfo) string { return info.Key },
		itemOf: func(_ string, own blob) (capability.BlobInfo, bool) {
			own.Metadata = nil
			return own.BlobInfo, own.ETag != ""
		},
	})
	return all, more, b.overlay.readError(ctx, err)
}

// Delete implements [capability.Blobs].
func (b blobs) Delete(ctx context.Context, bucket, key, ifMatch string) (existed bool, err error) {
	below := func() (blob, error) { return b.headBelow(ctx, bucket, key) }
	err = b.overlay.blobs.update(name{b.providerID, bucket, key}, below, func(old blob, own bool) (none blob, _ error) {
		if existed = old.ETag != ""; existed {
			if err := (capability.BlobCondition{Match: ifMatch}).Check(key, old.ETag); err != nil {
				return none, err
			}
		}
		if own {
			return none, nil
		}
		return none, b.overlay.charge(int64(blobOverhead + len(key)))
	})
	return existed && err == nil, err
}
