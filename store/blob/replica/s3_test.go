package replica

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

var photo = []byte("a photo")

func TestContentsMoveToS3AndBackWithTheirHistory(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 1, 1, photo)
	n := nodes[0]
	c.must(b.Probe(t.Context()))
	sizes := []int{0, blob.PieceSize, wholeObject + 1, 8 << 20}
	for _, size := range sizes {
		blobtest.Put(t, n.blobs(), "b", fmt.Sprint(size), blobtest.Content(1, size))
	}
	c.delete(n, "a")
	c.rounds(enoughRounds, n)
	if s := c.status(nodes[1]); !s.GetMoved() || s.GetContents() != 4 || s.GetS3Contents() != 5 || s.GetPendingBytes() != 0 {
		t.Errorf("the status is %v", s)
	}
	read := func(n *node) {
		for _, size := range sizes {
			blobtest.Want(t, n.blobs(), "b", fmt.Sprint(size), blobtest.Content(1, size))
		}
	}
	if left := c.evict(n); left != 0 {
		t.Fatalf("%d files are left", left)
	}
	read(nodes[1])
	before := b.Requests.Load()
	read(n)
	if c.rounds(1, n); b.Requests.Load() != before {
		t.Error("cached reads or an idle round have called S3")
	}

	c.evict(n)
	n.disk.Store(1 << 20)
	wantError(t, n.CheckReturn(t.Context()), capability.Exhausted, "too small")
	if c.wish.Store(""); c.round(n) == nil || c.status(n).GetState() != stateReturning {
		t.Fatalf("without room, the status is %v", c.status(n))
	}
	n.disk.Store(1 << 30)
	n.spare.Store(1 << 20)
	if c.rounds(enoughRounds, n); c.status(n).GetState() != stateDisks {
		t.Fatalf("the status is %v", c.status(n))
	}
	b.want(0)
	c.evict(n)
	read(n)
	c.must(n.link(t.Context(), photo))
	blobtest.Want(t, n.blobs(), "b", "a", photo)
}

// The manual advises this move for a full disk, but the keys refused to record it.
func TestContentsMoveToS3FromFullDisks(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := newCluster(t, still, 1, 0)
	c.sweepNow(nodes...)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", photo)
	c.atReserve.Store(true)
	nodes[0].full.Store(true)
	c.moveTo(b)
	nodes[0].cfg.Keys.Room = func(int64) error { return errors.New("half of the reserve is gone") }
	if c.round(nodes[0]) == nil {
		t.Error("the catalog may take the whole reserve")
	}
	nodes[0].cfg.Keys.Room = func(int64) error { return nil }
	c.must(c.round(nodes[0]))
	c.await("empty disks", func() bool { return c.evict(nodes...) == 0 })
	blobtest.Want(t, nodes[0].blobs(), "b", "a", photo)
}

func TestLateDeleteSparesAContentThatWasWrittenAgain(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 3, 0, photo)
	c.delete(nodes[0], "a")
	nodes = c.leaderFirst(nodes)
	c.eraseHistory(nodes[:2]...)
	c.rounds(enoughRounds, nodes...)
	b.want(1) // for the history of one follower

	var late atomic.Pointer[func()]
	b.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method != http.MethodDelete {
			server.ServeHTTP(w, r)
			return
		}
		r = r.Clone(context.WithoutCancel(r.Context()))
		late.Store(new(func() { server.ServeHTTP(httptest.NewRecorder(), r) }))
		storetest.Refuse(w, r, server)
	})
	c.eraseHistory(nodes[2])
	c.await("a deletion", func() bool { nodes = c.leaderFirst(nodes); return c.round(nodes[0]) != nil && late.Load() != nil })
	nodes[0].kill()
	b.Mend()
	nodes = c.leaderFirst(nodes[1:])
	blobtest.Put(t, nodes[0].blobs(), "b", "a", photo)
	c.rounds(enoughRounds, nodes...)
	c.await("empty disks", func() bool { return c.evict(nodes...) == 0 })
	(*late.Load())()
	blobtest.Want(t, nodes[1].blobs(), "b", "a", photo)
	b.want(1)
}

// The collector has read the names, and acts only after the content has got a new one.
func TestContentThatIsNamedAgainSurvivesEachStepOfItsCollection(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 1, 0, photo)
	n := nodes[0]
	for _, name := range []func() error{
		func() error { return tryPut(t, n.blobs(), "a", bytes.NewReader(photo)) },
		func() error { commit := c.halfway(n, "a", photo); c.evict(n); return commit() },
		func() error { return n.link(t.Context(), photo) },
	} {
		for step := range 3 {
			c.delete(n, "a")
			c.eraseHistory(n)
			c.rounds(step, n)
			slow := &round{mover: n.mover, view: c.view(n)}
			c.must(slow.count(t.Context()))
			c.must(name())
			c.evict(n)
			slow.ripeningAt = time.Time{}
			c.must(slow.collect(t.Context()))
			c.rounds(enoughRounds, n)
			b.want(1)
			blobtest.Want(t, n.blobs(), "b", "a", photo)
			if c.evict(n) != 0 {
				t.Fatalf("after step %d, the content can't be evicted", step)
			}
		}
	}
}

func TestClustersInOneBucketDeleteOnlyTheirOwnObjects(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 1, 0, photo)
	original := b.want(1)
	restored, others := evictedIn(t, b, 1, 0, photo)
	b.want(2)
	restored.delete(others[0], "a")
	restored.eraseHistory(others...)
	if restored.rounds(enoughRounds, others...); !slices.Equal(b.want(1), original) {
		t.Fatal("the original's object is gone")
	}

	// A recovered copy has the catalog of a cluster that may live on.
	inherited, err := readCatalog(nodes[0].leading(t.Context()))
	c.must(err)
	inherited.Founding = "another"
	c.must(nodes[0].writeCatalog(t.Context(), inherited))
	c.rounds(enoughRounds, nodes...)
	b.want(2)
	c.wish.Store("")
	if c.rounds(enoughRounds, nodes...); !slices.Equal(b.want(1), original) {
		t.Fatal("the original's object is gone")
	}
	blobtest.Want(t, nodes[0].blobs(), "b", "a", photo)
}

func TestContentsMoveToAnotherBucketWithTheirHistory(t *testing.T) {
	t.Parallel()
	from, to := newBucket(t), newBucket(t)
	c, nodes := evictedIn(t, from, 1, 0, photo)
	c.delete(nodes[0], "a")
	c.moveTo(to)
	c.rounds(1, nodes...)
	from.Break(storetest.Refuse)
	c.must(nodes[0].link(t.Context(), photo))
	blobtest.Want(t, nodes[0].blobs(), "b", "a", photo)
}

func TestOnlyConfirmedContentsAreEvictedAndFailedCopiesLeaveNothing(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 1, 0, photo)
	n := nodes[0]
	b.Break(storetest.Refuse)
	_, err := n.open(t.Context(), sha256.Sum256(photo), int64(len(photo)), time.Millisecond, true)
	wantError(t, err, capability.Unavailable, "")
	blobtest.Put(t, n.blobs(), "b", "new", []byte("new"))
	for number, fault := range []storetest.Fault{
		storetest.Full,
		func(w http.ResponseWriter, r *http.Request, server http.Handler) { // confirms, and stores nothing
			if r.Method != http.MethodPut {
				server.ServeHTTP(w, r)
			}
		},
		func(w http.ResponseWriter, r *http.Request, server http.Handler) { // has only a part
			got := httptest.NewRecorder()
			server.ServeHTTP(got, r)
			maps.Copy(w.Header(), got.Header())
			if r.Method == http.MethodHead {
				w.Header().Set("Content-Length", "1")
			}
		},
		func(w http.ResponseWriter, r *http.Request, server http.Handler) { // stores, and confirms nothing
			server.ServeHTTP(httptest.NewRecorder(), r)
			storetest.Refuse(w, r, server)
		},
	} {
		if b.Break(fault); c.round(n) == nil || c.evict(n) != 1 || c.status(n).GetError() == "" {
			t.Fatalf("with fault %d, the status is %v", number, c.status(n))
		}
		blobtest.Want(t, n.blobs(), "b", "new", []byte("new"))
	}
	b.Mend()
	b.want(2)
	c.delete(n, "new")
	c.eraseHistory(n)
	c.rounds(enoughRounds, n)
	b.want(1)
}

func TestRangeTakesOnePieceFromS3AndChecksIt(t *testing.T) {
	t.Parallel()
	b, content := newBucket(t), blobtest.Content(1, 8*blob.PieceSize)
	c, nodes := evictedIn(t, b, 1, 0, content)
	var sent, flip atomic.Int64
	b.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		got := httptest.NewRecorder()
		server.ServeHTTP(got, r)
		maps.Copy(w.Header(), got.Header())
		w.WriteHeader(got.Code)
		sent.Add(int64(got.Body.Len()))
		got.Body.Bytes()[0] ^= byte(flip.Load())
		_, _ = got.Body.WriteTo(w)
	})
	r, err := nodes[0].blobs().Open(t.Context(), "b", "a")
	c.must(err)
	defer r.Close()
	at, _ := r.Seek(5*blob.PieceSize+7, io.SeekStart)
	got, err := io.ReadAll(io.LimitReader(r, 100))
	if c.must(err); !bytes.Equal(got, content[at:][:100]) || sent.Load() != blob.PieceSize+8*4 {
		t.Errorf("got %x for %d bytes from S3", got, sent.Load())
	}
	flip.Store(1)
	_, err = io.ReadAll(r)
	wantError(t, err, capability.Internal, "fails its checksum")

	b.Mend() // the object was good, and doubting it has lost nothing
	c.must(nodes[0].Gather(t.Context()))
	if c.rounds(enoughRounds, nodes...); c.evict(nodes...) != 0 {
		t.Error("the content has no new object")
	}
	b.want(1)
	blobtest.Want(t, nodes[0].blobs(), "b", "a", content)
}

func TestMissingObjectsAreReplacedFromTheCacheOrReported(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 1, 0, photo)
	n := nodes[0]
	blobtest.Put(t, n.blobs(), "b", "cached", []byte("cached"))
	c.rounds(1, n)
	before := b.Requests.Load()
	if found, err := n.Verify(t.Context(), damage.Now); err != nil || found != nil || b.Requests.Load() != before+1 {
		t.Fatalf("found %v with %d requests: %v", found, b.Requests.Load()-before, err)
	}
	for _, name := range b.want(2) {
		c.must(b.Client.RemoveObject(t.Context(), b.Bucket, name, minio.RemoveObjectOptions{}))
	}
	found, err := n.Verify(t.Context(), damage.Now)
	if c.must(err); len(found) != 1 || found[0].State != damage.Lost || c.evict(n) != 1 {
		t.Fatalf("found %+v", found)
	}
	c.rounds(2, n)
	if b.want(1); c.status(n).GetMissingContents() != 1 || !strings.Contains(fmt.Sprint(n.Warnings()), "damaged in S3") {
		t.Errorf("the status is %v, and the warnings are %q", c.status(n), n.Warnings())
	}
	blobtest.Put(t, n.blobs(), "b", "a", photo)
	c.rounds(2, n)
	if b.want(2); n.Warnings() != nil {
		t.Errorf("the warnings are %q", n.Warnings())
	}
}

func TestNewHolderFetchesOnlyWhatS3Lacks(t *testing.T) {
	t.Parallel()
	c, nodes := evictedIn(t, newBucket(t), 1, 1, photo)
	blobtest.Put(t, nodes[0].blobs(), "b", "new", []byte("new"))
	c.follow(nodes[:1], nodes[1:])
	c.await("a pass", func() bool { return nodes[0].Gather(t.Context()) == nil })
	if nodes[1].has(photo) || !nodes[1].has([]byte("new")) {
		t.Error("it has the wrong contents")
	}
}

func TestLeastRecentlyUsedContentGivesWayToOtherData(t *testing.T) {
	t.Parallel()
	c, nodes := evictedIn(t, newBucket(t), 1, 0, photo)
	n := nodes[0]
	for age, key := range []string{"new", "old", "read"} {
		blobtest.Put(t, n.blobs(), "b", key, []byte(key))
		c.must(os.Chtimes(n.path([]byte(key)), time.Time{}, time.Now().Add(-time.Duration(age)*time.Hour)))
	}
	c.rounds(1, n)
	n.cache.on.Store(true)
	blobtest.Want(t, n.blobs(), "b", "read", []byte("read"))
	n.disk.Store(3*overhead - 1)
	n.cache.short <- struct{}{}
	if c.awaitFiles(2, n); n.has([]byte("old")) {
		t.Error("another content was evicted")
	}
}

func TestWritesWaitForASlowS3AndFailWhenItIsAway(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	b, slow := newBucket(t), make(chan struct{})
	c, nodes := newCluster(t, 1, 1, 0) // a claim must outlast the wait, also on a busy machine
	n, release := nodes[0], sync.OnceFunc(func() { close(slow) })
	defer release()
	n.disk.Store(6 * size)
	b.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) { <-slow; server.ServeHTTP(w, r) })
	c.moveTo(b)
	c.await("the catalog", n.InS3)
	content := func(number int) []byte { return bytes.Repeat([]byte{byte(number)}, size) }
	write := func(from, to int) (err error) {
		for ; from < to && err == nil; from++ {
			_, err = n.blobs().Put(t.Context(), "b", fmt.Sprint(from), bytes.NewReader(content(from)),
				capability.PutOptions{Size: new(int64(size))})
		}
		return err
	}
	c.must(write(0, 5))
	done := make(chan error, 1)
	go func() { done <- write(5, 16) }()
	c.await("a waiting write", func() bool { return (&fanout{ctx: t.Context(), engine: n.Engine}).excused(1) })
	release()
	c.must(<-done)
	for number := range 16 {
		blobtest.Want(t, n.blobs(), "b", fmt.Sprint(number), content(number))
	}
	c.await("an empty disk", func() bool { return c.evict(n) == 0 })
	b.Break(storetest.Full)
	c.must(write(16, 21))
	c.await("a failure", func() bool { return c.status(n).GetError() != "" })
	n.mover.update(func() { n.mover.refusing = time.Now().Add(-awayAfter) })
	wantError(t, write(21, 30), capability.Exhausted, "its disk is full")
}

// The history of a voter that doesn't answer may name the content. The standby isn't asked.
func TestUnusedObjectStaysUntilEachVoterHasAnswered(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 2, 1, photo)
	voters := nodes[:2]
	c.delete(voters[0], "a")
	c.eraseHistory(voters...)
	c.follow(voters, nodes[2:])
	for _, n := range nodes { // whichever voter leads, it can't ask the other one
		n.dead.Store(true)
	}
	c.rounds(enoughRounds, voters...)
	b.want(1)
	for _, n := range voters {
		n.dead.Store(false)
	}
	c.rounds(enoughRounds, voters...)
	b.want(0)
}

func TestObjectsStayWhileTheReturnToTheDisksIsInDoubt(t *testing.T) {
	t.Parallel()
	b, lost := newBucket(t), []byte("lost")
	c, nodes := evictedIn(t, b, 1, 0, photo)
	n := nodes[0]
	refused := func(why string) {
		t.Helper()
		for range enoughRounds {
			if err := c.round(n); err == nil || !strings.Contains(err.Error(), why) {
				t.Fatalf("got %v, want %q", err, why)
			}
		}
		b.want(1)
	}
	setState := func(state pb.BlobContentsState) {
		now, err := readCatalog(n.leading(t.Context()))
		c.must(err)
		now.State = state
		c.must(n.writeCatalog(t.Context(), now))
	}
	c.wish.Store("")
	setState(99)
	refused("needs a later version")
	setState(stateS3)

	blobtest.Put(t, n.blobs(), "b", "lost", lost)
	c.spoil(n, lost, 0)
	if c.round(n) == nil { // the first one to read the file
		t.Fatal("the return has ended with a damaged file")
	}
	refused("it finds no good copy")
	c.delete(n, "lost")
	c.rounds(enoughRounds, n)
	b.want(0)
}

func TestOtherBytesFromS3AreNeitherServedNorCached(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	_, nodes := evictedIn(t, b, 1, 0, photo)
	b.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		got := httptest.NewRecorder()
		server.ServeHTTP(got, r)
		if r.Header.Get("Range") != "" {
			got.Body.Bytes()[0]++
		}
		maps.Copy(w.Header(), got.Header())
		w.WriteHeader(got.Code)
		_, _ = got.Body.WriteTo(w)
	})
	_, err := nodes[0].openObject(t.Context(), sha256.Sum256(photo), patience, true)
	wantError(t, err, capability.NotFound, "is damaged")
	if nodes[0].contents.Has(sha256.Sum256(photo)) || b.Probe(t.Context()) == nil {
		t.Error("the object is cached, or its server passes the probe")
	}
}

func TestContentsNeitherLeaveNorReturnWithoutAReason(t *testing.T) {
	t.Parallel()
	c, nodes := evictedIn(t, newBucket(t), 1, 0, photo)
	n := nodes[0]
	blobtest.Want(t, n.blobs(), "b", "a", photo)
	n.disk.Store(overhead)
	c.must(n.cache.evict(t.Context(), 0))
	if !n.has(photo) {
		t.Error("a content that just fits was evicted")
	}
	c.wish.Store("")
	for range 3 { // the last token fits when the mover is done with the first
		n.mover.hurry <- struct{}{}
	}
	if !n.InS3() {
		t.Error("the contents return although the node doesn't know the wish")
	}
}
