package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/backup/store"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// placeFormat says where [Read] has left a content: the id of the backup, and the time and the
// number of parts of the stream.
const placeFormat = "%q %d %d"

// ContentsInS3 reports whether a cluster keeps the contents of blobs in S3. They may be larger than
// any disk then.
func ContentsInS3(m *pb.Metadata) bool {
	return raftfsm.BlobStorageIn(m.GetSettings()).GetWanted() != ""
}

// Contents returns the source of the contents that [Read] has left in the backup.
func Contents(ctx context.Context, q Query) (snapshotfile.Source, error) {
	from, err := q.source(ctx)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, b *pb.BlobInfo, place string) (io.ReadCloser, error) {
		var backupID string
		id, _ := parseContentID(b.GetEtag())
		r := indexed{id: id}
		if _, err := fmt.Sscanf(place, placeFormat, &backupID, &r.stored, &r.parts); err != nil || backupID != from.id {
			return nil, fmt.Errorf("the restore began with another source than %s; give the same one", from.URL())
		}
		return from.content(ctx, r, b.GetSizeBytes()), nil
	}, nil
}

// FindContents looks for contents by their ETags, whichever blobs have had them at any time. It
// returns a function that opens them.
func FindContents(
	ctx context.Context, q Query, wanted func(etag string) bool,
) (open func(context.Context, *pb.BlobInfo) (io.ReadCloser, error), _ error) {
	from, err := q.source(ctx)
	if err != nil {
		return nil, err
	}
	found := map[string]indexed{}
	for s, err := range streams(ctx, from, blobDir, "") {
		if err != nil {
			return nil, err
		}
		etag, _, _ := splitID(s.id)
		if r, ours := indexedOf(s); ours && s.sound && wanted(etag) {
			found[etag] = r
		}
	}
	return func(ctx context.Context, b *pb.BlobInfo) (io.ReadCloser, error) {
		r, ok := found[b.GetEtag()]
		if !ok {
			return nil, fmt.Errorf("%w: the backup lacks it", snapshotfile.ErrLost)
		}
		return from.content(ctx, r, b.GetSizeBytes()), nil
	}, nil
}

func (s source) content(ctx context.Context, r indexed, size int64) *checkedContent {
	r.sealed = r.parts * aheadBytes // one part at a time, because many contents are read at once
	parts := r.stream()
	d := s.download(ctx, parts)
	d.next(parts)
	present := func() error { return stillThere(ctx, s) }
	return &checkedContent{from: d, id: r.id, left: size, sum: sha256.New(), present: present}
}

// stillThere returns an error if a whole backup is gone, for example with its mount.
func stillThere(ctx context.Context, in store.Store) error {
	for _, err := range in.List(ctx, baseDir, "") {
		return err
	}
	return fmt.Errorf("the backup is gone from %s", in.URL())
}

// checkedContent withholds the last bytes of a content unless it has its hash.
type checkedContent struct {
	from    *download
	id      contentID
	left    int64
	sum     hash.Hash
	present func() error
}

func (c *checkedContent) Read(p []byte) (int, error) {
	if c.left == 0 {
		return 0, io.EOF
	}
	n, err := c.from.Read(p[:min(int64(len(p)), c.left)])
	c.sum.Write(p[:n])
	ended := err == io.EOF //nolint:errorlint // a wrapped one is a broken connection
	if c.left -= int64(n); ended || c.left == 0 && contentID(c.sum.Sum(nil)) != c.id {
		err = damaged{errors.New("its content has another hash")}
	}
	if !isDamage(err) {
		return n, err
	}
	if err := c.present(); err != nil {
		return 0, err
	}
	return 0, fmt.Errorf("%w: %w", snapshotfile.ErrLost, err)
}

func (c *checkedContent) Close() error {
	c.from.stop()
	return nil
}
