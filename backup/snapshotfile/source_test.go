package snapshotfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestCopyFindsEachContentInTheOriginal(t *testing.T) {
	const blobs = 2*groupBlobs + 1
	var whole, names bytes.Buffer
	w, err := NewWriter(&whole, &pb.Snapshot{})
	for n := range blobs {
		key := fmt.Sprintf("%04d", n)
		err = errors.Join(err, w.Omit("another", "lost"), w.Blob(&pb.SavedBlob{Blob: &pb.BlobInfo{Key: key, SizeBytes: 4}}))
		fmt.Fprint(w, key[:1])
		fmt.Fprint(w, key[1:])
	}
	err = errors.Join(err, w.End())
	original := bytes.NewReader(whole.Bytes())
	if err := errors.Join(err, CopyWithoutContents(&names, original, original.Size())); err != nil {
		t.Fatal(err)
	}
	if CopyWithoutContents(io.Discard, original, original.Size()-1) == nil {
		t.Error("a truncated file was copied")
	}
	for _, from := range []*bytes.Reader{original, bytes.NewReader(names.Bytes())} {
		f, err := Open(from, from.Size())
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		for b, err := range f.Blobs[0].All() {
			content := b.Content()
			if err == nil && from != original {
				content, err = ContentAt(original, original.Size(), b.BlobInfo, b.LeftAt)
			}
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(content); err != nil || string(got) != fmt.Sprintf("%04d", n) {
				t.Fatalf("blob %d has %q, %v", n, got, err)
			}
			n++
		}
		if n != blobs {
			t.Errorf("got %d of %d blobs", n, blobs)
		}
	}
}
