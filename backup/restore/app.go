package restore

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// Replace overwrites datasets of the cluster with those in a file. It restores neither metadata nor
// apps. It also empties the present buckets that the file lacks.
func Replace(ctx context.Context, cfg Config, f *snapshotfile.File, present []*pb.BucketChange) (notes []string, _ error) {
	cfg.Overwrite = true
	r := newRestoration(newClient(cfg), f)
	r.overwrite, r.Problems = true, nil
	for _, b := range f.Buckets {
		r.inUse[datasetOfBucket(b.Bucket)] = true
	}
	for _, b := range f.Blobs {
		r.inUse[datasetOfBlobs(b.ProviderID, b.Name)] = true
	}
	for _, b := range present {
		if err := r.emptyUnsaved(ctx, b); err != nil {
			return nil, fmt.Errorf("empty bucket %s: %w", b.GetName(), err)
		}
	}
	if err := r.restoreData(ctx); err != nil {
		return nil, err
	}
	if err := r.repairBlobs(ctx); err != nil || len(r.Problems) == 0 {
		return r.Notes, err
	}
	return r.Notes, rpc.Errorf(rpc.InvalidRequest, "restore %s: %s", r.Problems[0].What, r.Problems[0].Why)
}

func (r *restoration) emptyUnsaved(ctx context.Context, b *pb.BucketChange) error {
	switch keys := (&pb.Bucket{ProviderId: b.GetProviderId(), Name: b.GetName()}); {
	case b.GetBlobs() && !r.inUse[datasetOfBlobs(b.GetProviderId(), b.GetName())]:
		return r.restoreBlobBucket(ctx, &snapshotfile.BlobBucket{ProviderID: b.GetProviderId(), Name: b.GetName()}, true)
	case !b.GetBlobs() && !r.inUse[datasetOfBucket(keys)]:
		return rpc.Persist(ctx, r.client.timeout(), func(ctx context.Context) error {
			_, err := r.client.Data.RestoreKeys(ctx, &pb.RestoreKeysRequest{
				Range: &pb.KeyRange{Bucket: keys, Last: true}, Overwrite: true,
			})
			return err
		})
	}
	return nil
}

// Summarize returns the size, the migrations and the jobs of an SQLite file.
func Summarize(ctx context.Context, file *io.SectionReader) (*pb.DatabaseSummary, error) {
	s := &pb.DatabaseSummary{SizeBytes: uint64(file.Size())}
	return s, replica.Summarize(ctx, &blocks{SectionReader: file}, os.TempDir(), s)
}
