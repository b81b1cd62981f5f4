package snapshotfile

import (
	"crypto/sha256"
	"encoding/binary"
	"io"
	"iter"

	"google.golang.org/protobuf/encoding/protowire"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Blob is like [Writer.Database], for a blob. The blobs of a bucket must follow each other, in the
// byte order of their keys.
func (w *Writer) Blob(b *pb.SavedBlob) error {
	return w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_Blob{Blob: b}})
}

func hasContent(b *pb.SavedBlob) bool { return b != nil && b.GetSameAs() == nil && b.GetLeftAt() == "" }

// groupBlobs is how many blobs share one position in memory.
const groupBlobs = 256

// BlobBucket is a bucket of blobs in a file.
type BlobBucket struct {
	ProviderID, Name string
	Bytes            uint64 // of the contents

	count  int
	starts []cursor // of each group
	last   string   // key
}

// Blob is a blob in a file.
type Blob struct {
	*pb.BlobInfo

	SameAs *pb.SavedBlob // has its content; nil if it has its own
	LeftAt string        // the place of its content in [File.Source]; empty if the file has it
	At     int64         // its position in the file
	start  cursor
}

// addBlob adds the blob whose part begins at start.
func (f *File) addBlob(b *pb.SavedBlob, start cursor) error {
	var in *BlobBucket
	if n := len(f.Blobs); n > 0 && f.Blobs[n-1].ProviderID == b.GetProviderId() && f.Blobs[n-1].Name == b.GetBucket() {
		in = f.Blobs[n-1]
	} else {
		in = &BlobBucket{ProviderID: b.GetProviderId(), Name: b.GetBucket()}
		f.Blobs = append(f.Blobs, in)
	}
	if b.GetBlob().GetKey() <= in.last || b.GetBlob().GetSizeBytes() < 0 {
		return start.unexpected()
	}
	if in.count%groupBlobs == 0 {
		in.starts = append(in.starts, start)
	}
	if b.GetLeftAt() != "" {
		f.LeftBytes += uint64(b.GetBlob().GetSizeBytes())
	}
	in.count, in.last = in.count+1, b.GetBlob().GetKey()
	f.Shares = f.Shares || b.GetSameAs() != nil
	in.Bytes += uint64(b.GetBlob().GetSizeBytes())
	return nil
}

// Len returns the number of blobs.
func (b *BlobBucket) Len() int { return b.count }

// All returns the blobs, in the byte order of their keys. An error is the last element.
func (b *BlobBucket) All() iter.Seq2[Blob, error] {
	return func(yield func(Blob, error) bool) {
		for n := range b.starts {
			group, err := b.group(n)
			if err != nil {
				yield(Blob{}, err)
				return
			}
			for _, one := range group {
				if !yield(one, nil) {
					return
				}
			}
		}
	}
}

// Backward returns the blobs in groups, the last group first. The caller may cut a group off the
// file. An error is the last element.
func (b *BlobBucket) Backward() iter.Seq2[[]Blob, error] {
	return func(yield func([]Blob, error) bool) {
		for n := len(b.starts) - 1; n >= 0; n-- {
			if group, err := b.group(n); !yield(group, err) || err != nil {
				return
			}
		}
	}
}

func (b *BlobBucket) group(n int) (all []Blob, _ error) {
	for c := b.starts[n]; len(all) < min(groupBlobs, b.count-n*groupBlobs); {
		if err := c.passContent(); err != nil {
			return nil, err
		}
		at := c.at
		part, err := c.next()
		if err != nil {
			return nil, err
		}
		if saved := part.GetBlob(); saved != nil {
			all = append(all, Blob{saved.GetBlob(), saved.GetSameAs(), saved.GetLeftAt(), at, c})
		}
	}
	return all, nil
}

// passContent moves to the next part that is no content. It reads only lengths and checksums.
func (c *cursor) passContent() error {
	const contentField = 4 // of SnapshotPart
	for {
		ahead := *c
		head, err := ahead.read(lengthSize + 1)
		if err != nil || uint64(head[lengthSize]) != protowire.EncodeTag(contentField, protowire.BytesType) {
			return err
		}
		c.at += lengthSize + int64(binary.BigEndian.Uint32(head))
		sum, err := c.read(sha256.Size)
		if err != nil {
			return err
		}
		c.sum = checksum(sum)
	}
}

// Content returns a reader for the content.
func (b Blob) Content() io.Reader { return &contentReader{at: b.start, left: uint64(b.GetSizeBytes())} }

type contentReader struct {
	at   cursor
	left uint64 // after rest
	rest []byte
}

func (r *contentReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		if r.left == 0 {
			return 0, io.EOF
		}
		r.at.cut = false // a blob is never cut
		for piece, err := range r.at.content(r.left) {
			if err != nil {
				return 0, err
			}
			r.rest, r.left = piece, r.left-uint64(len(piece))
			break
		}
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
