package replica

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/s3client"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

const (
	// confirmTime is how long an eviction waits for S3.
	confirmTime = 3 * time.Second
	// sampled is how many objects stand for a folder.
	sampled = 128
)

var (
	// errRefused is wrapped if S3 works, but not for this cluster. The bucket may be gone for good.
	errRefused = errors.New("the request was refused")
	// errSilent is returned if S3 has not answered an eviction lately. That may be for good, too.
	errSilent = errors.New("there is no answer from S3")
)

// objectState is what S3 says about an object.
type objectState int

const (
	missing objectState = iota // or it has another size
	archived
	present
)

func isArchive(storageClass string) bool {
	return storageClass == "GLACIER" || storageClass == "DEEP_ARCHIVE"
}

// inspect asks a place about the object of an entry.
func (e *Engine) inspect(ctx context.Context, at S3, en entry) (objectState, error) {
	folder, key := en.place(en.GetObject())
	e.requests.Add(1)
	o, err := at.Client.StatObject(ctx, at.Bucket, at.nameOf(folder, key), minio.StatObjectOptions{})
	switch {
	case minio.ToErrorResponse(err).StatusCode == http.StatusNotFound, err == nil && o.Size != content.FileSize(en.GetSizeBytes()):
		return missing, nil
	case s3client.Refused(err):
		return missing, fmt.Errorf("%w: %w", errRefused, at.Client.Explain(at.Bucket, err))
	case err != nil:
		return missing, at.Client.Explain(at.Bucket, err)
	case o.Restore != nil, o.Headers.Get("X-Amz-Archive-Status") != "": // a restored copy expires
		return archived, nil
	case o.Size == 0, !isArchive(o.Headers.Get("X-Amz-Storage-Class")):
		return present, nil
	}
	e.requests.Add(1) // some services have such a class, and still serve its objects
	body, err := at.folders(s3Patience, e.cfg.Log).Range(ctx, folder, key, 0, 1)
	if blob.Is(err, capability.NotFound) {
		return archived, nil
	} else if err != nil {
		return missing, err
	}
	return present, body.Close()
}

// confirm reports whether S3 has the object of an entry, so that its file may be evicted.
func (c *cache) confirm(ctx context.Context, at S3, en entry) (bool, error) {
	if silent := c.silent.Load(); silent != nil && time.Since(*silent) < awayAfter && !c.mayAnswerSoon() {
		return false, errSilent
	}
	asking, cancel := context.WithTimeout(ctx, max(confirmTime, c.scaled(confirmTime)))
	defer cancel()
	switch state, err := c.inspect(asking, at, en); {
	case ctx.Err() != nil:
		return false, ctx.Err()
	case errors.Is(err, errRefused):
		return false, err
	case err != nil:
		c.silent.Store(new(time.Now()))
		c.firstSilent.CompareAndSwap(nil, new(time.Now()))
		return false, fmt.Errorf("%w: %w", errSilent, err)
	case state != present:
		return false, c.reportDoubt(ctx, en)
	}
	c.firstSilent.Store(nil)
	return true, nil
}

// mayAnswerSoon reports whether S3 has been silent only for a moment.
func (c *cache) mayAnswerSoon() bool {
	first := c.firstSilent.Load()
	return first != nil && time.Since(*first) < awayAfter
}

// keptElsewhere returns the files that another voter keeps while S3 is silent. Each content puts
// the nodes in an order of its own, and a node relies only on those before it. So the first node
// that has a file never evicts it.
func (c *cache) keptElsewhere(ctx context.Context, files []cached) map[content.Hash]bool {
	rank := func(of content.Hash, nodeID string) string {
		sum := sha256.Sum256(append(of[:], nodeID...))
		return string(sum[:])
	}
	kept := map[content.Hash]bool{}
	for _, h := range c.holders() {
		if !h.votes || h.BadDisk {
			continue
		}
		req := &pb.KeepBlobContentsRequest{OnlyAsk: true}
		for _, f := range files {
			if rank(f.hash, h.ID) < rank(f.hash, c.cfg.NodeID) {
				req.Contents = append(req.Contents, &pb.BlobVersion{Sha256: f.hash[:]})
			}
		}
		asking, cancel := context.WithTimeout(ctx, max(confirmTime, c.scaled(confirmTime)))
		resp, err := c.keepOn(asking, h.Node, req)
		cancel()
		if len(resp.GetKept()) != len(req.GetContents()) {
			c.cfg.Log.DebugContext(ctx, "can't learn which contents a voter keeps", "node", h.Name, "err", err)
			continue
		}
		for n, has := range resp.GetKept() {
			if has {
				kept[content.Hash(req.GetContents()[n].GetSha256())] = true
			}
		}
	}
	return kept
}

func (e *Engine) reportDoubt(ctx context.Context, en entry) error {
	req := &request{Operation: opDoubt, Key: en.GetObject(), Version: &pb.BlobVersion{Sha256: en.hash[:]}}
	_, err := e.ask(ctx, capability.DefaultTimeout, req)
	return err
}

// CheckFolder returns an error unless a place has a random sample of the objects that the catalog
// names in a folder. It works only on a holder.
func (e *Engine) CheckFolder(ctx context.Context, at S3, folder string) error {
	view, err := e.cfg.Keys.View(ctx)
	if err != nil {
		return err
	}
	defer view.Close()
	var (
		sample  []entry
		seen    int
		lacking atomic.Int64
	)
	err = eachEntry(ctx, view, func(en entry) error {
		if !strings.HasPrefix(en.GetObject(), folder+"/") || en.GetDoubted() || en.GetUnused() {
			return nil
		}
		if seen++; seen <= sampled {
			sample = append(sample, en)
		} else if n := rand.N(seen); n < sampled { //nolint:gosec // not a secret
			sample[n] = en
		}
		return nil
	})
	work := newJobs()
	for _, en := range sample {
		err = cmp.Or(err, work.start(ctx, 0, func() error {
			state, err := e.inspect(ctx, at, en)
			if state != present {
				lacking.Add(1)
			}
			return err
		}))
	}
	if err = cmp.Or(work.wait(), err); err != nil || lacking.Load() == 0 {
		return err
	}
	return fmt.Errorf("it lacks %d of %d objects that were looked for; if it is a copy, complete it, or choose another prefix",
		lacking.Load(), len(sample))
}
