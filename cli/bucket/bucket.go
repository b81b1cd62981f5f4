package bucket

import (
	"context"

	"github.com/wasmatrix/wasmatrix/cli/client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// Open returns a bucket of a provider. It makes no call.
func Open(c *client.Client, providerID, name string) blob.Bucket {
	return blob.OpenBucket(c.Blobs, blob.Client{ProviderID: providerID, Timeout: c.Timeout}, name)
}

// Replicated is like [Open] for what the voters store, whatever the provider's backend, state and
// quotas are. Only admins may use it.
func Replicated(c *client.Client, providerID, name string) blob.Bucket {
	return blob.OpenBucket(c.Blobs, blob.Client{ProviderID: providerID, Timeout: c.Timeout, Replicated: true}, name)
}

// All returns the buckets that the voters store.
func All(ctx context.Context, c *client.Client) ([]*pb.BlobBucket, error) {
	resp, err := client.Ask(ctx, c, c.Blobs.ListBlobBuckets, &pb.ListBlobBucketsRequest{})
	return resp.GetBuckets(), err
}
