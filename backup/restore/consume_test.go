package restore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestBlobGetsNoContentThatHasChangedMeanwhile(t *testing.T) {
	for now, want := range map[string][]string{"old": {"blob first", "blob same"}, "new": {"blob first"}} {
		c, same := &fakeCluster{}, emptyBlob("same")
		first := blobtest.Put(t, &c.blobs, "b", "first", []byte("old"))
		same.SameAs, same.Blob.Etag, same.Blob.SizeBytes = emptyBlob("first"), first.ETag, first.Size
		f, content := save(t, func(w *snapshotfile.Writer) error { return w.Blob(same) })
		blobtest.Put(t, &c.blobs, "b", "first", []byte(now))
		r := newRestoration(newClient(c.start(t)), f)
		must(t, r.consume(t.Context(), content))
		c.want(t, want...)
		if len(r.Problems)+len(want) != 2 {
			t.Errorf("with the %s content, the problems are %v", now, r.Problems)
		}
	}
}

func TestRestoredPartStaysCutOffAfterAPowerFailure(t *testing.T) {
	f, content := save(t, func(w *snapshotfile.Writer) error { return w.Blob(emptyBlob("saved")) })
	c, disk, after := &fakeCluster{}, disktest.New(t, filepath.Dir(content.Name())), t.TempDir()
	must(t, newRestoration(newClient(c.start(t)), f).consume(t.Context(), content))
	c.want(t, "blob saved")
	disk.AfterPowerFailure(after, 0)
	rest, err := os.Open(filepath.Join(after, "copy"))
	must(t, err)
	defer rest.Close()
	r, _, err := openCopy(nil, rest)
	must(t, err)
	if len(r.file.Blobs) > 0 || r.file.ID != f.ID {
		t.Errorf("the copy has %d buckets and the id %q, want none and %q", len(r.file.Blobs), r.file.ID, f.ID)
	}
}
