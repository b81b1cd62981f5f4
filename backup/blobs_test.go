package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	kv "github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// album is a world whose keys are the names of blobs.
type album struct {
	*world

	blobs    map[string]string // contents by key
	contents sync.Map          // functions that open them, by ETag
}

// nameView is a view of such keys. It remembers no changes.
type nameView []kv.Key

func (v nameView) Close()                                  {}
func (v nameView) BlobNames(each func(kv.Key) error) error { return v.All(each) }

func (v nameView) Mark() kv.Mark     { return kv.Mark{} }
func (v nameView) Newest() time.Time { return start }

func (v nameView) Changes(context.Context, kv.Mark, func(kv.Key) error) error { return history.ErrHole }

func (v nameView) Digest() (sum uint64) {
	for _, k := range v {
		sum += k.Digest()
	}
	return sum
}

func (v nameView) All(each func(kv.Key) error) (err error) {
	for _, k := range v {
		err = errors.Join(err, each(k))
	}
	return err
}

func newAlbum(t *testing.T) *album {
	t.Helper()
	a := &album{world: newWorld(t), blobs: map[string]string{}}
	a.w.cfg.Keys = func(context.Context) (KeyView, error) {
		var v nameView
		for key, content := range a.blobs {
			hash := sha256.Sum256([]byte(content))
			name := &pb.BlobName{Current: &pb.BlobVersion{Sha256: hash[:], SizeBytes: int64(len(content))}}
			value, err := proto.MarshalOptions{}.MarshalAppend(kv.Weight{}.Append(nil), name)
			a.must(err)
			v = append(v, kv.Key{Provider: capability.BlobNames + "blob", Bucket: "photos", Name: key, Revision: 1, Value: value})
		}
		return v, nil
	}
	a.w.cfg.Blob = func(_ context.Context, b *pb.BlobInfo) (io.ReadCloser, error) {
		open, _ := a.contents.Load(b.GetEtag())
		return io.NopCloser(open.(func() io.Reader)()), nil
	}
	t.Cleanup(func() { a.w.blobs.work.Wait(); a.w.interrupt() })
	return a
}

func (a *album) put(key, content string) {
	a.putFrom(key, content, func() io.Reader { return strings.NewReader(content) })
}

func (a *album) putFrom(key, content string, open func() io.Reader) {
	a.blobs[key] = content
	a.contents.Store(strings.TrimPrefix(hashOf(content), hashPrefix), open)
}

// round lets time pass, and writes the backup. It waits for the contents and the chore.
func (a *album) round(after time.Duration) error {
	a.w.blobs.work.Wait()
	if a.world.round(after) == nil {
		return nil
	}
	return a.world.round(0)
}

// want checks the blobs of the backup at a time. Omitted ones have the content "omitted".
func (a *album) want(at time.Time, want map[string]string) {
	a.Helper()
	var file bytes.Buffer
	_, err := Read(a.Context(), Query{Storage: a.server.Storage, Keys: []age.Identity{a.key}, At: at, Dir: a.TempDir()}, &file)
	a.must(err)
	f, err := snapshotfile.Open(bytes.NewReader(file.Bytes()), int64(file.Len()))
	a.must(err)
	got := map[string]string{}
	for _, o := range f.Omissions {
		got[strings.TrimPrefix(o.GetWhat(), "blob blob/photos/")] = "omitted"
	}
	for _, bucket := range f.Blobs {
		for b, err := range bucket.All() {
			a.must(err)
			content, err := io.ReadAll(b.Content())
			a.must(err)
			got[b.GetKey()] = string(content)
		}
	}
	if !maps.Equal(got, want) || len(f.Buckets) > 0 {
		a.Errorf("the backup has %.20q and %d buckets of keys; want %.20q", got, len(f.Buckets), want)
	}
}

func (a *album) shelf() *shelf {
	s, err := listShelf(a.Context(), a.w.to, blobDir, unusedBlobDir)
	a.must(err)
	return s
}

func TestBlobsReturnAsTheyWereAtATime(t *testing.T) {
	a, large := newAlbum(t), strings.Repeat("large", partBytes/4)
	a.put("a", "one")
	a.put("b", "one")
	a.put("empty", "")
	a.must(a.round(time.Second))
	first, then := maps.Clone(a.blobs), a.now()
	a.put("a", large)
	delete(a.blobs, "b")
	a.must(a.round(time.Minute))
	a.want(time.Time{}, a.blobs)
	a.want(then.Add(time.Second), first)
	if got := len(a.shelf().stored); got != 3 {
		t.Errorf("the backup has %d contents", got)
	}
}

func TestSlowBlobDoesNotHoldBackTheOtherData(t *testing.T) {
	a := newAlbum(t)
	slow, release := io.Pipe()
	a.putFrom("a", "", func() io.Reader { return slow })
	if err := a.w.catchUp(t.Context()); err == nil || !strings.Contains(err.Error(), "still being copied") {
		t.Errorf("got %v", err)
	}
	a.want(time.Time{}, map[string]string{"a": "omitted"})
	a.must(release.Close())
	a.must(a.round(time.Second))
	a.want(time.Time{}, a.blobs)
}

func TestBadContentsLeaveTheOtherBlobsInTheBackup(t *testing.T) {
	a := newAlbum(t)
	a.put("a", "damaged in the storage")
	a.put("b", "good")
	a.putFrom("c", "rotten", func() io.Reader { return strings.NewReader("other") })
	if err := a.round(time.Second); err == nil || !strings.Contains(err.Error(), "in bucket photos") {
		t.Errorf("got %v", err)
	}
	part := a.shelf().stored[hashOf(a.blobs["a"])].parts[0].Name
	a.must(a.w.to.Put(t.Context(), path.Join(blobDir, part), []byte("other")))
	a.want(time.Time{}, map[string]string{"a": "omitted", "b": "good", "c": "omitted"})
	delete(a.blobs, "c")
	a.must(a.round(time.Minute))
}

func TestContentIsDeletedAfterTheLastEntryThatNeedsIt(t *testing.T) {
	a := newAlbum(t)
	a.put("gone", "gone")
	a.put("back", "back")
	a.must(a.round(time.Second))
	first, then := maps.Clone(a.blobs), a.now().Add(time.Second)
	clear(a.blobs)
	for n := range 45 {
		if a.commits++; n == 20 {
			a.want(then, first)
			a.put("back", "back")
		}
		a.put(fmt.Sprint(n%2), "kept")
		for range 2 { // a base, and then the tidying
			a.must(a.round(day/2 + time.Minute))
		}
	}
	a.want(time.Time{}, a.blobs)
	if s := a.shelf(); len(s.stored) != 2 || len(s.unused) != 0 {
		t.Errorf("the backup has the contents %v, and the marks %v", s.stored, s.unused)
	}
}

func TestSlowDeletionsDelayNoNewBlob(t *testing.T) {
	a := newAlbum(t)
	a.put("gone", "gone")
	a.must(a.round(time.Second))
	a.w.blobs.work.Wait()
	clear(a.blobs)
	arrived := make(chan struct{})
	a.server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/"+unusedBlobDir+"/") {
			close(arrived)
			storetest.Hang(w, r, server)
		}
		server.ServeHTTP(w, r)
	})
	for _, after := range []time.Duration{day / 2, interval} {
		a.put(after.String(), after.String())
		*a.clock = a.now().Add(after)
		a.must(a.w.catchUp(t.Context()))
		<-arrived
	}
	a.want(time.Time{}, a.blobs)
}

func TestNewLeaderConfirmsNoMomentBeforeItHasListedTheContents(t *testing.T) {
	c := newWorld(t)
	c.server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if strings.HasSuffix(r.URL.Query().Get("prefix"), "/"+blobDir+"/") {
			storetest.Refuse(w, r, server)
			return
		}
		server.ServeHTTP(w, r)
	})
	c.fails("blobs left out")
	if !c.w.good.IsZero() {
		t.Errorf("the backup counts as complete at %s", c.w.good)
	}
}

func TestUnusedContentIsMarkedByTheHourlyCheck(t *testing.T) {
	a := newAlbum(t)
	a.put("gone", "gone")
	a.must(a.round(time.Second))
	clear(a.blobs)
	for want, after := range []time.Duration{interval, tidyEvery} {
		a.must(a.round(after))
		if marks := a.shelf().unused; len(marks) != want {
			t.Errorf("after %s, the marks are %v", after, marks)
		}
	}
}
