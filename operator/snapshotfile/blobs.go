package snapshotfile

import (
	"io"
	"iter"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Blob is like [Writer.Database], for a blob. The blobs of a bucket must follow each other, in the
// byte order of their keys.
func (w *Writer) Blob(b *pb.SavedBlob) error {
	return w.write(&pb.SnapshotPart{Part: &pb.SnapshotPart_Blob{Blob: b}})
}

// BlobBucket is a bucket of blobs in a file.
type BlobBucket struct {
	ProviderID, Name string
	Bytes            uint64 // of the contents

	starts []cursor
	last   string // key
}

// Blob is a blob in a file.
type Blob struct {
	*pb.BlobInfo

	SameAs *pb.SavedBlob // has its content; nil if it has its own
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
	in.starts, in.last = append(in.starts, start), b.GetBlob().GetKey()
	f.Shares = f.Shares || b.GetSameAs() != nil
	in.Bytes += uint64(b.GetBlob().GetSizeBytes())
	return nil
}

// Len returns the number of blobs.
func (b *BlobBucket) Len() int { return len(b.starts) }

// All returns the blobs, in the byte order of their keys. An error is the last element.
func (b *BlobBucket) All() iter.Seq2[Blob, error] {
	return func(yield func(Blob, error) bool) {
		for n := range b.starts {
			if one, err := b.Blob(n); !yield(one, err) || err != nil {
				return
			}
		}
	}
}

// Blob returns one of the blobs.
func (b *BlobBucket) Blob(n int) (Blob, error) {
	c := b.starts[n]
	part, err := c.next()
	return Blob{part.GetBlob().GetBlob(), part.GetBlob().GetSameAs(), b.starts[n].at, c}, err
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
