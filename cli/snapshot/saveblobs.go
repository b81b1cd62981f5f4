package snapshot

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/wasmatrix/wasmatrix/backup/restore"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/bucket"
	"github.com/wasmatrix/wasmatrix/cli/localfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	blobreplica "github.com/wasmatrix/wasmatrix/store/blob/replica"
)

// noteBlobs remembers the blobs that a range of keys names.
func (s *saving) noteBlobs(r *pb.KeyRange) error {
	providerID := strings.TrimPrefix(r.GetBucket().GetProviderId(), capability.BlobNames)
	for _, k := range r.GetKeys() {
		info, err := blobreplica.Named(k.GetKey(), k.GetValue())
		if err != nil {
			return err
		}
		if info == nil {
			continue
		}
		if s.blobs == nil {
			if s.blobs, err = localfile.Temporary(s.scratchDir); err != nil {
				return err
			}
		}
		saved := &pb.SavedBlob{ProviderId: providerID, Bucket: r.GetBucket().GetName(), Blob: info}
		if _, err := protodelim.MarshalTo(s.blobs, saved); err != nil {
			return err
		}
	}
	return nil
}

func (s *saving) forgetBlobs() {
	if s.blobs != nil {
		_ = s.blobs.Close() // it has no name
	}
}

// saveNamedBlobs writes the blobs that were noted. One whose content is gone is saved as it is now.
func (s *saving) saveNamedBlobs(ctx context.Context, scratch *os.File) error {
	var in *restore.Blobs
	for names := bufio.NewReader(io.NewSectionReader(s.blobs, 0, math.MaxInt64)); ; {
		b := &pb.SavedBlob{}
		err := protodelim.UnmarshalFrom(names, b)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if in == nil || in.ProviderID != b.GetProviderId() || in.Name != b.GetBucket() {
			s.info.Blobs = append(s.info.Blobs, restore.Blobs{Info: restore.Info{ProviderID: b.GetProviderId(), Name: b.GetBucket()}})
			in = &s.info.Blobs[len(s.info.Blobs)-1]
		}
		if s.client.Persist(ctx, func(ctx context.Context) error { return s.dumpBlob(ctx, b.GetBlob(), scratch) }) == nil {
			err = s.addBlob(in, b.GetBlob(), scratch)
		} else {
			problems := len(s.info.Problems)
			if err = s.saveBlob(ctx, in, b.GetBlob().GetKey(), scratch); err == nil && len(s.info.Problems) == problems {
				s.mixed = true
			}
		}
		if err != nil {
			return err
		}
	}
}

func (s *saving) dumpBlob(ctx context.Context, info *pb.BlobInfo, scratch *os.File) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.client.Data.DumpBlob(ctx, &pb.DumpBlobRequest{Blob: info})
	for at := int64(0); at < info.GetSizeBytes() && err == nil; {
		var resp *pb.DumpBlobResponse
		if resp, err = stream.Recv(); err == nil {
			_, err = scratch.WriteAt(resp.GetData(), at)
		}
		at += int64(len(resp.GetData()))
	}
	return err
}

// saveBlobs writes the blobs that the voters store. Without noted ones, it takes the present
// ones. They come after the databases, because apps store a blob before the row that names it.
func (s *saving) saveBlobs(ctx context.Context, saved *pb.Snapshot) error {
	providers := saved.GetMetadata().GetProviders()
	if !slices.ContainsFunc(providers, func(p *pb.Provider) bool { return p.GetProviderType() == capability.TypeBlob }) {
		return nil
	}
	buckets, err := bucket.All(ctx, s.client)
	if err != nil || len(buckets) == 0 && s.blobs == nil {
		return err
	}
	scratch, err := localfile.Temporary(s.scratchDir)
	if err != nil {
		return err
	}
	defer scratch.Close()
	if s.blobs != nil {
		return s.saveNamedBlobs(ctx, scratch)
	}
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
	return s.addBlob(in, blob.Describe(info), scratch)
}

func (s *saving) addBlob(in *restore.Blobs, info *pb.BlobInfo, scratch *os.File) error {
	in.Blobs, in.SizeBytes = in.Blobs+1, in.SizeBytes+uint64(info.GetSizeBytes())
	if err := s.writer.Blob(&pb.SavedBlob{ProviderId: in.ProviderID, Bucket: in.Name, Blob: info}); err != nil {
		return err
	}
	return s.add(io.NewSectionReader(scratch, 0, info.GetSizeBytes()))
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
