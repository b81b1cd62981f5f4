package replica

import (
	"bytes"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

func (c *cluster) lost(n *node, want int) (all []*pb.BlobInfo) {
	c.t.Helper()
	c.must(n.EachLost(c.t.Context(), func(b *pb.SavedBlob) error { all = append(all, b.GetBlob()); return nil }))
	if len(all) != want {
		c.t.Fatalf("these are lost: %v; want %d", all, want)
	}
	return all
}

func TestContentThatS3HasLostIsRepairedOnlyWithItsOwnBytes(t *testing.T) {
	for _, kind := range []string{"current", "deleted", "in a former bucket"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			b := newBucket(t)
			c, nodes := evictedIn(t, b, 1, 0, photo)
			n := nodes[0]
			c.lost(n, 0)
			c.must(b.Client.RemoveObject(t.Context(), b.Bucket, b.want(1)[0], minio.RemoveObjectOptions{}))
			switch kind {
			case "deleted":
				_, err := n.blobs().Delete(t.Context(), "b", "a", "")
				c.must(err)
			case "in a former bucket":
				b = newBucket(t)
				c.moveTo(b)
				c.must(n.mover.follow(t.Context(), c.wished()))
			}
			lost := c.lost(n, 1)[0]
			wantError(t, n.Repair(t.Context(), lost, bytes.NewReader(photo[1:])), capability.InvalidRequest, "has the hash")
			c.must(n.Repair(t.Context(), lost, bytes.NewReader(photo)))
			c.lost(n, 0)
			c.rounds(2, n)
			b.want(1)
			if _, err := n.blobs().Head(t.Context(), "b", "a"); (err != nil) != (kind == "deleted") {
				t.Errorf("the name has changed: %v", err)
			}
			c.must(n.link(t.Context(), photo))
		})
	}
}

func TestDamagedOnlyCopyIsRepaired(t *testing.T) {
	t.Parallel()
	c, n := alone(t)
	blobtest.Put(t, n.blobs(), "b", "a", photo)
	c.spoil(n, photo, len(photo)-1)
	_, err := n.Verify(t.Context(), damage.Now)
	c.must(err)
	c.must(n.Repair(t.Context(), c.lost(n, 1)[0], bytes.NewReader(photo)))
	c.lost(n, 0)
	if found, err := n.Verify(t.Context(), damage.Now); found != nil || err != nil {
		t.Errorf("found %v, %v", found, err)
	}
}

// A follower doesn't look into S3, so its empty list would say that nothing is lost.
func TestOnlyTheLeaderListsLostContents(t *testing.T) {
	t.Parallel()
	_, nodes := newCluster(t, 1, 1, 1)
	err := nodes[1].EachLost(t.Context(), func(*pb.SavedBlob) error { return nil })
	wantError(t, err, capability.Unavailable, "the leader of the keys has changed")
}
