package replica

import (
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

// alone returns a single voter whose keeper has made its only pass.
func alone(t *testing.T) (*cluster, *node) {
	t.Helper()
	c, nodes := newCluster(t, still, 1, 0)
	c.await("the first pass", func() bool { return nodes[0].keeper.report() != nil })
	return c, nodes[0]
}

func smallRequest(n *node, op pb.BlobNamesOperation, content string) *request {
	hash := sha256.Sum256([]byte(content))
	return n.blobs().address("b", "a", &request{
		Operation: op, Content: []byte(content), Version: &pb.BlobVersion{UploadId: 7, Sha256: hash[:], SizeBytes: int64(len(content))},
	})
}

func TestSmallBlobTakesOneEntryOfTheLog(t *testing.T) {
	t.Parallel()
	_, n := alone(t)
	log := n.cfg.Keys.Current().Raft
	for size, want := range map[int]uint64{0: 1, maxSmall: 1, maxSmall + 1: 2} {
		content, before := blobtest.Content(1, size), log.LastIndex()
		blobtest.Put(t, n.blobs(), "b", "a", content)
		blobtest.Want(t, n.blobs(), "b", "a", content)
		if got := log.LastIndex() - before; got != want {
			t.Errorf("%d bytes took %d entries, want %d", size, got, want)
		}
	}
}

func TestSmallBlobWhoseFilesWereDeletedIsStoredAgain(t *testing.T) {
	t.Parallel()
	c, n := alone(t)
	release, err := n.names.takeTurn(t.Context(), smallRequest(n, opPut, ""))
	c.must(err)
	result := make(chan error, 1)
	go func() { result <- tryPut(t, n.blobs(), "a", strings.NewReader("small")) }()
	c.awaitCopies([]byte("small"), n)
	c.sweepNow(n)
	c.awaitFiles(0, n)
	release()
	c.must(<-result)
	blobtest.Want(t, n.blobs(), "b", "a", []byte("small"))
}

func TestPutWithoutAnAnswerIsSettledForGood(t *testing.T) {
	t.Parallel()
	c, n := alone(t)
	stored := func(op pb.BlobNamesOperation, content string) bool {
		resp, err := n.serve(t.Context(), smallRequest(n, op, content))
		c.must(err)
		return resp.GetStoredAt() != nil
	}
	if !stored(opPut, "in time") {
		t.Error("the put had no effect")
	}
	blobtest.Put(t, n.blobs(), "b", "a", []byte("newer"))
	if !stored(opSettle, "in time") {
		t.Error("a put is forgotten when its blob is replaced")
	}
	if stored(opSettle, "late") || stored(opPut, "late") || stored(opSettle, "late") {
		t.Error("a put took effect after it was settled")
	}
	blobtest.Want(t, n.blobs(), "b", "a", []byte("newer"))
}

func TestSmallBlobIsRefusedBeforeItsBodyIsRead(t *testing.T) {
	t.Parallel()
	_, n := alone(t)
	blobtest.Put(t, n.blobs(), "b", "a", nil)
	body := event(func() { t.Error("the body was read") })
	_, err := n.blobs().Put(t.Context(), "b", "a", body,
		capability.PutOptions{If: capability.BlobCondition{NoneMatch: capability.AnyETag}})
	wantError(t, err, capability.Conflict, "")
	full := n.Store("blob", capability.Quota{Provider: overhead, Bucket: overhead}, patience)
	wantError(t, tryPut(t, full, "more", body), capability.Exhausted, "no space")
}

func TestSmallBlobOutlivesTheLeaderAndIsReadOnAFollower(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, 1, 3, 0)
	nodes = c.leaderFirst(nodes)
	content := []byte("small")
	c.must(tryPut(t, nodes[1].blobs(), "a", during(content, func() { nodes[0].kill(); nodes[0].dead.Store(false) })))
	if !nodes[1].has(content) || !nodes[2].has(content) {
		t.Fatal("the blob was acknowledged without two copies")
	}
	c.await("a read without the leader", func() bool {
		follower := c.leaderFirst(nodes[1:])[1]
		resp, err := follower.names.serveOwn(t.Context(), smallRequest(follower, opHead, ""))
		return err == nil && resp.GetBlobs()[0].GetSizeBytes() == int64(len(content))
	})
}

func TestSmallBlobFailsIfItsOnlyVoterHasGotOthersMeanwhile(t *testing.T) {
	t.Parallel()
	c, n := alone(t)
	req := smallRequest(n, opPut, "small")
	release, err := n.names.takeTurn(t.Context(), req)
	c.must(err)
	result := make(chan error, 1)
	go func() {
		_, err := n.serve(t.Context(), req)
		result <- err
	}()
	c.awaitCopies(req.GetContent(), n)
	other := c.start("n1", t.TempDir())
	other.kill() // so the leader stays the same
	c.follow([]*node{n, other}, nil)
	release()
	wantError(t, <-result, capability.Unavailable, "the voters have changed")
	_, err = n.blobs().Head(t.Context(), "b", "a")
	wantError(t, err, capability.NotFound, "")
}

func TestContentThatHasChangedOnItsWayIsNotAcknowledged(t *testing.T) {
	t.Parallel()
	c, n := alone(t)
	req := smallRequest(n, opPut, "sent")
	req.Content = []byte("bent")
	_, err := n.serve(t.Context(), req)
	wantError(t, err, capability.Internal, "changed on its way")

	to, err := n.create(t.Context(), 0)
	c.must(err)
	c.must(to.write(req.GetContent()))
	err = to.place(&pb.WriteBlobContentRequest{Sha256: req.GetVersion().GetSha256(), Checksum: to.checksum + 1})
	wantError(t, err, capability.Internal, "changed on its way")
	to.close()
	c.awaitFiles(0, n)
}

func TestRefusalOfASmallBlobIsFinalAndPlacesNothing(t *testing.T) {
	t.Parallel()
	_, n := alone(t)
	u := &upload{Store: n.blobs(), bucket: "b", key: "a", version: &pb.BlobVersion{}}
	u.condition.Match = capability.AnyETag
	_, err := u.putSmall(t.Context(), photo)
	wantError(t, err, capability.Conflict, "")
	if n.has(photo) {
		t.Error("the content was placed")
	}
}
