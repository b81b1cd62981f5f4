package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
)

const (
	// cacheLook is how often the cache looks at the free space, and roomLook how often a waiting write
	// does.
	cacheLook = 250 * time.Millisecond
	roomLook  = 50 * time.Millisecond
	// longestWait is how long a write waits for room at a time. Its claim must not expire meanwhile.
	longestWait = claimKept - time.Minute
	// mostEvicted is how many files one look at the disk can evict.
	mostEvicted = 1 << 15
	// mostMargin limits how much more is evicted than is needed, in bytes.
	mostMargin = 512 << 20
)

// cache evicts this node's files whose contents are in S3, the least recently used first.
type cache struct {
	*Engine

	turn    turn // held from before a view until the evictions that rely on it have ended
	short   chan struct{}
	on      atomic.Bool   // the contents are in S3
	counted atomic.Bool   // bytes and unsent are known
	stamp   atomic.Uint64 // of the names when the files were counted; 0 if they have changed since
	bytes   atomic.Int64  // that can be evicted
	unsent  atomic.Int64  // that can't

	silent      atomic.Pointer[time.Time] // when S3 last gave an eviction no answer
	firstSilent atomic.Pointer[time.Time] // when that began; nil after a confirmation
	refused     time.Time                 // when an eviction last failed for lack of its word; guarded by turn
}

// cached is a file that can be evicted.
type cached struct {
	hash       content.Hash
	size, used int64
}

func (c *cache) run(ctx context.Context) {
	for next, rest := time.Now(), time.Second; c.rest(ctx, rest, c.short); {
		if c.on.Store(c.Used() && c.holds() && c.InS3()); !c.on.Load() {
			c.counted.Store(false)
			if rest = time.Second; c.bytes.Swap(0) != 0 {
				c.slack()
			}
			continue
		}
		began := time.Now()
		if rest = cacheLook; began.Before(next) && c.slack() >= c.margin()/2 {
			continue
		}
		if err := c.evict(ctx, c.margin()/2); err != nil && ctx.Err() == nil {
			c.cfg.Log.DebugContext(ctx, "can't evict contents of blobs; retrying", "err", err)
		}
		took := time.Since(began)
		next, rest = time.Now().Add(min(max(c.scaled(leastRest), 20*took), mostRest)), max(rest, took)
	}
}

// slack returns by how many bytes the files may grow. It is negative if they should shrink.
func (c *cache) slack() int64 {
	bytes := c.bytes.Load()
	return c.cfg.Cache(bytes) - bytes
}

// margin returns how much room an eviction makes in advance, so that evictions are rare.
func (c *cache) margin() int64 { return min(max(0, c.cfg.Cache(c.bytes.Load())/8), mostMargin) }

// admits reports whether a content is small enough for the cache.
func (c *cache) admits(size int64) bool { return size <= c.cfg.Cache(c.bytes.Load())/2 }

// mayGrow reports whether a read may add a piece to the cache. Reads never wait for room.
func (c *cache) mayGrow() bool {
	slack := c.slack()
	if slack < c.margin()/2 {
		wake.Up(c.short)
	}
	return slack > 0
}

// makeRoom evicts files for a write. If that isn't enough, it waits while contents are being copied
// to S3, or for an answer from it. Only then may the write take the room of the histories, or fail.
func (c *cache) makeRoom(ctx context.Context, bytes int64) {
	if c.slack() >= bytes || !c.InS3() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, longestWait)
	defer cancel()
	for worthwhile := true; c.unsent.Load() >= roomEvery || c.bytes.Load() > 0 || !c.counted.Load(); {
		if err := c.evict(ctx, bytes); err != nil {
			c.cfg.Log.DebugContext(ctx, "can't evict contents of blobs for a write", "err", err)
		}
		if c.slack() >= bytes || !worthwhile {
			return
		}
		resp, err := c.ask(ctx, capability.DefaultTimeout, &request{Operation: opHurry})
		worthwhile = resp.GetWaiting() || err != nil || c.mayAnswerSoon()
		if worthwhile && !retry.Pause(ctx, roomLook) {
			return
		}
	}
}

// evict counts the files if they have changed. It evicts some unless there is room for so many
// bytes.
func (c *cache) evict(ctx context.Context, bytes int64) error {
	if err := c.turn.take(ctx); err != nil {
		return err
	}
	defer c.turn.give()
	if time.Since(c.refused) < confirmTime {
		return nil
	}
	stamp := c.cfg.Keys.BlobStamp()
	if c.stamp.Swap(stamp) == stamp && c.counted.Load() && (c.slack() >= bytes || c.bytes.Load() == 0) {
		return nil
	}
	sweep := c.contents.BeginSweep()
	defer sweep.End()
	view, err := c.cfg.Keys.View(ctx)
	if err == nil {
		defer view.Close()
		err = c.evictIn(ctx, view, sweep, bytes)
	}
	if errors.Is(err, errRefused) || errors.Is(err, errSilent) { // the files may be the last copies, so their room is not to be had
		c.refused = time.Now()
		c.unsent.Add(c.bytes.Swap(0))
	}
	if c.slack(); err != nil { // that tells the budget
		c.stamp.Store(0)
	}
	return err
}

func (c *cache) evictIn(ctx context.Context, view *keys.View, sweep *content.Sweep, bytes int64) error {
	oldest, err := c.count(ctx, view)
	lacks := bytes - c.slack()
	if err != nil || lacks <= 0 {
		return err
	}
	cat, err := readCatalog(view.Find)
	if err != nil || len(oldest) == 0 {
		return err
	}
	at, err := c.cfg.Connect(ctx, cat.GetLocation())
	if err != nil {
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	work, began, margin := newJobs(), time.Now(), c.margin()
	for _, f := range oldest {
		if err != nil || lacks <= -margin || lacks <= 0 && time.Since(began) > time.Second { // a write may be waiting
			break
		}
		var en entry
		if en, err = readEntry(view.Find, f.hash); err == nil {
			lacks -= f.size
			err = work.start(ctx, 0, func() error {
				if ok, err := c.confirm(ctx, at, en); !ok {
					return err
				}
				return c.remove(sweep, f)
			})
		}
	}
	if err = cmp.Or(work.wait(), err); errors.Is(err, errSilent) {
		return c.evictCopies(ctx, sweep, oldest, bytes)
	}
	return err
}

// evictCopies evicts files that aren't the last copies. It returns errSilent unless that makes room
// for so many bytes.
func (c *cache) evictCopies(ctx context.Context, sweep *content.Sweep, oldest []cached, bytes int64) error {
	kept, lacks, margin := c.keptElsewhere(ctx, oldest), bytes-c.slack(), c.margin()
	for _, f := range oldest {
		if lacks <= -margin || !kept[f.hash] || !c.contents.Has(f.hash) {
			continue
		}
		if err := c.remove(sweep, f); err != nil {
			return err
		}
		lacks -= f.size
	}
	if lacks > 0 {
		return errSilent
	}
	return nil
}

func (c *cache) remove(sweep *content.Sweep, f cached) error {
	gone, err := sweep.Delete(f.hash)
	if gone {
		c.bytes.Add(-f.size)
		c.keeper.forget(f.hash)
		c.metrics.evicted.Inc()
	}
	return err
}

// count adds up the files, and returns the least recently used of those that can be evicted.
func (c *cache) count(ctx context.Context, view *keys.View) (oldest []cached, _ error) {
	cat, err := readCatalog(view.Find)
	if err != nil {
		return nil, err
	}
	trim := func() {
		slices.SortFunc(oldest, func(a, b cached) int { return cmp.Compare(a.used, b.used) })
		oldest = oldest[:min(len(oldest), mostEvicted)]
	}
	var bytes, unsent int64
	own, before := cat.GetFounding() == c.founding(), c.unsent.Load()
	err = c.contents.Each(func(hash content.Hash) error {
		info, statErr := os.Stat(c.contents.Path(hash))
		if errors.Is(statErr, fs.ErrNotExist) {
			return nil
		}
		en, err := readEntry(view.Find, hash)
		if err = cmp.Or(statErr, err, ctx.Err()); err != nil {
			return err
		}
		size := blocks(info.Size())
		if !own || !cat.secures(en) {
			unsent += size
			return nil
		}
		if bytes, oldest = bytes+size, append(oldest, cached{hash, size, info.ModTime().UnixNano()}); len(oldest) == 2*mostEvicted {
			trim()
		}
		return nil
	})
	if trim(); err == nil {
		defer c.counted.Store(true)
		c.bytes.Store(bytes)
		c.unsent.Add(unsent - before) // keeps what was placed meanwhile
	}
	return oldest, err
}

// blocks returns how much room a file takes.
func blocks(size int64) int64 { return (size + overhead - 1) / overhead * overhead }
