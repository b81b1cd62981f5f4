package backup

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	blobreplica "github.com/wasmatrix/wasmatrix/capability/blob/replica"
	"github.com/wasmatrix/wasmatrix/capability/kv/replica"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The names of blobs are keys, so entries have them. Their contents are on a [shelf] of their own,
// which one errand at a time brings up to date.

const (
	// blobPatience is how long an entry waits for its contents. Large ones must not hold back the keys
	// and databases.
	blobPatience = 3 * time.Second
	// blobsAtOnce is how many contents are stored in parallel. Each takes up to 12 MiB of memory.
	blobsAtOnce = 4
)

// blobs is what a writer knows about the contents of blobs.
type blobs struct {
	shelf   *shelf  // nil before it is listed
	running *errand // nil while none runs
	size    int64   // of the shelf

	// The shelf has the contents that the keys with this digest name, except for those of failure.
	digest  uint64
	failure error
	// When an errand last looked at all names, and how long after that the next one does.
	checked time.Time
	pause   time.Duration
}

// errand stores the contents that one view of the keys names.
type errand struct {
	writer *writer
	needed map[string]neededContent // by hash
	whole  bool                     // needed has all contents, and not only new ones
	digest uint64
	oldest time.Time // when the oldest entry began; zero if that is unknown
	cancel context.CancelFunc
	done   chan struct{}

	mu      sync.Mutex // guards the fields below until done is closed
	shelf   *shelf     // nil if it must be listed
	size    int64
	failure error // the first one
}

type neededContent struct {
	bucket string
	size   int64
}

// saveBlobs brings the contents up to date with the keys of a round. If that takes long, it goes on
// in the background, and the round has left them out.
func (w *writer) saveBlobs(ctx context.Context, r *round) {
	if r.keys == nil {
		return
	}
	late := time.After(blobPatience)
	err := w.blobs.await(late)
	if err == nil {
		err = w.beginErrand(ctx, r.keys)
	}
	if err == nil {
		err = w.blobs.await(late)
	}
	if err = errors.Join(err, w.blobs.failure); err != nil {
		r.leaveOut("blobs", err)
	}
}

// await takes the result of the running errand, if there is one.
func (b *blobs) await(late <-chan time.Time) error {
	e := b.running
	if e == nil {
		return nil
	}
	select {
	case <-e.done:
	case <-late:
		return errors.New("they are still being copied")
	}
	b.running, b.shelf, b.size, b.digest = nil, e.shelf, e.size, e.digest
	switch {
	case e.failure != nil && b.failure == nil:
		b.failure, b.pause = e.failure, 0 // the blob may just have been deleted
	case e.failure != nil && e.shelf == nil: // of the storage
		b.failure, b.pause = e.failure, retry.Backoff{First: interval, Most: longestPause}.After(b.pause)
	case e.failure != nil && e.whole: // each attempt sends a content up to its damage
		b.failure, b.pause = e.failure, retry.Backoff{First: interval, Most: choreAgain}.After(b.pause)
	case e.whole:
		b.failure, b.pause = nil, tidyEvery
	}
	return nil
}

// stop ends the running errand, if there is one.
func (b *blobs) stop() {
	if b.running != nil {
		b.running.cancel()
		<-b.running.done
	}
}

func (w *writer) beginErrand(ctx context.Context, keys KeyView) (err error) {
	b := &w.blobs
	e := &errand{writer: w, needed: map[string]neededContent{}, digest: keys.Digest(), shelf: b.shelf, size: b.size}
	first, known := b.checked.IsZero(), false
	if !first && w.now().Sub(b.checked) < b.pause {
		known, err = keys.Changes(b.digest, e.need)
	}
	if e.whole = !known; e.whole && err == nil {
		e.shelf, b.checked, err = nil, w.now(), keys.BlobNames(e.need)
	}
	if err != nil {
		b.checked = time.Time{}
		return err
	}
	// A new leader leaves the pruning to its next check.
	if len(e.needed) == 0 && (first || !e.whole || b.shelf != nil && len(b.shelf.stored) == 0) {
		if b.digest = e.digest; e.whole {
			b.failure, b.pause = nil, tidyEvery
		}
		return nil
	}
	if w.left.oldest != nil {
		e.oldest = time.Unix(0, w.left.oldest.began)
	}
	ctx, e.cancel = context.WithCancel(ctx)
	e.done, b.running = make(chan struct{}), e
	go func() {
		defer close(e.done)
		defer e.cancel()
		if err := e.run(ctx); err != nil {
			e.shelf, e.failure = nil, err
		}
	}()
	return nil
}

// need notes the content that a key names, if it is the name of a blob.
func (e *errand) need(k replica.Key) error {
	if k.Revision == 0 || !strings.HasPrefix(k.Provider, capability.BlobNames) {
		return nil
	}
	info, err := blobreplica.Named(k.Name, k.Value)
	if info != nil {
		e.needed[hashPrefix+info.GetEtag()] = neededContent{k.Bucket, info.GetSizeBytes()}
	}
	return err
}

// run returns the errors of the storage. A content that can't be read is only noted.
func (e *errand) run(ctx context.Context) (err error) {
	w := e.writer
	if e.shelf == nil {
		if e.shelf, err = listShelf(ctx, w.to, blobDir, unusedBlobDir); err != nil {
			return err
		}
		var leftovers []string
		for _, s := range e.shelf.unfinished {
			leftovers = append(leftovers, s.names()...)
		}
		if err := w.delete(ctx, leftovers); err != nil {
			return err
		}
	}
	if e.whole {
		needed := func(hash string) bool { _, ok := e.needed[hash]; return ok }
		if e.size, err = w.pruneShelf(ctx, e.shelf, needed, e.oldest); err != nil {
			return err
		}
	}
	stores, ctx := errgroup.WithContext(ctx)
	stores.SetLimit(blobsAtOnce)
	for hash, c := range e.needed {
		if ctx.Err() != nil {
			break
		}
		stores.Go(func() error { return e.store(ctx, hash, c) })
	}
	failed := ctx.Err()
	if err := stores.Wait(); err != nil {
		return err
	}
	return failed
}

func (e *errand) store(ctx context.Context, hash string, c neededContent) error {
	w := e.writer
	e.mu.Lock()
	mark, has := e.shelf.unused[hash], e.shelf.stored[hash] != nil
	delete(e.shelf.unused, hash)
	e.mu.Unlock()
	if mark != "" {
		if err := w.to.Delete(ctx, path.Join(unusedBlobDir, mark)); err != nil {
			return err
		}
	}
	if has {
		return nil
	}
	u := w.to.upload(ctx, blobDir, moduleID(hash, w.now()))
	from, unread := w.cfg.Blob(ctx, &pb.BlobInfo{Etag: strings.TrimPrefix(hash, hashPrefix), SizeBytes: c.size})
	if unread == nil {
		defer from.Close()
		_, unread = copyChecked(u, from, hash)
	}
	if unread == nil || u.err != nil {
		if err := w.complete(u, trailerMark); err != nil {
			return err
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if unread == nil {
		e.shelf.stored[hash], e.size = &stream{}, e.size+u.size // the next listing has its parts
	} else if e.failure == nil {
		e.failure = fmt.Errorf("read the content %.19s in bucket %s: %w", hash, c.bucket, unread)
	}
	return nil
}
