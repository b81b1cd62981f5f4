package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/wasmatrix/wasmatrix/operator/backup/store"
	"github.com/wasmatrix/wasmatrix/operator/snapshotfile"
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
	top, err := store.Open(q.Storage)
	if err != nil {
		return nil, err
	}
	a, err := choose(ctx, top, q.Keys)
	if err != nil {
		return nil, err
	}
	from := source{a.in, a.ID, q.Keys, a.opensWith(q.Keys)}
	return func(ctx context.Context, b *pb.BlobInfo, place string) (io.ReadCloser, error) {
		var backupID string
		id, _ := parseContentID(b.GetEtag())
		r := indexed{id: id}
		if _, err := fmt.Sscanf(place, placeFormat, &backupID, &r.stored, &r.parts); err != nil || backupID != a.ID {
			return nil, fmt.Errorf("the restore began with another source than %s; give the same one", a.in.URL())
		}
		r.sealed = r.parts * aheadBytes // one part at a time, because many contents are read at once
		s := r.stream()
		d := from.download(ctx, s)
		d.next(s)
		present := func() error { return stillThere(ctx, from) }
		return &checkedContent{from: d, id: id, left: b.GetSizeBytes(), sum: sha256.New(), present: present}, nil
	}, nil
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
