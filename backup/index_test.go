package backup

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func numbered(n int64) contentID { return sha256.Sum256(fmt.Append(nil, n)) }

func TestLargeIndexMovesToAFile(t *testing.T) {
	x, homeless := index{dir: t.TempDir()}, index{dir: filepath.Join(t.TempDir(), "missing")}
	defer x.clear()
	for n := range int64(slotsInMemory) {
		x.update(numbered(n), func(r *indexed) { r.size = n })
		homeless.update(numbered(n), func(r *indexed) { r.size = n })
	}
	count := 0
	for _, r := range x.all(1000) {
		if count++; x.get(numbered(r.size)) != r {
			t.Fatalf("content %d is %+v", r.size, r)
		}
	}
	if count != slotsInMemory || x.memory != nil || x.err != nil || homeless.err == nil {
		t.Errorf("got %d contents, %d bytes of memory and %v; without a directory %v", count, len(x.memory), x.err, homeless.err)
	}
}

func TestContentsBeyondTheQueueAreCopiedOnceAlsoAfterAFailureOfTheIndex(t *testing.T) {
	a := newAlbum(t)
	for n := range mostQueued + 50 {
		a.put(fmt.Sprint(n), fmt.Sprint(n))
	}
	a.must(a.round(time.Second))
	a.w.blobs.index.err = os.ErrClosed
	if a.w.blobs.done() {
		t.Error("the backup counts as good without its index")
	}
	a.put("new", "new")
	a.must(a.round(time.Minute))
	if got := len(a.streams(blobDir)); got != len(a.blobs) {
		t.Errorf("the backup has %d contents for %d blobs", got, len(a.blobs))
	}
}

func TestContentsThatStayInTheBackupAreCheckedWhenTheyAreRead(t *testing.T) {
	a := newAlbum(t)
	a.put("large", strings.Repeat("large", partBytes/4))
	a.put("empty", "")
	a.put("early", "damaged before the check")
	a.put("late", "damaged after it")
	a.must(a.round(time.Second))
	damage := func(key string) { a.flip(a.shelf().stored[hashOf(a.blobs[key])].names()[0]) }
	damage("early")
	var file bytes.Buffer
	q := Query{Storage: a.server.Storage, Keys: []age.Identity{a.key}, Dir: t.TempDir(), NoContents: true}
	_, err := Read(t.Context(), q, &file)
	a.must(err)
	f, err := snapshotfile.Open(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if a.must(err); len(f.Omissions) != 1 || file.Len() > partBytes || f.Blobs[0].Len() != 3 {
		t.Fatalf("the file has %d bytes and %d blobs, and omits %v", file.Len(), f.Blobs[0].Len(), f.Omissions)
	}
	damage("late")
	open, err := Contents(t.Context(), q)
	a.must(err)
	for b, err := range f.Blobs[0].All() {
		a.must(err)
		content, err := open(t.Context(), b.BlobInfo, b.LeftAt)
		a.must(err)
		got, err := io.ReadAll(content)
		a.must(content.Close())
		if lost := b.GetKey() == "late"; errors.Is(err, snapshotfile.ErrLost) != lost || !lost && string(got) != a.blobs[b.GetKey()] {
			t.Errorf("blob %s has %.20q, %v", b.GetKey(), got, err)
		}
	}
}

func TestRepairFindsOnlyTheContentsThatItWantsAndTheBackupHas(t *testing.T) {
	a := newAlbum(t)
	a.put("wanted", "wanted")
	a.put("other", "other")
	a.must(a.round(time.Second))
	etag := func(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }
	q := Query{Storage: a.server.Storage, Keys: []age.Identity{a.key}}
	open, err := FindContents(t.Context(), q, func(of string) bool { return of != etag("other") })
	a.must(err)
	for _, want := range []string{"other", "absent"} {
		if _, err := open(t.Context(), &pb.BlobInfo{Etag: etag(want)}); !errors.Is(err, snapshotfile.ErrLost) {
			t.Errorf("%s: got %v", want, err)
		}
	}
	content, err := open(t.Context(), &pb.BlobInfo{Etag: etag("wanted"), SizeBytes: int64(len("wanted"))})
	a.must(err)
	defer content.Close()
	if got, err := io.ReadAll(content); err != nil || string(got) != "wanted" {
		t.Errorf("got %q, %v", got, err)
	}
}

// A bootstrap gives up a lost content for good, but tries again after any other error.
func TestContentIsLostOnlyIfItsOwnBackupIsThere(t *testing.T) {
	c := newWorld(t)
	open, err := Contents(t.Context(), Query{Storage: c.server.Storage, Keys: []age.Identity{c.key}})
	c.must(err)
	read := func(backupID string, lost bool) {
		t.Helper()
		missing := &pb.BlobInfo{Etag: strings.Repeat("1", 64), SizeBytes: 1}
		content, err := open(t.Context(), missing, fmt.Sprintf(placeFormat, backupID, 1, 1))
		if err == nil {
			_, err = io.ReadAll(content)
			c.must(content.Close())
		}
		if err == nil || errors.Is(err, snapshotfile.ErrLost) != lost {
			t.Errorf("got %v; want it to be lost: %t", err, lost)
		}
	}
	read("backup-a", false) // the directory has no entries, as without its mount
	c.commit(interval)
	read("backup-b", false)
	read("backup-a", true)
}
