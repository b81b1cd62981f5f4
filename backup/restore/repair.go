package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// checkWithin limits how long a restore looks for lost contents. An app may be stopped meanwhile.
const checkWithin = 30 * time.Second

// Lost holds the blobs whose contents a cluster has lost, by ETag.
type Lost map[string][]*pb.SavedBlob

// Contents opens a saved content by its ETag. It and its readers wrap [snapshotfile.ErrLost] if
// the content is missing or damaged.
type Contents func(context.Context, *pb.BlobInfo) (io.ReadCloser, error)

// Repaired says what a repair has done. It is the JSON output of operator repair.
type Repaired struct {
	// How many contents were stored again, and their size.
	Contents int    `json:"contents"`
	Bytes    uint64 `json:"bytes"`
	// How many contents stay lost that only the history names.
	LostFromHistory int `json:"lost_from_history"`
	// The blobs that stay unreadable.
	Problems []Problem `json:"problems"`
}

// FindLost asks a cluster which contents it has lost.
func FindLost(ctx context.Context, cfg Config) (lost Lost, _ error) {
	c := newClient(cfg)
	progress := c.Progress()
	defer progress.End()
	progress.Show("checking the contents of blobs")
	err := rpc.Persist(ctx, c.timeout(), func(ctx context.Context) error {
		lost = Lost{}
		stream, err := c.Data.ListLostContents(ctx, &pb.ListLostContentsRequest{})
		for err == nil {
			var resp *pb.ListLostContentsResponse
			if resp, err = stream.Recv(); err == nil {
				etag := resp.GetBlob().GetBlob().GetEtag()
				lost[etag] = append(lost[etag], resp.GetBlob())
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	return lost, err
}

// In returns the part of the lost contents that a file has under any name, and a way to open them.
func (lost Lost) In(f *snapshotfile.File) (Lost, Contents, error) {
	part, saved := Lost{}, map[string]snapshotfile.Blob{}
	for _, bucket := range f.Blobs {
		for b, err := range bucket.All() {
			if err != nil {
				return nil, nil, rpc.Errorf(rpc.InvalidRequest, "read the file: %w", err)
			}
			if etag := b.GetEtag(); lost[etag] != nil && b.SameAs == nil && (b.LeftAt == "" || f.Source != nil) {
				part[etag], saved[etag] = lost[etag], b
			}
		}
	}
	return part, func(ctx context.Context, wanted *pb.BlobInfo) (io.ReadCloser, error) {
		b, ok := saved[wanted.GetEtag()]
		switch {
		case !ok:
			return nil, fmt.Errorf("%w: the snapshot lacks it", snapshotfile.ErrLost)
		case b.LeftAt != "":
			return f.Source(ctx, b.BlobInfo, b.LeftAt)
		}
		return io.NopCloser(b.Content()), nil
	}, nil
}

// Repair stores lost contents again. It changes no blob, and so rolls nothing back.
func Repair(ctx context.Context, cfg Config, lost Lost, from Contents) (Repaired, error) {
	c, sending := newClient(cfg), semaphore.NewWeighted(blobBytesAtOnce)
	progress := c.Progress()
	defer progress.End()
	var counting sync.Mutex
	done, begun := Repaired{Problems: []Problem{}}, 0
	writes, ctx := errgroup.WithContext(ctx)
	for _, names := range lost {
		b := names[0].GetBlob()
		weight := min(max(b.GetSizeBytes(), blobBytesAtOnce/blobsAtOnce), blobBytesAtOnce)
		if err := sending.Acquire(ctx, weight); err != nil {
			return Repaired{}, cmp.Or(writes.Wait(), err)
		}
		begun++
		progress.Show("fetching lost contents: %d of %d", begun, len(lost))
		writes.Go(func() error {
			defer sending.Release(weight)
			err := rpc.Persist(ctx, c.timeout(), func(ctx context.Context) error { return c.repairContent(ctx, b, from) })
			counting.Lock()
			defer counting.Unlock()
			return done.count(names, err)
		})
	}
	err := writes.Wait()
	slices.SortFunc(done.Problems, func(a, b Problem) int { return cmp.Compare(a.What, b.What) })
	return done, err
}

// count records the outcome for one content. It returns the errors that end a repair.
func (r *Repaired) count(names []*pb.SavedBlob, err error) error {
	switch {
	case err == nil:
		r.Contents, r.Bytes = r.Contents+1, r.Bytes+uint64(names[0].GetBlob().GetSizeBytes())
	case !errors.Is(err, snapshotfile.ErrLost):
		return err
	case names[0].GetBucket() == "":
		r.LostFromHistory++
	default:
		for _, b := range names {
			what := fmt.Sprintf("blob %s/%s/%s", b.GetProviderId(), b.GetBucket(), b.GetBlob().GetKey())
			r.Problems = append(r.Problems, Problem{what, MessageOf(err)})
		}
	}
	return nil
}

func (c *client) repairContent(ctx context.Context, b *pb.BlobInfo, from Contents) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	content, err := from(ctx, b)
	if err != nil {
		return ofSource(err)
	}
	defer content.Close()
	stream, err := c.Data.RepairContent(ctx)
	if err != nil {
		return err
	}
	failed := stream.Send(&pb.RepairContentRequest{Blob: &pb.BlobInfo{Etag: b.GetEtag(), SizeBytes: b.GetSizeBytes()}})
	for left := b.GetSizeBytes(); left > 0 && failed == nil; left -= blob.PieceSize {
		piece := make([]byte, min(left, blob.PieceSize)) // gRPC may still read the previous one
		if _, err := io.ReadFull(content, piece); err != nil {
			return ofSource(err)
		}
		failed = stream.Send(&pb.RepairContentRequest{Data: piece})
	}
	_, err = stream.CloseAndRecv() // also says why Send has failed
	return err
}

// ofSource keeps a timeout of the storage from counting as one of the cluster.
func ofSource(err error) error {
	if errors.Is(err, snapshotfile.ErrLost) {
		return rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	return rpc.Errorf(rpc.InvalidRequest, "read a content from the snapshot or the backup: %s", err.Error())
}

// repairBlobs stores the file's contents that the cluster has lost. The blobs that have them look
// complete, so the other steps skip them.
func (r *restoration) repairBlobs(ctx context.Context) error {
	if len(r.file.Blobs) == 0 {
		return nil
	}
	looking, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	lost, err := FindLost(looking, r.client.Config)
	if err != nil { // an outage of S3 must not hold up the restore of rows and keys
		r.note("the blobs that the cluster already had were not checked, so run `wasmatrix operator repair` later: %s", MessageOf(err))
		return ctx.Err()
	}
	lost, contents, err := lost.In(r.file)
	if err != nil {
		return err
	}
	done, err := Repair(ctx, r.client.Config, lost, contents)
	if done.Contents > 0 {
		r.note("lost contents of blobs that were stored again: %d", done.Contents)
	}
	r.Problems = append(r.Problems, done.Problems...)
	if err != nil {
		r.Problems = append(r.Problems, Problem{"lost contents of blobs", MessageOf(err)})
	}
	return ctx.Err()
}
