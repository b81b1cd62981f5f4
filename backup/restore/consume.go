package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// A disk that was more than half full has no room for the data beside its snapshot. A bootstrap
// then restores the copy from its end, and cuts off what the cluster has. What is left of the copy
// is what is left to do, also after a crash.

// stepBytes is how much data exists twice, unless a blob is larger.
const stepBytes = 8 << 20

// cutOff is what a copy has lost with its end. It is stored beside the copy.
type cutOff struct {
	ID       string    `json:"id"`
	Problems []Problem `json:"problems"`
}

// CutOffPath returns the file beside a copy whose end may have been cut off.
func CutOffPath(copyPath string) string { return copyPath + ".cut" }

// openCopy begins the restore of a copy, and reports whether it may have been cut.
func openCopy(c *client, content *os.File) (_ *restoration, cut bool, _ error) {
	info, err := content.Stat()
	if err != nil {
		return nil, false, err
	}
	var lost cutOff
	open := snapshotfile.Open
	raw, err := os.ReadFile(CutOffPath(content.Name()))
	if cut = !errors.Is(err, fs.ErrNotExist); cut {
		if open, err = snapshotfile.OpenRest, cmp.Or(err, json.Unmarshal(raw, &lost)); err != nil {
			return nil, false, fmt.Errorf("read %s: %w", CutOffPath(content.Name()), err)
		}
	}
	f, err := open(content, info.Size())
	if err != nil {
		return nil, false, fmt.Errorf("%s is not a valid snapshot: %w", content.Name(), err)
	}
	r := newRestoration(c, f)
	if cut {
		f.ID, r.Problems = lost.ID, lost.Problems
	}
	return r, cut, nil
}

// consumer moves the blobs and databases of a copy into the cluster.
type consumer struct {
	*restoration

	content *os.File
	stored  int // how many problems are stored, or -1
}

func (r *restoration) consume(ctx context.Context, content *os.File) error {
	c, f := &consumer{r, content, -1}, r.file
	for _, b := range slices.Backward(f.Blobs) {
		for group, err := range b.Backward() {
			for len(group) > 0 && err == nil {
				group, err = c.lastBlobs(ctx, b, group)
			}
			if err != nil {
				return fmt.Errorf("restore %s: %w", datasetOfBlobs(b.ProviderID, b.Name), err)
			}
		}
	}
	for _, d := range slices.Backward(f.Databases) {
		if err := r.excuse(DatasetOfDatabase(d.Database).String(), c.database(ctx, d)); err != nil {
			return err
		}
		if err := c.cut(d.At); err != nil {
			return err
		}
	}
	f.Blobs, f.Databases = nil, nil
	return nil
}

// cut ends the copy at a position, unless it has keys or modules after it.
func (c *consumer) cut(at int64) error {
	if at < c.file.Tail {
		return nil
	}
	if c.stored != len(c.Problems) {
		raw, err := json.Marshal(cutOff{c.file.ID, c.Problems})
		if err == nil {
			err = atomicfile.Write(CutOffPath(c.content.Name()), raw)
		}
		if c.stored = len(c.Problems); err != nil {
			return err
		}
	}
	return cmp.Or(c.content.Truncate(at), atomicfile.Sync(c.content))
}

// lastBlobs restores the last blobs of a group, and returns the others.
func (c *consumer) lastBlobs(
	ctx context.Context, b *snapshotfile.BlobBucket, group []snapshotfile.Blob,
) ([]snapshotfile.Blob, error) {
	first := len(group)
	for bytes := int64(0); first > 0 && bytes < stepBytes; {
		if first--; group[first].LeftAt == "" {
			bytes += group[first].GetSizeBytes()
		}
	}
	for _, shared := range []bool{false, true} {
		writes, ctx := errgroup.WithContext(ctx)
		writes.SetLimit(blobsAtOnce)
		for _, one := range group[first:] {
			if (one.SameAs != nil) == shared {
				writes.Go(func() error {
					err := c.blob(ctx, b, one)
					if !blob.Is(err, capability.NotFound) {
						return err
					}
					c.loseBlob(b, one, err)
					return nil
				})
			}
		}
		if err := writes.Wait(); err != nil {
			return nil, err
		}
	}
	return group[:first], c.cut(group[first].At)
}

func (c *consumer) blob(ctx context.Context, in *snapshotfile.BlobBucket, b snapshotfile.Blob) error {
	absent := capability.BlobCondition{NoneMatch: capability.AnyETag}
	if b.SameAs == nil {
		return c.putBlob(ctx, in, b, absent)
	}
	same, err := c.client.bucket(b.SameAs.GetProviderId(), b.SameAs.GetBucket()).Get(ctx, b.SameAs.GetBlob().GetKey())
	if err != nil {
		return err
	}
	defer same.Close()
	if same.ETag != b.GetEtag() {
		return capability.Errorf(capability.NotFound, "blob %q, which had the same content, was changed during the restore", same.Key)
	}
	return restoreBlob(ctx, c.client.bucket(in.ProviderID, in.Name), b.BlobInfo, func() io.Reader {
		_, _ = same.Seek(0, io.SeekStart) // otherwise the size is wrong, and the upload fails
		return same
	}, absent)
}

func (c *consumer) database(ctx context.Context, d snapshotfile.Database) error {
	if d.GetSizeBytes() <= stepBytes {
		return c.restoreDatabase(ctx, d)
	}
	file, err := d.Reader()
	if err != nil {
		return err
	}
	end := file.Size()
	if end < int64(d.GetSizeBytes()) {
		end -= end % pages.BlockSize
	} else if found, err := CheckDatabase(ctx, d); err != nil || len(found) > 0 {
		c.Problems = append(c.Problems, found...)
		return err
	}
	for at := (end - 1) / stepBytes * stepBytes; err == nil; at, end = at-stepBytes, at {
		first := &pb.LoadDatabaseRequest{
			ProviderId: d.GetProviderId(), Database: d.GetName(), Owner: d.GetOwner(), Restore: true,
			PartAt: uint64(at), SizeBytes: uint64(end - at), WholeBytes: d.GetSizeBytes(),
		}
		part := func() iter.Seq2[[]byte, error] { return Pieces(io.NewSectionReader(file, at, end-at), end-at) }
		if _, err := LoadDatabase(ctx, c.client.Config, first, part); err != nil || at == 0 {
			return err
		}
		err = c.cut(snapshotfile.CutAfter(file, at))
	}
	return err
}
