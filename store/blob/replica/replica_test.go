package replica

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func tryPut(t *testing.T, s *Store, key string, body io.Reader) error {
	t.Helper()
	_, err := s.Put(t.Context(), "b", key, body, capability.PutOptions{})
	return err
}

func wantError(t *testing.T, err error, status capability.Status, text string) {
	t.Helper()
	if !blob.Is(err, status) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v; want %s with %q", err, status, text)
	}
}

// event is a body without bytes that calls a function when it is reached.
type event func()

func (e event) Read([]byte) (int, error) { e(); return 0, io.EOF }

// during returns a body that calls a function in its middle.
func during(content []byte, do func()) io.Reader {
	return io.MultiReader(bytes.NewReader(content[:len(content)/2]), event(do), bytes.NewReader(content[len(content)/2:]))
}

func TestNodesWithAndWithoutCopiesKeepThePromisesOfBlobs(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, 1, 3, 1)
	t.Run("voter", func(t *testing.T) { blobtest.Run(t, c.leaderFirst(nodes)[0].blobs()) })
	t.Run("other", func(t *testing.T) { blobtest.Run(t, nodes[3].Store("other", capability.DefaultBlobQuota, patience)) })
}

func TestUploadOutlivesTheLeaderAndIsOnTwoDisks(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 3, 0)
	nodes = c.leaderFirst(nodes)
	content := blobtest.Content(1, 6<<20)
	c.must(tryPut(t, nodes[1].blobs(), "a", during(content, nodes[0].kill)))
	if !nodes[1].has(content) || !nodes[2].has(content) {
		t.Fatal("the blob was acknowledged without two copies")
	}
	back := c.start(nodes[0].id, nodes[0].dir)
	c.await("the voter to be ready", func() bool { return back.Used() && back.keeper.report() != nil && back.has(content) })
	c.awaitFiles(1, back)
}

func TestUploadWithoutMostVotersFailsAndLeavesNothing(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 3, 0)
	content := blobtest.Content(1, 20<<20)
	err := tryPut(t, nodes[0].blobs(), "a", during(content, func() { nodes[1].full.Store(true); nodes[2].full.Store(true) }))
	wantError(t, err, capability.Exhausted, "node n2: its disk is full")
	_, err = nodes[0].blobs().Head(t.Context(), "b", "a")
	wantError(t, err, capability.NotFound, "no blob")
	c.awaitFiles(0, nodes...)
}

func TestHangingDiskOfOneVoterDoesNotStopUploads(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, brisk, 3, 0)
	hold, content := make(chan struct{}), blobtest.Content(1, 6<<20)
	nodes[0].hold.Store(&hold)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", content)
	blobtest.Want(t, nodes[0].blobs(), "b", "a", content)
	close(hold)
	c.awaitCopies(content, nodes...)
	c.awaitFiles(1, nodes...)
}

func TestUploadsSkipABadDiskUnlessTheyNeedIt(t *testing.T) {
	t.Parallel()
	_, nodes := newCluster(t, still, 3, 0)
	for n, want := range []int{2, 3} {
		nodes[n].badDisk.Store(true)
		f := nodes[2].fanOut(t.Context(), 0)
		if got := f.voters(func(l *leg) bool { return l.failure == nil }); got != want {
			t.Errorf("with %d bad disks, an upload goes to %d voters", n+1, got)
		}
		f.close()
		blobtest.Put(t, nodes[2].blobs(), "b", "a", blobtest.Content(1, 1<<20))
	}
}

func TestUploadFailsIfItsOnlyVoterHasGotOthersMeanwhile(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, still, 1, 2)
	s := nodes[0].Store("blob", capability.DefaultBlobQuota, 3*time.Second)
	body := during(make([]byte, 4*maxSmall), func() { c.follow(nodes, nil) })
	if err := tryPut(t, s, "a", body); !blob.Is(err, capability.Unavailable) {
		t.Errorf("got %v for a blob on one of three disks", err)
	}
}

func TestQuotasCoverContentsAndConcurrentUploads(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, still, 1, 0)
	s := nodes[0].Store("blob", capability.Quota{Provider: 1 << 30, Bucket: 1 << 20}, patience)
	var (
		uploads, begun sync.WaitGroup
		results        [4]error
	)
	begun.Add(len(results))
	for n := range results {
		body := during(blobtest.Content(uint64(n), 400<<10), func() { begun.Done(); begun.Wait() })
		uploads.Go(func() { results[n] = tryPut(t, s, fmt.Sprint(n), body) })
	}
	uploads.Wait()
	var stored []string
	for n, err := range results {
		if err == nil {
			stored = append(stored, fmt.Sprint(n))
			continue
		}
		wantError(t, err, capability.Exhausted, "delete blobs, or run wasmatrix provider update blob --set bucket_quota=SIZE")
	}
	if len(stored) != 2 {
		t.Fatalf("%q were stored", stored)
	}
	blobtest.Put(t, s, "b", stored[0], make([]byte, 500<<10)) // it replaces one
	endless := during(make([]byte, 4<<20), func() { t.Error("the body was read far beyond the quota") })
	wantError(t, tryPut(t, s, "more", endless), capability.Exhausted, "no space")

	nodes[0].kill()
	back := c.start("n0", nodes[0].dir)
	c.follow([]*node{back}, nil)
	buckets, err := back.Buckets(t.Context())
	if c.must(err); len(buckets) != 1 || buckets[0].GetBlobs() != 2 || buckets[0].GetSizeBytes() != 900<<10 {
		t.Errorf("after a restart, the buckets are %v", buckets)
	}
}

func TestRepeatedStepsOfAnUploadTakeEffectOnce(t *testing.T) {
	t.Parallel()
	c, nodes := newCluster(t, still, 1, 0)
	s, hash := nodes[0].blobs(), sha256.Sum256(nil)
	step := func(req *request) (*response, error) {
		req.Version, req.HolderIds = &pb.BlobVersion{UploadId: 7, Sha256: hash[:]}, []string{"n0"}
		return s.ask(t.Context(), "b", "a", req)
	}
	var claimed *response
	for _, op := range []pb.BlobNamesOperation{opClaim, opClaim, opCommit, opCommit, opAbort} {
		resp, err := step(&request{Operation: op, IfNoneMatch: capability.AnyETag, ClaimedAt: claimed.GetClaimedAt()})
		if c.must(err); claimed == nil {
			claimed = resp
		}
	}
	blobtest.Put(t, s, "b", "a", []byte("newer"))
	_, err := step(&request{Operation: opClaim})
	c.must(err)
	_, err = step(&request{Operation: opCommit, ClaimedAt: claimed.GetClaimedAt()})
	wantError(t, err, capability.Timeout, "already replaced")
	blobtest.Want(t, s, "b", "a", []byte("newer"))
}

func FuzzNamesAreValidOrRejected(f *testing.F) {
	good, _ := encode(&pb.BlobName{Current: &pb.BlobVersion{Sha256: make([]byte, sha256.Size), SizeBytes: 3}})
	f.Add(good)
	f.Fuzz(func(t *testing.T, value []byte) {
		if info, _ := Named("k", value); info != nil && (len(info.GetEtag()) != 2*sha256.Size || info.GetSizeBytes() < 0) {
			t.Errorf("got %v", info)
		}
	})
}

func TestEachStepOfAnUploadFailsWithItsLastVoter(t *testing.T) {
	t.Parallel()
	_, n := alone(t)
	n.full.Store(true)
	out := n.fanOut(t.Context(), 0)
	defer out.close()
	_, err := out.place(sha256.Sum256(nil), 0)
	wantError(t, err, capability.Exhausted, "its disk is full")
	wantError(t, out.send(&chunk{buffer: blob.GetBuffer()}), capability.Exhausted, "its disk is full")
}
