package replica

import (
	"bytes"
	"context"
	"crypto/sha256"
	"hash"
	"io"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	"github.com/wasmatrix/wasmatrix/store/blob/s3"
)

const (
	// wholeObject is the size up to which a content comes with its checksums, in one request.
	wholeObject = 1 << 20
	// A request asks for one piece after a jump. While the pieces are read in order, each further one
	// asks for windowGrowth times as many as have been read, up to mostWindow.
	windowGrowth = 15
	mostWindow   = 256
)

var errNoFile = capability.Errorf(capability.NotFound, "it has no copy")

// object reads a content from S3. An object has the format of a file, so each piece can be checked.
// A content that is read in order is also compared with its hash, and may enter the cache.
type object struct {
	ctx    context.Context
	engine *Engine
	store  *s3.Store
	entry  entry
	sums   []byte
	whole  []byte // nil for a large content
	buffer *blob.Buffer

	body             io.ReadCloser // has the pieces from next to before end
	first, next, end int64         // first is where the last jump went

	sum    hash.Hash // of the pieces before hashed
	hashed int64
	caches bool
	file   *content.Writer // for the cache, or nil
}

// openObject opens a content in S3. It and its pieces return NotFound if they are missing or
// damaged. Objects never change, so this node's copy of the catalog needn't be current.
func (e *Engine) openObject(ctx context.Context, hash content.Hash, timeout time.Duration, caches bool) (blob.Source, error) {
	if !e.holds() || !e.Used() {
		return nil, errNoFile
	}
	c, en, err := lookUp(e.cfg.Keys.Peek, hash)
	if err != nil {
		return nil, err
	}
	location, size := c.locationOf(en.GetObject()), en.GetSizeBytes()
	if location == "" {
		return nil, errNoFile
	}
	o := &object{ctx: ctx, engine: e, entry: en, sum: sha256.New(), caches: caches && c.secures(en) && e.cache.admits(size)}
	if o.store, err = e.connect(ctx, location, timeout); err == nil && size > 0 {
		err = o.readSums(size)
	}
	if err != nil {
		_ = o.Close() // it was only read
		return nil, o.failed(err)
	}
	e.s3Failed.Store(nil)
	return o, nil
}

func (o *object) readSums(size int64) error {
	from := size
	if size <= wholeObject {
		from = 0
	}
	data := make([]byte, content.FileSize(size)-from)
	if err := o.request(from, int64(len(data))); err != nil {
		return err
	}
	if err := o.read(data); err != nil {
		return err
	}
	if o.sums = data[size-from:]; from == 0 {
		o.whole = data[:size]
		return o.digest(o.whole, true)
	}
	return nil
}

func (o *object) request(from, length int64) (err error) {
	o.hangUp()
	folder, key := o.entry.place(o.entry.GetObject())
	o.engine.requests.Add(1)
	o.body, err = o.store.Range(o.ctx, folder, key, from, length)
	return err
}

func (o *object) read(into []byte) error {
	if _, err := io.ReadFull(o.body, into); err != nil {
		return capability.Errorf(capability.Unavailable, "read from S3: %w", err)
	}
	return nil
}

// Piece implements [blob.Source].
func (o *object) Piece(n int64) ([]byte, error) {
	size := o.entry.GetSizeBytes()
	length, err := blob.PieceLength(size, n)
	if err != nil {
		return nil, err
	}
	if o.whole != nil {
		return o.whole[n*blob.PieceSize:][:length], nil
	}
	if o.buffer == nil {
		o.buffer = blob.GetBuffer()
	}
	data := o.buffer[:length]
	if n != o.next {
		o.first, o.end = n, n
	}
	if n >= o.end || o.read(data) != nil { // servers hang up on slow readers
		o.end = n + min(max(1, windowGrowth*(n-o.first)), mostWindow)
		if err = o.request(n*blob.PieceSize, min(size, o.end*blob.PieceSize)-n*blob.PieceSize); err == nil {
			err = o.read(data)
		}
	}
	switch o.next = n + 1; {
	case err != nil:
	case !content.Intact(o.entry.hash, o.sums, n, data):
		err = capability.Errorf(capability.NotFound, "the piece at byte %d of its object in S3 fails its checksum", n*blob.PieceSize)
	case n == o.hashed:
		o.hashed++
		err = o.digest(data, o.hashed == blob.Pieces(size))
	}
	if err != nil {
		o.end = 0
		return nil, o.failed(err)
	}
	return data, nil
}

// digest takes the content in order.
func (o *object) digest(data []byte, last bool) error {
	if o.sum.Write(data); last && !bytes.Equal(o.sum.Sum(nil), o.entry.hash[:]) {
		return capability.Errorf(capability.NotFound, "its object in S3 is damaged: %w", content.ErrHash)
	}
	if o.caches = o.caches && !o.engine.cfg.Node(o.engine.cfg.NodeID).BadDisk && o.engine.cache.mayGrow(); !o.caches {
		return nil
	}
	var err error
	if o.file == nil {
		o.file, err = o.engine.contents.Create()
	}
	if err == nil {
		_, err = o.file.Write(data)
	}
	if err == nil && last {
		err = o.file.Place(o.entry.hash)
		o.engine.cache.bytes.Add(blocks(o.entry.GetSizeBytes()))
		o.engine.cache.stamp.Store(0)
	}
	if o.caches = err == nil; err != nil {
		o.engine.cfg.Log.WarnContext(o.ctx, "can't cache the content of a blob; check this node's disk", "err", err)
	}
	return nil
}

// failed tells the leader of a bad object, or remembers that S3 is away. It returns the error.
func (o *object) failed(err error) error {
	switch e := o.engine; {
	case o.ctx.Err() != nil:
	case !blob.Is(err, capability.NotFound):
		e.s3Failed.Store(new(time.Now()))
	case !o.entry.GetDoubted():
		if err := e.reportDoubt(o.ctx, o.entry); err != nil {
			e.cfg.Log.DebugContext(o.ctx, "can't report a bad object in S3; the next read does", "err", err)
		}
	}
	return err
}

func (o *object) hangUp() {
	if o.body != nil {
		_ = o.body.Close() // it was only read
		o.body = nil
	}
}

// Close implements [blob.Source].
func (o *object) Close() error {
	if o.hangUp(); o.buffer != nil {
		blob.PutBuffer(o.buffer)
		o.buffer = nil
	}
	if o.file == nil {
		return nil
	}
	return o.file.Close()
}
