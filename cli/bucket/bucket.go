package bucket

import (
	"context"
	"io"
	"iter"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/blob"
	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Bucket is a bucket of blobs in a cluster.
type Bucket struct {
	client *client.Client
	blobs  *blob.Client
	name   string
}

// Open returns a bucket of a provider. It makes no call.
func Open(c *client.Client, providerID, name string) Bucket {
	nodes := func() []pb.BlobServiceClient { return []pb.BlobServiceClient{c.Blobs} }
	return Bucket{c, &blob.Client{ProviderID: providerID, Nodes: nodes, Timeout: c.Timeout}, name}
}

// Replicated is like [Open] for what the voters store, whatever the provider's backend, state and
// quotas are. Only admins may use it.
func Replicated(c *client.Client, providerID, name string) Bucket {
	b := Open(c, providerID, name)
	b.blobs.Replicated = true
	return b
}

// All returns the buckets that the voters store.
func All(ctx context.Context, c *client.Client) ([]*pb.BlobBucket, error) {
	resp, err := client.Ask(ctx, c, c.Blobs.ListBlobBuckets, &pb.ListBlobBucketsRequest{})
	return resp.GetBuckets(), explain(err)
}

func explain(err error) error { return rpc.UpgradeFirst("that was asked", err) }

func (b Bucket) persist(ctx context.Context, attempt func(context.Context) error) error {
	return explain(b.client.Persist(ctx, attempt))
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
