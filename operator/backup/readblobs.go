package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	blobreplica "github.com/wasmatrix/wasmatrix/capability/blob/replica"
	"github.com/wasmatrix/wasmatrix/operator/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// blobReader adds the blobs that the replayed keys name to a snapshot file. One whose content is
// missing or damaged becomes an omission.
type blobReader struct {
	*reader

	to     *snapshotfile.Writer
	last   map[*stream]*pb.SavedBlob // the last blob with each content that several have
	spool  *os.File
	buffer []byte
	// The next blobs, and their contents. They are fetched together, because many are small.
	batch    []*pb.SavedBlob
	contents []*stream
}

func (r *reader) writeBlobs(ctx context.Context, to *snapshotfile.Writer) error {
	spool, err := os.Create(filepath.Join(r.query.Dir, "blob"))
	if err != nil {
		return err
	}
	defer spool.Close()
	b := &blobReader{reader: r, to: to, spool: spool, buffer: make([]byte, pieceBytes)}
	for _, at := range slices.Sorted(maps.Keys(r.unstored)) {
		k := r.unstored[at].key
		why := errors.New("the backup lacks its content; if it has an earlier one, that is restored")
		if err := b.omit(savedBlob(k, &pb.BlobInfo{Key: string(k.GetName())}), why); err != nil {
			return err
		}
	}
	if err := b.findShared(); err != nil {
		return err
	}
	if err := r.keys.all(func(k *pb.BackupKey) error { return b.add(ctx, k) }); err != nil {
		return err
	}
	return b.flush(ctx)
}

// findShared finds the contents that several blobs have, as after a clone, if the query asks for
// that.
func (b *blobReader) findShared() error {
	if !b.query.Once {
		return nil
	}
	seen := map[*stream]bool{}
	b.last = map[*stream]*pb.SavedBlob{}
	return b.keys.all(func(k *pb.BackupKey) error {
		c, err := contentOf(keyOf(k))
		if c != nil && b.wantsBlob(k) {
			content := b.shelf.stored[c.hash]
			if seen[content] {
				b.last[content] = savedBlob(k, &pb.BlobInfo{Key: string(k.GetName())})
			}
			seen[content] = true
		}
		return err
	})
}

func (b *blobReader) add(ctx context.Context, k *pb.BackupKey) error {
	if !b.wantsBlob(k) {
		return nil
	}
	info, err := blobreplica.Named(string(k.GetName()), k.GetValue())
	if info == nil {
		return err
	}
	saved, content := savedBlob(k, info), b.shelf.stored[hashPrefix+info.GetEtag()]
	if last := b.last[content]; last != nil && !proto.Equal(last, savedBlob(k, &pb.BlobInfo{Key: info.GetKey()})) {
		saved.SameAs, content = last, &stream{}
	}
	if b.batch, b.contents = append(b.batch, saved), append(b.contents, content); len(b.batch) < batchKeys {
		return nil
	}
	return b.flush(ctx)
}

func savedBlob(k *pb.BackupKey, info *pb.BlobInfo) *pb.SavedBlob {
	return &pb.SavedBlob{ProviderId: strings.TrimPrefix(k.GetProviderId(), capability.BlobNames), Bucket: k.GetBucket(), Blob: info}
}

func (b *blobReader) omit(s *pb.SavedBlob, why error) error {
	return b.to.Omit(fmt.Sprintf("blob %s/%s/%s", s.GetProviderId(), s.GetBucket(), s.GetBlob().GetKey()), why.Error())
}

func (b *blobReader) flush(ctx context.Context) error {
	for len(b.batch) > 0 {
		if err := b.copyUntilDamage(ctx); err != nil {
			return err
		}
	}
	return nil
}

// copyUntilDamage writes the batch up to a damaged content, after which a download can't go on.
func (b *blobReader) copyUntilDamage(ctx context.Context) error {
	d := b.from.download(ctx, b.contents...)
	defer d.stop()
	for len(b.batch) > 0 {
		saved := b.batch[0]
		d.next(b.contents[0])
		b.batch, b.contents = b.batch[1:], b.contents[1:]
		size, err := copyChecked(io.NewOffsetWriter(b.spool, 0), d, hashPrefix+saved.GetBlob().GetEtag())
		if saved.GetSameAs() != nil { // its stream is empty
			err = nil
		} else if isDamage(err) {
			return b.omit(saved, err)
		}
		if err == nil {
			err = b.to.Blob(saved)
		}
		if err == nil {
			_, err = io.CopyBuffer(b.to, io.NewSectionReader(b.spool, 0, size), b.buffer)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
