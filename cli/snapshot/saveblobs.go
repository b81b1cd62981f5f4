package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/blob"
	"github.com/wasmatrix/wasmatrix/cli/bucket"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	"github.com/wasmatrix/wasmatrix/operator/restore"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// saveBlobs writes the blobs that the voters store. They come after the databases, because apps
// store a blob before the row that names it.
func (s *saving) saveBlobs(ctx context.Context, saved *pb.Snapshot) error {
	providers := saved.GetMetadata().GetProviders()
	if !slices.ContainsFunc(providers, func(p *pb.Provider) bool { return p.GetProviderType() == capability.TypeBlob }) {
		return nil
	}
	buckets, err := bucket.All(ctx, s.client)
	if err != nil || len(buckets) == 0 {
		return err
	}
	scratch, err := localfile.Temporary(s.scratchDir)
	if err != nil {
		return err
	}
	defer scratch.Close()
	for _, b := range buckets {
		s.info.Blobs = append(s.info.Blobs, restore.Blobs{Info: restore.Info{ProviderID: b.GetProviderId(), Name: b.GetName()}})
		for info, err := range bucket.Replicated(s.client, b.GetProviderId(), b.GetName()).List(ctx, "") {
			if err == nil {
				err = s.saveBlob(ctx, &s.info.Blobs[len(s.info.Blobs)-1], info.Key, scratch)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// saveBlob writes a blob as it is now. It returns an error only if no other one can be saved.
func (s *saving) saveBlob(ctx context.Context, in *restore.Blobs, key string, scratch *os.File) error {
	from := bucket.Replicated(s.client, in.ProviderID, in.Name)
	info, err := downloadBlob(ctx, from, key, scratch)
	if blob.Is(err, capability.Unavailable) { // it may have been replaced while a node was lost
		info, err = downloadBlob(ctx, from, key, scratch)
	}
	if _, local := errors.AsType[*fs.PathError](err); local {
		return err
	}
	if err != nil {
		switch _, now := from.Head(ctx, key); {
		case blob.Is(now, capability.NotFound):
			return nil
		case now != nil:
			return err
		}
		return s.omit(fmt.Sprintf("blob %s/%s/%s", in.ProviderID, in.Name, key), restore.MessageOf(err))
	}
	in.Blobs, in.SizeBytes = in.Blobs+1, in.SizeBytes+uint64(info.Size)
	if err := s.writer.Blob(&pb.SavedBlob{ProviderId: in.ProviderID, Bucket: in.Name, Blob: blob.Describe(info)}); err != nil {
		return err
	}
	return s.add(io.NewSectionReader(scratch, 0, info.Size))
}

func downloadBlob(ctx context.Context, from blob.Bucket, key string, to io.WriterAt) (none capability.BlobInfo, _ error) {
	b, err := from.Get(ctx, key)
	if err != nil {
		return none, err
	}
	defer b.Close()
	_, err = io.Copy(io.NewOffsetWriter(to, 0), b)
	return b.BlobInfo, err
}
