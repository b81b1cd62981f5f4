package replica

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func TestEvictionStopsIfS3DeniesAnObject(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 1, 0, photo)
	n := nodes[0]
	c.must(n.CheckFolder(t.Context(), b.S3, c.status(n).GetFolder()))
	c.must(b.Client.RemoveObject(t.Context(), b.Bucket, b.want(1)[0], minio.RemoveObjectOptions{}))
	if n.CheckFolder(t.Context(), b.S3, c.status(n).GetFolder()) == nil {
		t.Error("an empty bucket passes for the cluster's")
	}
	if blobtest.Put(t, n.blobs(), "b", "a", photo); c.evict(n) != 1 {
		t.Fatal("the only copy was evicted")
	}
	c.rounds(2, n)
	b.want(1)
	b.Break(storetest.Refuse)
	if err := n.cache.evict(t.Context(), 1<<40); !errors.Is(err, errRefused) || !n.has(photo) || n.cache.bytes.Load() != 0 {
		t.Fatalf("with a closed account, %d bytes are cached: %v", n.cache.bytes.Load(), err)
	}
}

func TestVotersKeepOneCopyWhileS3IsSilent(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 3, 0, photo)
	for _, n := range nodes {
		blobtest.Want(t, n.blobs(), "b", "a", photo)
	}
	b.Break(storetest.HangUp)
	left := func() (copies int) {
		for _, n := range nodes {
			n.cache.refused = time.Time{}
			if err := n.cache.evict(t.Context(), 1<<40); n.has(photo) && errors.Is(err, errSilent) {
				copies++
			}
		}
		return copies
	}
	if got := left(); got != 1 {
		t.Fatalf("%d copies are left, want 1", got)
	}
	for _, n := range nodes {
		blobtest.Want(t, n.blobs(), "b", "a", photo)
	}
	b.Mend()
	for _, n := range nodes {
		n.cache.silent.Store(nil)
		n.cache.refused = time.Time{}
	}
	if c.evict(nodes...) != 0 {
		t.Error("the copy outlasts the outage")
	}
}

func TestFormerFolderIsNotReliedOn(t *testing.T) {
	t.Parallel()
	from, deleted := newBucket(t), []byte("deleted")
	c, nodes := evictedIn(t, from, 1, 0, photo)
	n := nodes[0]
	n.spare.Store(1 << 20)
	blobtest.Put(t, n.blobs(), "b", "deleted", deleted)
	c.delete(n, "deleted")
	c.rounds(1, n)
	from.Break(storetest.Refuse)
	c.moveTo(newBucket(t))
	c.must(n.mover.follow(t.Context(), c.wished()))
	c.sweepNow(n)
	if _, err := n.Verify(t.Context(), damage.Now); err == nil || n.Complete(t.Context()) == nil || !n.has(deleted) {
		t.Fatalf("verify: %v; the history has its file: %t", err, n.has(deleted))
	}
	from.Mend()
	c.rounds(2, n)
	if c.must(n.Complete(t.Context())); !strings.HasSuffix(c.status(n).GetFormerFolders()[0], folderUnused) {
		t.Errorf("the status is %v", c.status(n))
	}
}

func TestReturnReplacesDamagedFilesBeforeItDeletesObjects(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	c, nodes := evictedIn(t, b, 1, 0, photo)
	blobtest.Want(t, nodes[0].blobs(), "b", "a", photo)
	c.spoil(nodes[0], photo, 0)
	c.wish.Store("")
	c.rounds(enoughRounds, nodes...)
	b.want(0)
	blobtest.Want(t, nodes[0].blobs(), "b", "a", photo)
}

func TestFirstRefusalOfS3IsNoOutage(t *testing.T) {
	t.Parallel()
	b := newBucket(t)
	_, nodes := evictedIn(t, b, 1, 0, photo)
	blobtest.Want(t, nodes[0].blobs(), "b", "a", photo)
	b.Break(storetest.Refuse)
	if err := nodes[0].cache.evict(t.Context(), 1<<40); !errors.Is(err, errRefused) || !nodes[0].has(photo) {
		t.Errorf("the eviction should fail and keep the file: %v", err)
	}
}
