package backup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	blobreplica "github.com/wasmatrix/wasmatrix/store/blob/replica"
)

// blobReader adds the blobs that the replayed keys name to a snapshot file. One whose content is
// missing or damaged becomes an omission.
type blobReader struct {
	*reader

	to     *snapshotfile.Writer
	leave  bool     // the contents stay in the backup
	shared *os.File // has the names of blobs whose contents earlier ones have, too
	spool  *os.File
	buffer []byte
	// The next blobs, and their contents. They are fetched together, because many are small.
	batch   []*pb.SavedBlob
	sources []*stream
}

// listContents fills the index.
func (r *reader) listContents(ctx context.Context) error {
	for s, err := range streams(ctx, r.from, blobDir, "") {
		if err != nil {
			return err
		}
		if found, ours := indexedOf(s); ours && s.sound {
			r.contents.update(found.id, func(first *indexed) {
				if first.stored == 0 {
					*first = found
				}
			})
		}
	}
	r.listed = true
	return r.contents.failure()
}

func (r *reader) writeBlobs(ctx context.Context, to *snapshotfile.Writer) error {
	spool, err := os.Create(filepath.Join(r.query.Dir, "blob"))
	if err != nil {
		return err
	}
	defer spool.Close()
	b := &blobReader{reader: r, to: to, spool: spool, buffer: make([]byte, pieceBytes)}
	b.leave = r.query.NoContents || ContentsInS3(r.snapshot.GetMetadata())
	if b.shared, err = os.Create(filepath.Join(r.query.Dir, "shared")); err != nil {
		return err
	}
	defer b.shared.Close()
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
// that. Their notes say where the name of the last such blob is in shared.
func (b *blobReader) findShared() error {
	if !b.query.Once || b.leave {
		return nil
	}
	const seenOnce = -1
	end := int64(1) // a note of 0 is none
	return b.keys.all(func(k *pb.BackupKey) error {
		c, err := contentOf(keyOf(k))
		if c == nil || !b.wantsBlob(k) {
			return err
		}
		b.contents.update(c.id, func(r *indexed) {
			if r.note == 0 {
				r.note = seenOnce
				return
			}
			var n int
			n, err = protodelim.MarshalTo(io.NewOffsetWriter(b.shared, end), savedBlob(k, &pb.BlobInfo{Key: string(k.GetName())}))
			r.note, end = end, end+int64(n)
		})
		return cmp.Or(err, b.contents.failure())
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
	id, _ := parseContentID(info.GetEtag()) // the replay has checked it
	saved, r := savedBlob(k, info), b.contents.get(id)
	content := r.stream()
	switch {
	case b.contents.err != nil:
		return b.contents.failure()
	case b.leave:
		if saved.LeftAt = fmt.Sprintf(placeFormat, b.from.id, r.stored, r.parts); b.query.Once {
			return b.to.Blob(saved)
		}
	case r.note > 0:
		last := &pb.SavedBlob{}
		if err := protodelim.UnmarshalFrom(bufio.NewReader(io.NewSectionReader(b.shared, r.note, math.MaxInt32)), last); err != nil {
			return err
		}
		if !proto.Equal(last, savedBlob(k, &pb.BlobInfo{Key: info.GetKey()})) {
			saved.SameAs, content = last, &stream{}
		}
	}
	if b.batch, b.sources = append(b.batch, saved), append(b.sources, content); len(b.batch) < batchKeys {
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
	d := b.from.download(ctx, b.sources...)
	defer d.stop()
	for len(b.batch) > 0 {
		saved := b.batch[0]
		d.next(b.sources[0])
		b.batch, b.sources = b.batch[1:], b.sources[1:]
		var spool io.Writer = io.NewOffsetWriter(b.spool, 0)
		if b.leave {
			spool = io.Discard
		}
		size, err := copyChecked(spool, d, hashPrefix+saved.GetBlob().GetEtag())
		if saved.GetSameAs() != nil { // its stream is empty
			err = nil
		} else if isDamage(err) {
			return b.omit(saved, err)
		}
		if err == nil {
			err = b.to.Blob(saved)
		}
		if err == nil && !b.leave {
			_, err = io.CopyBuffer(b.to, io.NewSectionReader(b.spool, 0, size), b.buffer)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
