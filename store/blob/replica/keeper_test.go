package replica

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func (c *cluster) delete(n *node, key string) {
	c.t.Helper()
	_, err := n.blobs().Delete(c.t.Context(), "b", key, "")
	c.must(err)
}

// sweepNow has nodes delete all that they may, as if much time had passed between their passes.
func (c *cluster) sweepNow(nodes ...*node) {
	c.t.Helper()
	for _, n := range slices.Concat(nodes, nodes) {
		c.await("the first pass of "+n.id, func() bool { return n.keeper.report() != nil }) // none deletes before
		n.keeper.turn <- struct{}{}
		sweep := n.contents.BeginSweep()
		view, err := n.cfg.Keys.View(c.t.Context())
		c.must(err)
		r := &report{}
		stored, err := n.keeper.list(c.t.Context(), view, r)
		c.must(err)
		r.began = time.Now().Add(n.scaled(unusedKept))
		_, err = n.keeper.sweep(c.t.Context(), view, sweep, stored, r)
		view.Close()
		sweep.End()
		<-n.keeper.turn
		c.must(err)
	}
}

// halfway runs an upload up to its commit, and returns a function that commits it.
func (c *cluster) halfway(n *node, key string, content []byte) (commit func() error) {
	c.t.Helper()
	ctx := c.t.Context()
	u := &upload{Store: n.blobs(), bucket: "b", key: key, version: &pb.BlobVersion{UploadId: 1}}
	out := n.fanOut(ctx, 0)
	defer out.close()
	checksum, err := u.stream(ctx, bytes.NewReader(content), out)
	c.must(err)
	claimed, err := u.ask(ctx, &request{Operation: opClaim, Version: u.version})
	c.must(err)
	holders, err := out.place(sha256.Sum256(content), checksum)
	c.must(err)
	return func() error {
		_, err := u.ask(ctx, &request{Operation: opCommit, Version: u.version, ClaimedAt: claimed.GetClaimedAt(), HolderIds: holders})
		return err
	}
}

func TestContentIsDeletedWithItsLastName(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 3, 0)
	shared := []byte("shared")
	for _, key := range []string{"a", "b"} {
		blobtest.Put(t, nodes[0].blobs(), "b", key, shared)
	}
	blobtest.Put(t, nodes[0].blobs(), "b", "c", []byte("replaced"))
	c.awaitFiles(2, nodes...)
	c.delete(nodes[1], "a")
	blobtest.Put(t, nodes[0].blobs(), "b", "c", shared)
	c.awaitFiles(1, nodes...)
	blobtest.Want(t, nodes[2].blobs(), "b", "b", shared)
	c.delete(nodes[1], "b")
	c.delete(nodes[1], "c")
	c.awaitFiles(0, nodes...)
}

func TestUploadOfAnUnusedContentSurvivesSweepsAtEachStep(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, still, 3, 0)
	content := blobtest.Content(1, 1<<20)
	for _, upload := range []func() error{
		func() error {
			return tryPut(t, nodes[0].blobs(), "new", during(content, func() { c.sweepNow(nodes...) }))
		},
		func() error { commit := c.halfway(nodes[0], "new", content); c.sweepNow(nodes...); return commit() },
	} {
		blobtest.Put(t, nodes[0].blobs(), "b", "new", content)
		c.delete(nodes[0], "new")
		c.must(upload())
		c.sweepNow(nodes...)
		blobtest.Want(t, nodes[1].blobs(), "b", "new", content)
	}
}

func TestAbandonedUploadIsDeletedAndCannotCommitLater(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 1, 0)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", []byte("acknowledged"))
	commit := c.halfway(nodes[0], "a", []byte("abandoned"))
	c.awaitFiles(1, nodes...)
	wantError(t, commit(), capability.Timeout, "took too long")
	blobtest.Want(t, nodes[0].blobs(), "b", "a", []byte("acknowledged"))
}

func TestDownloadsOutliveTheDeletionOfTheirContent(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, still, 1, 1)
	content := blobtest.Content(1, 3<<20)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", content)
	var open []*capability.OpenBlob
	for _, n := range nodes {
		b, err := n.blobs().Open(t.Context(), "b", "a")
		c.must(err)
		defer b.Close()
		open = append(open, b)
	}
	c.delete(nodes[0], "a")
	c.sweepNow(nodes[0])
	c.awaitFiles(0, nodes...)
	for n, b := range append(open, open...) {
		_, _ = b.Seek(0, io.SeekStart)
		if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, content) {
			t.Errorf("download %d has got %d bytes: %v", n, len(got), err)
		}
	}
}

func TestDownloadContinuesOnAnotherVoter(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 3, 1)
	content := blobtest.Content(1, 6<<20)
	blobtest.Put(t, nodes[3].blobs(), "b", "a", content)
	c.awaitCopies(content, nodes[:3]...)
	b, err := nodes[3].blobs().Open(t.Context(), "b", "a")
	c.must(err)
	defer b.Close()
	got, err := io.ReadAll(io.MultiReader(io.LimitReader(b, 1<<20), event(nodes[0].kill), event(nodes[1].kill), b))
	if err != nil || !bytes.Equal(got, content) {
		t.Errorf("got %d bytes: %v", len(got), err)
	}
}

func TestCopiesThatAreAllDamagedMendEachOther(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 3, 0)
	content := blobtest.Content(1, 3*blob.PieceSize)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", content)
	c.awaitCopies(content, nodes...)
	c.awaitFiles(1, nodes...)
	for n := range nodes {
		c.spoil(nodes[n], content, n*blob.PieceSize)
	}
	for _, n := range nodes {
		blobtest.Want(t, n.blobs(), "b", "a", content)
	}
	c.awaitCopies(content, nodes...)
	c.await("the events", func() bool {
		_, damaged := nodes[0].events.Load("data.damaged")
		_, healed := nodes[0].events.Load("data.healed")
		return damaged && healed
	})
}

func TestVerifyHealsWhatItCanAndNamesWhatIsLost(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, still, 3, 0)
	for _, key := range []string{"damaged", "good", "lost", "missing"} {
		blobtest.Put(t, nodes[0].blobs(), "b", key, []byte(key))
	}
	c.must(nodes[0].Gather(t.Context()))
	c.awaitFiles(4, nodes...)
	c.spoil(nodes[0], []byte("damaged"), 0)
	c.must(os.Remove(nodes[0].path([]byte("missing"))))
	for _, n := range nodes {
		c.spoil(n, []byte("lost"), 0)
	}
	found, err := nodes[0].Verify(t.Context(), damage.Now)
	if c.must(err); len(found) != 2 || found[0].State != damage.Healed || found[1].State != damage.Lost ||
		found[1].Part != `blob "lost" in bucket b` {
		t.Fatalf("found %+v", found)
	}
	c.awaitCopies([]byte("damaged"), nodes[0])
	c.awaitCopies([]byte("missing"), nodes[0])
	b, err := nodes[1].blobs().Open(t.Context(), "b", "lost")
	c.must(err)
	defer b.Close()
	_, err = io.ReadAll(b)
	wantError(t, err, capability.Internal, "operator repair")
	c.must(nodes[0].Gather(t.Context()))
	if got := nodes[0].Warnings(); len(got) != 1 || !strings.Contains(got[0], "n0 finds no good copy of 1 blob") {
		t.Errorf("the warnings are %q", got)
	}
	blobtest.Put(t, nodes[0].blobs(), "b", "lost", []byte("lost"))
	if c.must(nodes[0].Gather(t.Context())); nodes[0].Warnings() != nil {
		t.Errorf("the warnings are %q after the blob was stored again", nodes[0].Warnings())
	}
}

func TestStandbyAndNewVotersFetchFromAFormerVoter(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 1, 2)
	content := blobtest.Content(1, 1<<20)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", content)
	c.follow(nodes[:1], nodes[1:2])
	c.awaitCopies(content, nodes[1])

	nodes[2].full.Store(true)
	c.follow(nodes, nil)
	c.follow(nodes[2:], nil)
	c.await("a warning", func() bool { return strings.Contains(strings.Join(nodes[2].Warnings(), ""), "n2 lacks 1 blob") })
	if err := nodes[2].Gather(t.Context()); err == nil {
		t.Error("the former voters could be removed, though only they have the blob")
	}
	nodes[2].full.Store(false)
	c.awaitCopies(content, nodes[2])
}

// A restarted voter was ready without the contents that it had missed, because its first fetches
// came before it knew the addresses of the others.
func TestVoterWhoseFetchesFailIsUnreadyOnlyAtFirst(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, still, 1, 1)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", blobtest.Content(1, 1<<20))
	n := nodes[1]
	n.full.Store(true)
	c.follow(nodes, nil)
	passLeaves := func(unfetched int) {
		c.await("a pass", func() bool {
			r, err := n.keeper.pass(t.Context())
			return err == nil && r.unfetched.count == unfetched
		})
	}
	if passLeaves(1); n.Ready() == nil {
		t.Error("the voter is ready without the content")
	}
	n.keeper.started = time.Now().Add(-n.scaled(firstPatience))
	if err := n.Ready(); err != nil {
		t.Errorf("a content that can't be fetched keeps the voter unready: %v", err)
	}
	n.keeper.started = time.Now()
	n.full.Store(false)
	passLeaves(0)
	c.must(n.Ready())
}

func TestUnusedContentStaysIfItWasStoredAgainLately(t *testing.T) {
	t.Parallel()
	c, n := alone(t)
	blobtest.Put(t, n.blobs(), "b", "named", []byte("named"))
	blobtest.Put(t, n.blobs(), "b", "a", photo)
	c.delete(n, "a")
	for _, stored := range []time.Duration{n.scaled(unusedKept) / 2, -time.Hour} { // sweepNow is ahead of the clock
		c.must(os.Chtimes(n.path(photo), time.Time{}, time.Now().Add(stored)))
		c.sweepNow(n)
		if stays := stored > 0; n.has(photo) != stays {
			t.Fatalf("the content should stay: %t", stays)
		}
	}
	blobtest.Want(t, n.blobs(), "b", "named", []byte("named"))
	wantError(t, n.link(t.Context(), photo), capability.InvalidRequest, "had no room to keep")
}

func TestDeletedBlobLeavesNoKeyAndCannotBeLinkedWithoutItsContent(t *testing.T) {
	t.Parallel()
	c, n := alone(t)
	blobtest.Put(t, n.blobs(), "b", "a", photo)
	c.delete(n, "a")
	_, err := n.names.store(smallRequest(n, opHead, "")).Get(t.Context(), "b", "a")
	wantError(t, err, capability.NotFound, "")
	c.sweepNow(n)
	wantError(t, n.link(t.Context(), photo), capability.InvalidRequest, "no room to keep")
}

func TestMalformedVersionIsRefusedOrStopsThePass(t *testing.T) {
	t.Parallel()
	c, n := alone(t)
	req := smallRequest(n, opClaim, "")
	req.Version.Sha256 = make([]byte, 64)
	_, err := n.serve(t.Context(), req)
	wantError(t, err, capability.InvalidRequest, "")
	c.must(writeName(t.Context(), n.names.store(req), req, &pb.BlobName{Current: req.GetVersion()}, 0))
	_, err = n.keeper.pass(t.Context())
	wantError(t, err, capability.Internal, "needs a later version")
}

func TestCopyWithAnotherHashIsNotGathered(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, still, 1, 1)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", photo)
	wrong, err := nodes[0].contents.Create()
	c.must(err)
	_, err = wrong.Write(bytes.ToUpper(photo))
	c.must(errors.Join(err, wrong.Place(sha256.Sum256(photo)))) // its checksums are right
	c.follow(nodes[:1], nodes[1:])
	c.await("a fetch", func() bool {
		err = nodes[0].Gather(t.Context())
		return err == nil || strings.Contains(err.Error(), "has another hash")
	})
	if err == nil || nodes[1].contents.Has(sha256.Sum256(photo)) {
		t.Errorf("the standby has the wrong content, or seems complete: %v", err)
	}
}

func TestDeletedBlobsOfPreviewsAndOfTheLargestAppGoFirst(t *testing.T) {
	t.Parallel()
	c, n := alone(t)
	n.spare.Store(4 * (1 + overhead))
	buckets := []string{"quiet", "shop", "shop", "shop.files", "shop", "shop-1"}
	for number, bucket := range buckets {
		blobtest.Put(t, n.blobs(), bucket, "a", []byte{byte(number)})
		_, err := n.blobs().Delete(t.Context(), bucket, "a", "")
		c.must(err)
	}
	blobtest.Put(t, n.blobs(), "quiet-1", "a", []byte{0}) // production still needs it
	_, err := n.blobs().Delete(t.Context(), "quiet-1", "a", "")
	c.must(err)
	c.sweepNow(n)
	for number, want := range []bool{true, false, true, true, true, false} {
		if n.has([]byte{byte(number)}) != want {
			t.Errorf("content %d, of %s, should stay: %t", number, buckets[number], want)
		}
	}
	_, err = n.keeper.pass(t.Context())
	c.must(err)
	if apps, err := n.Shortened(); len(apps) != 2 || apps["shop"].IsZero() || apps["shop-1"].IsZero() {
		t.Errorf("the history is shortened for %v, %v", apps, err)
	}
}

// An empty answer would say that a restore reaches as far back as the history of the names.
func TestReachIsUnknownUntilTheContentsAreCounted(t *testing.T) {
	t.Parallel()
	_, nodes := newCluster(t, still, 1, 0)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", photo)
	restarted := &Engine{cfg: nodes[0].cfg, keeper: &keeper{}}
	_, err := restarted.Shortened()
	wantError(t, err, capability.Unavailable, "not been counted")
}
