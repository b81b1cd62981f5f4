package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
)

const (
	// jobsAtOnce is how many small objects are written or deleted in parallel. An object counts once
	// more for each MiB that it takes in memory.
	jobsAtOnce = 32
	// mostFailures is after how many failures in a row no further job begins.
	mostFailures = 8
	// sideWork is how long a round does work that makes no room on the disks.
	sideWork = 20 * time.Second
)

// errEnough ends a loop whose rest is left for later.
var errEnough = errors.New("enough for now")

// jobs runs calls to S3 in parallel.
type jobs struct {
	room    *semaphore.Weighted
	running sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	first  error
	inARow int
}

func newJobs() *jobs { return &jobs{room: semaphore.NewWeighted(jobsAtOnce)} }

// start begins a job for so many bytes. It returns an error if too many have failed.
func (j *jobs) start(ctx context.Context, size int64, job func() error) error {
	weight := 1 + min(size>>20, 8)
	if err := j.room.Acquire(ctx, weight); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.inARow >= mostFailures {
		j.room.Release(weight)
		return j.first
	}
	j.running.Go(func() {
		defer j.room.Release(weight)
		err := job()
		j.mu.Lock()
		defer j.mu.Unlock()
		if j.first, j.inARow = cmp.Or(j.first, err), j.inARow+1; err == nil {
			j.inARow = 0
		}
	})
	return nil
}

// wait returns the first error, when all jobs have ended.
func (j *jobs) wait() error {
	j.running.Wait()
	return j.first
}

// copyAll copies what names and the history need to the cluster's folder. This node's files come
// first, because that makes room.
func (r *round) copyAll(ctx context.Context, stamp uint64) error {
	work := newJobs()
	start := func(hash content.Hash, size int64) error {
		has := r.all.set(markOf(hash), tried)
		if has.is(inS3 | tried) {
			return nil
		}
		return work.start(ctx, size, func() error {
			err := r.copy(ctx, hash, size)
			if err == nil && has.is(handled) {
				r.arrived(stateS3, size)
			} else if errors.Is(err, errNoCopy) { // it was deleted meanwhile, or the keeper reports it
				return nil
			}
			return err
		})
	}
	err := r.copyFiles(ctx, start)
	if err == nil {
		err = r.copyOthers(ctx, start)
	}
	err = cmp.Or(work.wait(), err)
	r.update(func() {
		if err == nil {
			r.status.Moved, r.refusing = r.status.GetMoved() || r.status.GetPendingContents() == 0, time.Time{}
		}
		if r.refusing.IsZero() {
			r.copied = stamp
		}
	})
	return r.later(err)
}

// later asks for another round after errEnough. It returns all other errors.
func (r *round) later(err error) error {
	if errors.Is(err, errEnough) {
		r.again.Store(true)
		return nil
	}
	return err
}

// eachPending calls each for the contents of names that the cluster's folder lacks.
func (r *round) eachPending(ctx context.Context, each func(content.Hash, int64) error) error {
	if !r.pending {
		return nil
	}
	return eachName(ctx, r.view, func(name named) error {
		if name.GetCurrent() == nil || r.all.of(name.hash()).is(inS3|tried) {
			return nil
		}
		return each(name.hash(), name.GetCurrent().GetSizeBytes())
	})
}

func (r *round) copyFiles(ctx context.Context, start func(content.Hash, int64) error) error {
	err := r.eachPending(ctx, func(hash content.Hash, size int64) error {
		if !r.all.of(hash).is(onDisk) {
			return nil
		}
		return start(hash, size)
	})
	if err = cmp.Or(err, r.former.update(ctx, r.view)); err != nil {
		return err
	}
	return r.contents.Each(func(hash content.Hash) error {
		if c, ok := r.former.set(hash, 0); ok && !c.is(surplus) {
			return start(hash, c.size)
		}
		return nil
	})
}

// copyOthers copies from other nodes and from former folders. It leaves doubted contents to the
// keeper, which fetches them if that is possible.
func (r *round) copyOthers(ctx context.Context, start func(content.Hash, int64) error) error {
	var began time.Time
	inTime := func(en entry, size int64) error {
		if en.GetDoubted() {
			return nil
		}
		if began = cmp.Or(began, time.Now()); time.Since(began) > sideWork {
			return errEnough
		}
		return start(en.hash, size)
	}
	err := r.eachPending(ctx, func(hash content.Hash, size int64) error {
		en, err := readEntry(r.view.Find, hash)
		if err != nil {
			return err
		}
		return inTime(en, size)
	})
	if err != nil || !r.borrows {
		return err
	}
	return eachEntry(ctx, r.view, func(en entry) error {
		if !r.catalog.readable(en) || r.catalog.owns(en.GetObject()) || !r.needs(en.hash) {
			return nil
		}
		return inTime(en, en.GetSizeBytes())
	})
}

// copy writes a new object. The catalog names it first, so that it is deleted even after a crash.
func (r *round) copy(ctx context.Context, hash content.Hash, size int64) error {
	from := &download{ctx: ctx, engine: r.Engine, hash: hash, size: size, timeout: capability.DefaultTimeout}
	defer from.Close()
	if err := from.find(func() error { return nil }); err != nil {
		return err
	}
	en, err := r.editEntry(ctx, hash, func(en entry) {
		if en.SizeBytes, en.Unused = size, false; !r.catalog.owns(en.GetNext()) {
			en.Next = r.catalog.GetFolder() + "/" + nonce()
		}
	})
	if err != nil {
		return err
	}
	object, body := en.GetNext(), content.Seal(from, hash, size)
	if err = r.write(ctx, en, body); body.Err != nil {
		return fmt.Errorf("read content %.12s: %w", hash, body.Err)
	}
	r.update(func() {
		if r.refusing = cmp.Or(r.refusing, time.Now()); err == nil {
			r.refusing = time.Time{}
			r.status.S3Contents, r.status.S3Bytes = r.status.GetS3Contents()+1, r.status.GetS3Bytes()+size
		}
	})
	if err != nil {
		return err
	}
	_, err = r.editEntry(ctx, hash, func(en entry) {
		if en.GetNext() == object {
			en.discard(en.GetObject())
			en.Object, en.Next, en.Doubted = object, "", false
		} else if en.GetObject() != object { // another leader has given it up
			en.discard(object)
		}
	})
	return err
}

// write sends the next object of an entry with checksums for the server, and checks that it exists.
func (r *round) write(ctx context.Context, en entry, body *content.Sealed) error {
	store, err := r.connect(ctx, r.catalog.GetLocation(), s3Patience)
	if err != nil {
		return err
	}
	folder, key := en.place(en.GetNext())
	r.requests.Add(1)
	sent, err := store.Put(ctx, folder, key, body, capability.PutOptions{})
	if err != nil {
		return fmt.Errorf("write to S3: %w", err)
	}
	r.requests.Add(1)
	if got, err := store.Head(ctx, folder, key); err != nil {
		return fmt.Errorf("check a new object in S3: %w", err)
	} else if got.Size != sent.Size {
		return fmt.Errorf("a new object in S3 has %d bytes instead of %d", got.Size, sent.Size)
	}
	return nil
}
