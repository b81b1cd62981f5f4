package snapshotfile

import (
	"context"
	"errors"
	"fmt"
	"io"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Source opens a content that a temporary copy has left at a place in a snapshot or a backup. The
// contents may be larger than the disk that has the copy.
type Source func(ctx context.Context, b *pb.BlobInfo, place string) (io.ReadCloser, error)

// ErrLost is wrapped by the error for a content that another attempt won't get either.
var ErrLost = errors.New("it can't be read")

// placeFormat has the position of a content in a file, and the checksum before it.
const placeFormat = "%d %x"

// CopyWithoutContents checks and copies a file with data, but leaves out the contents of blobs.
// [ContentAt] reads them from the original.
func CopyWithoutContents(to io.Writer, from io.ReaderAt, size int64) error {
	f, rest, err := begin(from, size)
	if err != nil {
		return err
	}
	if f.MetadataOnly {
		return WriteMetadata(to, f.Snapshot)
	}
	w, err := NewWriter(to, f.Snapshot)
	for part := (&pb.SnapshotPart{}); err == nil && (!part.GetEnd() || rest.at < size); {
		part, err = rest.next()
		if b := part.GetBlob(); err == nil && hasContent(b) {
			b.LeftAt = fmt.Sprintf(placeFormat, rest.at, rest.sum)
			err = rest.skip(uint64(b.GetBlob().GetSizeBytes()))
		}
		if err == nil {
			err = w.write(part)
		}
	}
	return err
}

// ContentAt returns a content that [CopyWithoutContents] has left in a file.
func ContentAt(from io.ReaderAt, size int64, b *pb.BlobInfo, place string) (io.Reader, error) {
	var sum []byte
	c := cursor{from: from, size: size}
	if _, err := fmt.Sscanf(place, placeFormat, &c.at, &sum); err != nil {
		return nil, errors.New("the restore began with a backup, and not with a file; give the same one")
	}
	copy(c.sum[:], sum)
	return Blob{BlobInfo: b, start: c}.Content(), nil
}
