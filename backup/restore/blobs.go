package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// blobsAtOnce is how many blobs are restored in parallel.
const blobsAtOnce = 8

// difference is a key for which a file and the cluster don't have the same blob.
type difference struct {
	key    string
	saved  *snapshotfile.Blob // nil if the file lacks it
	stored bool               // the cluster has one
}

// differences compares a bucket in the file with the cluster's. An error is the last element.
func (r *restoration) differences(ctx context.Context, b *snapshotfile.BlobBucket) iter.Seq2[difference, error] {
	return func(yield func(difference, error) bool) {
		next, stop := iter.Pull2(r.client.bucket(b.ProviderID, b.Name).List(ctx, ""))
		defer stop()
		stored, listErr, more := next()
		for saved, err := range b.All() {
			if err != nil {
				yield(difference{}, rpc.Errorf(rpc.InvalidRequest, "read the file: %w", err))
				return
			}
			for ; more && (listErr != nil || stored.Key < saved.GetKey()); stored, listErr, more = next() {
				if !yield(difference{key: stored.Key, stored: true}, listErr) || listErr != nil {
					return
				}
			}
			has := more && stored.Key == saved.GetKey()
			same := has && stored.ETag == saved.GetEtag() && stored.Modified.Equal(saved.GetModifiedAt().AsTime())
			if !same && !yield(difference{saved.GetKey(), &saved, has}, nil) {
				return
			}
			if has {
				stored, listErr, more = next()
			}
		}
		for more && yield(difference{key: stored.Key, stored: true}, listErr) {
			stored, listErr, more = next()
		}
	}
}

// compareBlobs finds the buckets of the file in which the cluster has other blobs. So one that an
// interrupted restore has begun is not in use.
func (r *restoration) compareBlobs(ctx context.Context) error {
	for _, b := range r.file.Blobs {
		for d, err := range r.differences(ctx, b) {
			if err != nil {
				return err
			}
			if d.stored {
				r.inUse[datasetOfBlobs(b.ProviderID, b.Name)] = true
				break
			}
		}
	}
	return nil
}

func (r *restoration) restoreBlobs(ctx context.Context) error {
	for _, b := range r.file.Blobs {
		at := datasetOfBlobs(b.ProviderID, b.Name)
		if r.inUse[at] && !r.overwrite {
			r.KeptBlobs = append(r.KeptBlobs, DescribeBlobs(b))
			continue
		}
		if err := r.restoreBlobBucket(ctx, b, r.inUse[at] || r.untouched[at]); err != nil {
			return fmt.Errorf("restore %s: %w", at, err)
		}
		r.Blobs = append(r.Blobs, DescribeBlobs(b))
	}
	return nil
}

// restoreBlobBucket adds the blobs that the cluster lacks. With overwrite, it also replaces and
// deletes the others.
func (r *restoration) restoreBlobBucket(ctx context.Context, b *snapshotfile.BlobBucket, overwrite bool) error {
	progress := r.client.Progress()
	defer progress.End()
	to, begun := r.client.bucket(b.ProviderID, b.Name), 0
	var condition capability.BlobCondition
	if !overwrite {
		condition.NoneMatch = capability.AnyETag
	}
	writes, writing := errgroup.WithContext(ctx)
	writes.SetLimit(blobsAtOnce)
	for d, err := range r.differences(ctx, b) {
		if err != nil || writing.Err() != nil {
			return errors.Join(err, writes.Wait(), ctx.Err())
		}
		switch {
		case d.saved != nil:
			writes.Go(func() error { return r.putBlob(writing, b, *d.saved, condition) })
			begun++
			progress.Show("restoring the blobs of %s: %d of %d", b.Name, begun, b.Len())
		case overwrite:
			writes.Go(func() error { _, err := to.Delete(writing, d.key); return err })
		}
	}
	return writes.Wait()
}

func restoreBlob(
	ctx context.Context, to blob.Bucket, b *pb.BlobInfo, content func() io.Reader, c capability.BlobCondition,
) error {
	info := blob.InfoOf(b)
	_, err := to.Put(ctx, info.Key, content, capability.PutOptions{
		ContentType: info.ContentType, Metadata: info.Metadata, Size: &info.Size, Modified: info.Modified, If: c,
	})
	if blob.Is(err, capability.Conflict) {
		return nil
	}
	return err
}

// fingerprintBlobs writes what identifies each bucket of blobs to the writer for it.
func fingerprintBlobs(ctx context.Context, c *client, sumOf func(Dataset) io.Writer) error {
	all, err := rpc.Ask(ctx, c.timeout(), c.Blobs.ListBlobBuckets, &pb.ListBlobBucketsRequest{})
	for _, b := range all.GetBuckets() {
		sum := sumOf(datasetOfBlobs(b.GetProviderId(), b.GetName()))
		for info, err := range c.bucket(b.GetProviderId(), b.GetName()).List(ctx, "") {
			if err != nil {
				return err
			}
			fmt.Fprintf(sum, "%q %s %d\n", info.Key, info.ETag, info.Modified.UnixNano())
		}
	}
	return err
}
