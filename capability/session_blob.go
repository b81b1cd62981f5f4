package capability

import (
	"context"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/wasmatrix/wasmatrix/internal/share"
)

// Blobs returns the blobs of a capability. Each call is checked against the grants at that time. An
// empty bucket is the instance's own, see [Caller.BlobBucket]. The result may be used concurrently,
// and after the session is closed.
func (s *Session) Blobs(capabilityID string) Blobs { return sessionBlobs{s, capabilityID} }

// CheckBlobs returns the name of a bucket, or an error unless the operations are allowed in it.
func (s *Session) CheckBlobs(ctx context.Context, capabilityID string, does Key, bucket string) (string, error) {
	if _, err := (sessionBlobs{s, capabilityID}).engine(does, &bucket); err != nil {
		ctx, began := s.beginLocal(ctx, TypeBlob, "head")
		return "", s.observed(ctx, TypeBlob, "head", capabilityID, began, err)
	}
	return bucket, nil
}

// sessionBlobs checks calls, and passes them to the engine of a capability.
type sessionBlobs struct {
	session *Session
	id      string
}

// engine returns the engine if the operations are allowed in the bucket. It replaces an empty
// bucket by the instance's own.
func (b sessionBlobs) engine(does Key, bucket *string) (Blobs, error) {
	s := b.session
	right, err := s.rights.Load().Of(b.id, TypeBlob)
	if err != nil {
		return nil, err
	}
	own := s.caller.BlobBucket()
	if *bucket == "" {
		*bucket = own
	} else if err := ValidateBucket(*bucket); err != nil {
		return nil, err
	}
	if err := right.BlobBucket(does, own, *bucket); err != nil {
		return nil, err
	}
	return Find[Blobs](s.directory, Call{Caller: &s.caller, Grant: right.Grant})
}

// call makes a call and notifies the observer.
func (b sessionBlobs) call(
	ctx context.Context, operation string, does Key, bucket *string, do func(context.Context, Blobs) error,
) error {
	ctx, began, err := b.session.begin(ctx, TypeBlob, operation)
	if err != nil {
		return err
	}
	engine, err := b.engine(does, bucket)
	if err == nil {
		err = do(share.WithApp(ctx, b.session.caller.Database()), engine)
	}
	return b.session.observed(ctx, TypeBlob, operation, b.id, began, err)
}

// Put implements [Blobs].
func (b sessionBlobs) Put(ctx context.Context, bucket, key string, body io.Reader, o PutOptions) (info BlobInfo, err error) {
	err = b.call(ctx, "put", WriteKey, &bucket, func(ctx context.Context, engine Blobs) (err error) {
		if err = ValidateKey(key); err == nil {
			err = o.normalize()
		}
		if err == nil {
			info, err = engine.Put(ctx, bucket, key, &blobBody{from: b.session.Gate.Body(ctx, body), size: o.Size}, o)
		}
		return err
	})
	return info, err
}

// Open implements [Blobs].
func (b sessionBlobs) Open(ctx context.Context, bucket, key string) (blob *OpenBlob, err error) {
	err = b.call(ctx, "get", ReadKey, &bucket, func(ctx context.Context, engine Blobs) (err error) {
		if err = ValidateKey(key); err == nil {
			blob, err = engine.Open(ctx, bucket, key)
		}
		return err
	})
	return blob, err
}

// Head implements [Blobs].
func (b sessionBlobs) Head(ctx context.Context, bucket, key string) (info BlobInfo, err error) {
	err = b.call(ctx, "head", ReadKey, &bucket, func(ctx context.Context, engine Blobs) (err error) {
		if err = ValidateKey(key); err == nil {
			info, err = engine.Head(ctx, bucket, key)
		}
		return err
	})
	return info, err
}

// List implements [Blobs]. The limit is capped at [MaxList], which is also used for 0.
func (b sessionBlobs) List(ctx context.Context, bucket, prefix, after string, limit int) (all []BlobInfo, more bool, err error) {
	if limit <= 0 || limit > MaxList {
		limit = MaxList
	}
	err = b.call(ctx, "list", ReadKey, &bucket, func(ctx context.Context, engine Blobs) (err error) {
		if len(prefix) > MaxKey || len(after) > MaxKey || !utf8.ValidString(prefix) || !utf8.ValidString(after) {
			return Errorf(InvalidRequest, "invalid prefix or start key; want up to %d bytes of UTF-8", MaxKey)
		}
		all, more, err = engine.List(ctx, bucket, prefix, after, limit)
		return err
	})
	return all, more, err
}

// Delete implements [Blobs].
func (b sessionBlobs) Delete(ctx context.Context, bucket, key, ifMatch string) (existed bool, err error) {
	err = b.call(ctx, "delete", DeleteKey, &bucket, func(ctx context.Context, engine Blobs) (err error) {
		if err = ValidateKey(key); err == nil {
			ifMatch, err = bareETag(ifMatch)
		}
		if err == nil {
			existed, err = engine.Delete(ctx, bucket, key, ifMatch)
		}
		return err
	})
	return existed, err
}

// blobBody is the body of a new blob. It fails if the body is too long, or hasn't the announced
// size. Its errors are [io.EOF] or an [*Error].
type blobBody struct {
	from io.Reader
	size *int64
	read int64
}

func (b *blobBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	ended := err == io.EOF // a wrapped one is a broken connection
	switch b.read += int64(n); {
	case b.read > MaxBlob:
		return 0, blobTooLarge()
	case b.size != nil && b.read > *b.size:
		return 0, Errorf(InvalidRequest, "the body is longer than the %d bytes that were announced", *b.size)
	case b.size != nil && ended && b.read < *b.size:
		return 0, Errorf(InvalidRequest, "the body ends after %d of the %d bytes that were announced", b.read, *b.size)
	case err == nil || ended:
		return n, err
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return n, e
	}
	return n, Errorf(InvalidRequest, "read the body of the blob: %w", err)
}
