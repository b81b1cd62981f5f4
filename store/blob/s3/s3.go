package s3

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/s3client"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// Store holds the blobs of one provider.
type Store struct {
	client  *s3client.Client
	place   capability.S3Bucket
	timeout time.Duration
	log     *slog.Logger
	repeats bool                    // its user repeats failed writes, so their errors need no advice
	support atomic.Pointer[support] // nil before a probe has succeeded
}

var _ capability.Blobs = (*Store)(nil)

// Open returns the store of a backend s3://. It doesn't contact the server.
func Open(b capability.Backend, timeout time.Duration, log *slog.Logger) (*Store, error) {
	client, err := s3client.New(s3client.Config{Endpoint: b.S3.Endpoint, Region: b.S3.Region, AccessKey: b.User, Secret: b.Password})
	if err != nil {
		return nil, err
	}
	return &Store{client: client, place: *b.S3, timeout: timeout, log: log}, nil
}

// On returns a store for objects that never change. It needs only the place's name and prefix.
func On(client *s3client.Client, place capability.S3Bucket, timeout time.Duration, log *slog.Logger) *Store {
	return &Store{client: client, place: place, timeout: timeout, log: log, repeats: true}
}

// Check returns an error unless the bucket can be listed.
func (s *Store) Check(ctx context.Context) error {
	for o := range s.client.ListObjectsIter(ctx, s.place.Name, minio.ListObjectsOptions{Prefix: s.place.Prefix, MaxKeys: 1}) {
		return s.explain(o.Err)
	}
	return s.explain(ctx.Err())
}

// Close closes the idle connections.
func (s *Store) Close() error {
	s.client.Close()
	return nil
}

// object returns the name of a blob's object. Some servers resolve dots in it, so a key with them
// could reach into another bucket of blobs.
func (s *Store) object(bucket, key string) (string, error) {
	parts := strings.Split(strings.ReplaceAll(key, `\`, "/"), "/")
	if slices.Contains(parts, ".") || slices.Contains(parts, "..") || slices.Contains(parts[:len(parts)-1], "") {
		return "", capability.Errorf(capability.InvalidRequest,
			"invalid key %q; with the backend s3://, it can't begin with a slash, or have nothing, . or .. between slashes", key)
	}
	return strings.TrimPrefix(s.place.Prefix+"/"+bucket+"/"+key, "/"), nil
}

// Head implements [capability.Blobs].
func (s *Store) Head(ctx context.Context, bucket, key string) (none capability.BlobInfo, _ error) {
	name, err := s.object(bucket, key)
	if err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	o, err := s.client.StatObject(ctx, s.place.Name, name, minio.StatObjectOptions{})
	if err != nil {
		return none, s.explainRead(bucket, key, err)
	}
	return describe(key, o), nil
}

// etag returns the ETag of a blob, or "" if it doesn't exist.
func (s *Store) etag(ctx context.Context, bucket, key string) (string, error) {
	info, err := s.Head(ctx, bucket, key)
	if blob.Is(err, capability.NotFound) {
		return "", nil
	}
	return info.ETag, err
}

func describe(key string, o minio.ObjectInfo) capability.BlobInfo {
	info := capability.BlobInfo{
		Key: key, Size: o.Size, ETag: strings.Trim(o.ETag, `"`), ContentType: o.ContentType, Modified: o.LastModified,
	}
	for name, value := range o.UserMetadata {
		if info.Metadata == nil {
			info.Metadata = map[string]string{}
		}
		info.Metadata[strings.ToLower(name)] = strings.ToValidUTF8(value, "\uFFFD")
	}
	return info
}

// List implements [capability.Blobs].
func (s *Store) List(
	ctx context.Context, bucket, prefix, after string, limit int,
) (all []capability.BlobInfo, more bool, _ error) {
	if _, err := s.object(bucket, prefix+"x"); err != nil {
		return nil, false, nil // no key can begin like that
	}
	base, _ := s.object(bucket, "")
	o := minio.ListObjectsOptions{Prefix: base + prefix, Recursive: true, MaxKeys: min(limit+1, capability.MaxList)}
	if after != "" && after >= prefix { // SeaweedFS would ignore the prefix
		o.StartAfter = base + after
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	for object := range s.client.ListObjectsIter(ctx, s.place.Name, o) {
		key, ours := strings.CutPrefix(object.Key, base)
		switch {
		case object.Err != nil:
			return nil, false, s.explain(object.Err)
		case !ours || capability.ValidateKey(key) != nil: // written by another tool
		case !strings.HasPrefix(key, prefix): // the caller may delete what it gets
		case len(all) == limit:
			return all, true, nil
		default:
			object.UserMetadata = nil
			all = append(all, describe(key, object))
		}
	}
	return all, false, s.explain(ctx.Err())
}

// Delete implements [capability.Blobs].
func (s *Store) Delete(ctx context.Context, bucket, key, ifMatch string) (bool, error) {
	etag, err := s.etag(ctx, bucket, key)
	if err != nil || etag == "" {
		return false, err
	}
	if err := (capability.BlobCondition{Match: ifMatch}).Check(key, etag); err != nil {
		return false, err
	}
	var write s3client.Write
	if ifMatch == etag {
		write.DeleteIfMatch = etag
	}
	ctx, cancel := context.WithTimeout(write.In(ctx), s.timeout)
	defer cancel()
	name, _ := s.object(bucket, key) // Head has checked it
	err = s.client.RemoveObject(ctx, s.place.Name, name, minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return write.Unsure, nil
	}
	return err == nil, s.explainWrite(&write, err)
}

func (s *Store) explainRead(bucket, key string, err error) error {
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
		return capability.NoBlob(bucket, key)
	}
	return s.explain(err)
}

// explain converts an error of the library, and adds what usually causes it. nil stays nil.
func (s *Store) explain(err error) error {
	if err == nil {
		return nil
	}
	explained := s.client.Explain(s.place.Name, err)
	switch minio.ToErrorResponse(err).Code {
	case minio.PreconditionFailed, "ConditionalRequestConflict", minio.NoSuchKey:
		return capability.Errorf(capability.Conflict, "the condition is not met: the blob was changed during the call")
	case "QuotaExceeded", minio.EntityTooLarge, "MetadataTooLarge":
		return capability.Errorf(capability.Exhausted, "%w", explained)
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return capability.FromError(explained)
	}
	return capability.Errorf(capability.Unavailable, "%w", explained)
}
