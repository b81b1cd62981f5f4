package replica

import (
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/internal/s3client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// bucket is a place on an S3 server.
type bucket struct {
	*storetest.Server
	S3

	t *testing.T
}

func newBucket(t *testing.T) *bucket {
	t.Helper()
	return bucketOn(t, storetest.Start(t))
}

func bucketOn(t *testing.T, server *storetest.Server) *bucket {
	t.Helper()
	b := &bucket{Server: server, t: t}
	at := b.Storage
	client, err := s3client.New(s3client.Config{
		Endpoint: at.GetEndpoint(), Region: at.GetRegion(), AccessKey: at.GetAccessKeyId(), Secret: at.GetSecretAccessKey(),
	})
	if b.Client = client; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	b.Bucket, b.Prefix, _ = strings.Cut(strings.TrimPrefix(at.GetUrl(), "s3://"), "/")
	return b
}

// want returns the names of all objects, which must be so many.
func (b *bucket) want(count int) (names []string) {
	b.t.Helper()
	for o := range b.Client.ListObjectsIter(b.t.Context(), b.Bucket, minio.ListObjectsOptions{Prefix: b.Prefix, Recursive: true}) {
		if names = append(names, o.Key); o.Err != nil {
			b.t.Fatal(o.Err)
		}
	}
	if len(names) != count {
		b.t.Fatalf("S3 has %q; want %d objects", names, count)
	}
	return names
}

// withS3 completes the configuration of a node.
func (c *cluster) withS3(n *node, cfg Config) Config {
	n.disk.Store(1 << 30)
	cfg.Wish = func() (string, bool) { return c.wished(), c.timing != still } // or the test makes the rounds
	cfg.Connect = func(_ context.Context, location string) (S3, error) {
		b, _ := c.buckets.Load(location)
		return b.(*bucket).S3, nil
	}
	cfg.Cache = func(used int64) int64 { return used + n.free() }
	cfg.Spare = func(int64) int64 { return n.spare.Load() }
	cfg.HistoryLimit = n.historyLimit.Load
	cfg.Restoring = func(app string) bool { return app != "b" } // the tests restore the bucket b
	cfg.Previews = func() func(string, time.Time) bool {
		return func(app string, _ time.Time) bool { return strings.Contains(app, "-") }
	}
	cfg.Fits = func(bytes int64) error {
		if bytes > n.disk.Load() {
			return errors.New("its disk is too small")
		}
		return nil
	}
	return cfg
}

func (n *node) free() int64 {
	free := n.disk.Load()
	if free == 1<<30 {
		return free
	}
	files, _ := filepath.Glob(filepath.Join(n.dir, "blobs", "*", "*"))
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			free -= blocks(info.Size())
		}
	}
	return free
}

func (c *cluster) wished() string {
	location, _ := c.wish.Load().(string)
	return location
}

func (c *cluster) moveTo(b *bucket) {
	c.buckets.Store(b.Storage.GetUrl(), b)
	c.wish.Store(b.Storage.GetUrl())
}

// evictedIn returns a cluster whose blob "a" is only in a bucket. Nothing in it happens by itself.
func evictedIn(t *testing.T, b *bucket, voters, others int, content []byte) (*cluster, []*node) {
	t.Helper()
	c, nodes := newCluster(t, still, voters, others)
	c.sweepNow(nodes[:voters]...)
	blobtest.Put(t, nodes[0].blobs(), "b", "a", content)
	c.must(nodes[0].Gather(t.Context()))
	c.moveTo(b)
	c.rounds(1, nodes...)
	c.await("empty disks", func() bool { return c.evict(nodes[:voters]...) == 0 })
	return c, nodes
}

// round has a node make a round, as if the unused entries had waited for long enough.
func (c *cluster) round(n *node) error {
	n.mover.ripeningAt = time.Time{}
	_, err := n.mover.attempt(c.t.Context(), c.wished())
	return err
}

// enoughRounds is how many delete an unused object.
const enoughRounds = 4

// rounds waits until a leader has made so many in a row.
func (c *cluster) rounds(count int, nodes ...*node) {
	c.t.Helper()
	c.await("rounds", func() bool {
		leader := c.leaderFirst(nodes)[0]
		for range count {
			if err := c.round(leader); err != nil {
				c.t.Log(err)
				return false
			}
		}
		return true
	})
}

// evict has nodes evict all that they may, and returns how many files are left.
func (c *cluster) evict(nodes ...*node) (left int) {
	c.t.Helper()
	for _, n := range nodes {
		n.cache.stamp.Store(0)
		c.must(n.cache.evict(c.t.Context(), 1<<40))
		files, _ := filepath.Glob(filepath.Join(n.cfg.Dir, "*", "*"))
		left += len(files)
	}
	return left
}

func (c *cluster) view(n *node) *keys.View {
	c.t.Helper()
	view, err := n.cfg.Keys.View(c.t.Context())
	c.must(err)
	c.t.Cleanup(view.Close)
	return view
}

func (c *cluster) eraseHistory(nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		all := history.Erasure{Until: c.view(n).Newest().Add(1), Of: func(history.Key) bool { return true }}
		c.must(n.cfg.Keys.History().Erase(c.t.Context(), []history.Erasure{all}, true))
	}
}

// link gives a content the name "a", as a restore does.
func (n *node) link(ctx context.Context, content []byte) error {
	hash := sha256.Sum256(content)
	value, err := encode(&pb.BlobName{Current: &pb.BlobVersion{Sha256: hash[:], SizeBytes: int64(len(content))}})
	names := []keys.Key{{Provider: "blob:blob", Bucket: "b", Name: "a", Value: value}}
	return errors.Join(err, n.Link(ctx, names, true), n.Link(ctx, names, false))
}

func (c *cluster) status(n *node) *pb.BlobContentsStatus {
	c.t.Helper()
	s, err := n.Status(c.t.Context())
	c.must(err)
	return s
}
