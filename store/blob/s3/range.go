package s3

import (
	"context"
	"io"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// Range opens a part of a blob with one request. It returns NotFound if the blob is missing,
// archived or too short.
func (s *Store) Range(ctx context.Context, bucket, key string, from, length int64) (io.ReadCloser, error) {
	name, err := s.object(bucket, key)
	if err != nil {
		return nil, err
	}
	var (
		options minio.GetObjectOptions
		o       minio.ObjectInfo
	)
	if err := options.SetRange(from, from+length-1); err != nil {
		return nil, err
	}
	p := part{&download{Store: s}}
	ctx, p.watch = stall.NewWatch(ctx, s.timeout)
	err = p.watch.Wait(func() (err error) {
		p.body, o, _, err = s.client.GetObject(ctx, s.place.Name, name, options)
		return err
	})
	switch {
	case minio.ToErrorResponse(err).Code == minio.InvalidRange, err == nil && 0 <= o.Size && o.Size < length:
		err = capability.Errorf(capability.NotFound, "object %s is cut off", name)
	case minio.ToErrorResponse(err).Code == minio.NoSuchKey:
		err = capability.Errorf(capability.NotFound, "object %s is missing", name)
	case minio.ToErrorResponse(err).Code == "InvalidObjectState":
		err = capability.Errorf(capability.NotFound, "object %s is archived", name)
	case err != nil:
		err = s.explain(err)
	case o.Size > length:
		err = capability.Errorf(capability.Unavailable, "the server has sent another range of object %s than was asked for", name)
	default:
		return p, nil
	}
	p.hangUp()
	return nil, err
}

// part is the body of one response.
type part struct{ *download }

// Read implements [io.Reader].
func (p part) Read(into []byte) (n int, err error) {
	err = p.watch.Wait(func() (err error) { n, err = p.body.Read(into); return err })
	return n, err
}
