package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/blob/content"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// confirmTime is how long an eviction waits for S3.
	confirmTime = 3 * time.Second
	// sampled is how many objects stand for a folder.
	sampled = 128
)

// errRefused is wrapped if S3 works, but not for this cluster. The bucket may be gone for good.
var errRefused = errors.New("the request was refused")

// exists reports whether a place has the object of an entry, with the right size.
func (e *Engine) exists(ctx context.Context, at S3, en entry) (bool, error) {
	folder, key := en.place(en.GetObject())
	e.metrics.requests.Inc()
	o, err := at.Client.StatObject(ctx, at.Bucket, path.Join(strings.Trim(at.Prefix, "/"), folder, key), minio.StatObjectOptions{})
	switch status := minio.ToErrorResponse(err).StatusCode; {
	case err == nil, status == http.StatusNotFound:
		return err == nil && o.Size == content.FileSize(en.GetSizeBytes()), nil
	case status/100 == 4 && status != http.StatusTooManyRequests && status != http.StatusRequestTimeout:
		return false, fmt.Errorf("%w: %w", errRefused, at.Client.Explain(at.Bucket, err))
	}
	return false, at.Client.Explain(at.Bucket, err)
}

// confirm reports whether the file of an entry may be evicted. While S3 is silent, the catalog's
// word must do, or an outage would fill the disks. Silence after a denial proves nothing.
func (c *cache) confirm(ctx context.Context, at S3, en entry) (bool, error) {
	if silent := c.silent.Load(); silent != nil && time.Since(*silent) < awayAfter && !c.denied.Load() {
		return true, nil
	}
	asking, cancel := context.WithTimeout(ctx, max(confirmTime, c.scaled(confirmTime)))
	defer cancel()
	switch ok, err := c.exists(asking, at, en); {
	case ctx.Err() != nil:
		return false, ctx.Err()
	case errors.Is(err, errRefused):
		c.denied.Store(true)
		return false, err
	case err != nil && c.denied.Load():
		return false, fmt.Errorf("%w, and then: %w", errRefused, err)
	case err != nil:
		c.silent.Store(new(time.Now()))
	case !ok:
		c.denied.Store(true)
		return false, c.reportDoubt(ctx, en)
	default:
		c.denied.Store(false)
	}
	return true, nil
}

// probe asks S3 for an object now and then after a denial. A denial that outlasted its cause
// would stop the evictions in the next outage.
func (c *cache) probe(ctx context.Context) error {
	if last := c.probed.Load(); !c.denied.Load() || last != nil && time.Since(*last) < awayAfter {
		return nil
	}
	c.probed.Store(new(time.Now()))
	view, err := c.cfg.Keys.View(ctx)
	if err != nil {
		return err
	}
	defer view.Close()
	cat, err := readCatalog(view.Find)
	if err != nil {
		return err
	}
	var first entry
	err = eachEntry(ctx, view, func(en entry) error {
		if first = en; cat.secures(en) {
			return fs.SkipAll
		}
		return nil
	})
	if !errors.Is(err, fs.SkipAll) {
		return err
	}
	at, err := c.cfg.Connect(ctx, cat.GetLocation())
	if err == nil {
		_, err = c.confirm(ctx, at, first)
	}
	return err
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
		missing atomic.Int64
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
			ok, err := e.exists(ctx, at, en)
			if !ok {
				missing.Add(1)
			}
			return err
		}))
	}
	if err = cmp.Or(work.wait(), err); err != nil || missing.Load() == 0 {
		return err
	}
	return fmt.Errorf("it lacks %d of %d objects that were looked for; if it is a copy, complete it, or choose another prefix",
		missing.Load(), len(sample))
}
