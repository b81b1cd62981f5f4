package blob

import (
	"context"
	"io"
	"iter"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Bucket is a bucket for commands and restores. It repeats calls while the cluster has no leader.
type Bucket struct {
	blobs *Client
	name  string
}

// OpenBucket returns a bucket that one node serves. It makes no call.
func OpenBucket(node pb.BlobServiceClient, c Client, name string) Bucket {
	c.Nodes = func() []pb.BlobServiceClient { return []pb.BlobServiceClient{node} }
	return Bucket{&c, name}
}

func (b Bucket) persist(ctx context.Context, attempt func(context.Context) error) error {
	return rpc.Persist(ctx, b.blobs.Timeout, attempt)
}

// List returns the blobs with a prefix, in byte order. An error is the last element.
func (b Bucket) List(ctx context.Context, prefix string) iter.Seq2[capability.BlobInfo, error] {
	return func(yield func(capability.BlobInfo, error) bool) {
		var page []capability.BlobInfo
		for after, more := "", true; more; {
			err := b.persist(ctx, func(ctx context.Context) (err error) {
				page, more, err = b.blobs.List(ctx, b.name, prefix, after, capability.MaxList)
				return err
			})
			if err != nil {
				yield(capability.BlobInfo{}, err)
				return
			}
			for _, info := range page {
				if after = info.Key; !yield(info, nil) {
					return
				}
			}
		}
	}
}

// Head describes a blob.
func (b Bucket) Head(ctx context.Context, key string) (info capability.BlobInfo, _ error) {
	err := b.persist(ctx, func(ctx context.Context) (err error) {
		info, err = b.blobs.Head(ctx, b.name, key)
		return err
	})
	return info, err
}

// Get opens a blob, which the caller must close.
func (b Bucket) Get(ctx context.Context, key string) (open *capability.OpenBlob, _ error) {
	err := b.persist(ctx, func(ctx context.Context) (err error) {
		open, err = b.blobs.Open(ctx, b.name, key)
		return err
	})
	return open, err
}

// Put stores the content that body returns for each attempt.
func (b Bucket) Put(
	ctx context.Context, key string, body func() io.Reader, o capability.PutOptions,
) (info capability.BlobInfo, _ error) {
	err := b.persist(ctx, func(ctx context.Context) (err error) {
		info, err = b.blobs.Put(ctx, b.name, key, body(), o)
		return err
	})
	return info, err
}

// Delete deletes a blob, and reports whether it existed.
func (b Bucket) Delete(ctx context.Context, key string) (existed bool, _ error) {
	err := b.persist(ctx, func(ctx context.Context) (err error) {
		existed, err = b.blobs.Delete(ctx, b.name, key, "")
		return err
	})
	return existed, err
}
