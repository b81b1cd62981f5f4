package s3

import (
	"context"
	"io"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/s3client"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// Open implements [capability.Blobs]. After a jump or a broken connection, reading fails if the
// blob was replaced meanwhile.
func (s *Store) Open(ctx context.Context, bucket, key string) (*capability.OpenBlob, error) {
	name, err := s.object(bucket, key)
	if err != nil {
		return nil, err
	}
	d := &download{Store: s, ctx: ctx, name: name}
	o, err := d.request(0)
	if err != nil {
		return nil, s.explainRead(bucket, key, err)
	}
	if d.info = describe(key, o); d.info.Size < 0 {
		_ = d.Close() // it was only read
		return nil, capability.Errorf(capability.Unavailable, "the server doesn't say how large blob %q is", key)
	}
	return &capability.OpenBlob{BlobInfo: d.info, ReadSeekCloser: blob.NewReader(d, d.info.Size)}, nil
}

// download reads an object with as few requests as possible.
type download struct {
	*Store

	ctx    context.Context
	name   string
	info   capability.BlobInfo // empty during the first request
	buffer *blob.Buffer

	body  io.ReadCloser // nil between requests
	next  int64         // the piece with which it continues
	watch *stall.Watch
}

// request asks for the object from a piece on.
func (d *download) request(piece int64) (o minio.ObjectInfo, err error) {
	d.hangUp()
	var (
		options minio.GetObjectOptions
		ctx     context.Context
	)
	if piece > 0 {
		_ = options.SetRange(piece*blob.PieceSize, 0) // it is valid
	}
	ctx, d.watch = stall.NewWatch(d.ctx, d.timeout)
	err = d.watch.Wait(func() (err error) {
		d.body, o, _, err = d.client.GetObject(ctx, d.place.Name, d.name, options)
		return err
	})
	if d.next = piece; err != nil {
		d.hangUp()
	}
	return o, err
}

// Piece implements [blob.Source].
func (d *download) Piece(n int64) ([]byte, error) {
	length, err := blob.PieceLength(d.info.Size, n)
	if err != nil {
		return nil, err
	}
	if d.buffer == nil {
		d.buffer = blob.GetBuffer()
	}
	for range s3client.Attempts {
		if d.body == nil || d.next != n {
			if err := d.resume(n); err != nil {
				return nil, err
			}
		}
		if err = d.watch.Wait(func() error { _, err := io.ReadFull(d.body, d.buffer[:length]); return err }); err == nil {
			d.next++
			return d.buffer[:length], nil
		}
		d.hangUp()
	}
	return nil, d.explain(err)
}

// resume continues with a piece, if the object is still the same.
func (d *download) resume(n int64) error {
	o, err := d.request(n)
	switch {
	case minio.ToErrorResponse(err).Code == minio.NoSuchKey, err == nil && describe("", o).ETag != d.info.ETag:
		err = capability.Errorf(capability.Unavailable, "blob %q was replaced or deleted during its download", d.info.Key)
	case err != nil:
		return d.explain(err)
	case o.Size != d.info.Size-n*blob.PieceSize:
		err = capability.Errorf(capability.Unavailable, "the server has sent another range of blob %q than was asked for", d.info.Key)
	}
	if err != nil {
		d.hangUp()
	}
	return err
}

func (d *download) hangUp() {
	if d.body != nil {
		_ = d.body.Close() // it was only read
		d.body = nil
	}
	if d.watch != nil {
		d.watch.Cancel()
	}
}

// Close implements [blob.Source].
func (d *download) Close() error {
	if d.hangUp(); d.buffer != nil {
		blob.PutBuffer(d.buffer)
		d.buffer = nil
	}
	return nil
}
