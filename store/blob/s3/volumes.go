package s3

import (
	"context"
	"io"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// restored is the store of a cluster that was restored from another one, which may still run. A
// volume deletes the blobs that its own rows don't name. So the cluster writes, lists and deletes
// these blobs in a folder of its own, and only reads those of its ancestors.
type restored struct {
	store   *Store
	folders []string
}

// WithVolumeFolders returns the store for a value of [capability.Settings.VolumeFolders].
func (s *Store) WithVolumeFolders(folders []string) capability.Blobs {
	if len(folders) == 0 {
		return s
	}
	return restored{s, folders}
}

// places returns where the blobs of a bucket may be, the cluster's own place first.
func (r restored) places(bucket string) (all []string) {
	if capability.IsVolume(capability.TypeBlob, bucket) {
		for _, folder := range r.folders {
			all = append(all, bucket+"@"+folder)
		}
	}
	return append(all, bucket)
}

func (r restored) Put(
	ctx context.Context, bucket, key string, body io.Reader, o capability.PutOptions,
) (capability.BlobInfo, error) {
	return r.store.Put(ctx, r.places(bucket)[0], key, body, o)
}

func (r restored) List(ctx context.Context, bucket, prefix, after string, limit int) ([]capability.BlobInfo, bool, error) {
	return r.store.List(ctx, r.places(bucket)[0], prefix, after, limit)
}

func (r restored) Delete(ctx context.Context, bucket, key, ifMatch string) (bool, error) {
	return r.store.Delete(ctx, r.places(bucket)[0], key, ifMatch)
}

func (r restored) Open(ctx context.Context, bucket, key string) (*capability.OpenBlob, error) {
	return firstFound(ctx, r.places(bucket), key, r.store.Open)
}

func (r restored) Head(ctx context.Context, bucket, key string) (capability.BlobInfo, error) {
	return firstFound(ctx, r.places(bucket), key, r.store.Head)
}

func firstFound[T any](
	ctx context.Context, buckets []string, key string, read func(ctx context.Context, bucket, key string) (T, error),
) (found T, err error) {
	for _, bucket := range buckets {
		if found, err = read(ctx, bucket, key); !blob.Is(err, capability.NotFound) {
			break
		}
	}
	return found, err
}
