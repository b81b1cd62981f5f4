package backup

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// shelfCheck is the part of a [copier] that compares the shelf with all names, and prunes it. That
// can take hours after many deletions, so contents are copied meanwhile.
type shelfCheck struct {
	checks       int64 // how many have begun
	checking     bool
	checked      time.Time // when the last one began
	checkFailure error
	// After trouble, the next check comes after a pause that grows: each attempt sends a content up
	// to its damage.
	troubled bool
	pause    time.Duration
}

// check begins a check, if one is due.
func (b *copier) check(ctx context.Context, keys KeyView) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.w.now()
	b.troubled = b.troubled || b.index.err != nil
	if age := now.Sub(b.checked); b.checking || age < tidyEvery && (!b.troubled || age < b.pause) {
		return
	}
	if b.pause = (retry.Backoff{First: interval, Most: choreAgain}).After(b.pause); !b.troubled {
		b.pause = 0
	} else if !b.listed {
		b.pause = min(b.pause, longestPause)
	}
	named, err := b.noteNamesLocked(keys)
	if b.checked, b.troubled = now, err != nil; err != nil {
		b.checkFailure = err
		return
	}
	if !named && b.listed && b.size.Load() == 0 && b.checkFailure == nil && !b.forgot {
		return
	}
	oldest, round := b.w.left.neededSince, b.round
	b.checking, b.awaited = true, b.awaited+1
	b.work.Go(func() {
		leftovers, err := b.list(ctx)
		if err = b.queueMissing(ctx, round, err); err == nil {
			err = b.w.delete(ctx, leftovers)
		}
		if err == nil {
			err = b.prune(ctx, oldest)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.checking, b.checkFailure, b.troubled = false, err, b.troubled || err != nil
	})
}

// noteNamesLocked records which contents have names, and reports whether any are needed.
func (b *copier) noteNamesLocked(keys KeyView) (named bool, _ error) {
	if b.checks++; b.index.err != nil {
		b.index.clear()
		b.listed = false
		for n := range b.lanes {
			b.lanes[n].overflow = overflow{}
		}
	}
	err := keys.BlobNames(func(k replica.Key) error {
		c, err := contentOf(k)
		if c != nil {
			named = true
			b.index.update(c.id, func(r *indexed) { b.nameLocked(r, c) })
		}
		return cmp.Or(err, b.index.failure())
	})
	if err == nil {
		maps.DeleteFunc(b.wanted, func(id contentID, c *content) bool { return !c.queued && b.index.get(id).named != b.checks })
	}
	return named || len(b.wanted) > 0, err
}

// list reads the shelf into the index. It returns objects that failed uploads have left.
func (b *copier) list(ctx context.Context) (leftovers []string, _ error) {
	for s, err := range streams(ctx, b.w.to, blobDir, "") {
		if err != nil {
			return nil, err
		}
		if b.noteStream(s) && len(leftovers) < mostQueued {
			leftovers = append(leftovers, s.names()...)
		}
	}
	for o, err := range b.w.to.List(ctx, unusedBlobDir, "") {
		if err != nil {
			return nil, err
		}
		if mark, ours := indexedOf(&stream{id: o.Name}); ours {
			b.mu.Lock()
			b.index.update(mark.id, func(r *indexed) { r.marked = mark.stored })
			b.mu.Unlock()
		}
	}
	return leftovers, nil
}

// noteStream records a stream that was listed, and reports whether it is a leftover. Uploads go on
// meanwhile, so the list may be outdated.
func (b *copier) noteStream(s *stream) (leftover bool) {
	found, ours := indexedOf(s)
	if !ours {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.index.update(found.id, func(r *indexed) {
		if s.sound && r.listed != b.checks {
			r.stored, r.parts, r.sealed, r.listed = found.stored, found.parts, found.sealed, b.checks
		}
		c := b.wanted[r.id]
		leftover = (r.listed != b.checks || r.stored != found.stored) && (c == nil || !c.copying)
	})
	return leftover
}

// queueMissing queues what the shelf lacks, unless listing it has failed.
func (b *copier) queueMissing(ctx context.Context, round int, failed error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.endedLocked(round); failed != nil {
		b.failure = failed
		return failed
	}
	var size int64
	for _, r := range b.index.all(0) {
		before, c := r, b.wanted[r.id]
		if r.listed != b.checks {
			r.stored, r.sealed = 0, 0
		}
		if c != nil && !c.queued || c == nil && r.note == 0 && r.named == b.checks && !r.ready() {
			b.queueLocked(&r, cmp.Or(c, &content{id: r.id, size: r.size}))
		}
		if size += r.sealed; r != before {
			b.index.update(r.id, func(to *indexed) { *to = r })
		}
	}
	b.size.Store(size)
	b.listed, b.forgot, b.checkFailure = true, false, nil
	b.startLocked(ctx)
	return b.index.failure()
}

func (b *copier) prune(ctx context.Context, oldest time.Time) error {
	for some, next := b.prunable(0, oldest); len(some) > 0; some, next = b.prunable(next, oldest) {
		for _, id := range some {
			needed := func(string) bool {
				b.mu.Lock()
				defer b.mu.Unlock()
				return b.neededLocked(b.index.get(id)) || b.index.err != nil
			}
			err := b.edit(id, func(one *shelf) error {
				_, err := b.w.pruneShelf(ctx, one, needed, oldest)
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// prunable returns the next contents to mark or to delete, and the slot at which to go on.
func (b *copier) prunable(first int64, oldest time.Time) (some []contentID, next int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for slot, r := range b.index.all(first) {
		if len(some) == mostQueued {
			return some, slot
		}
		if r.stored != 0 && !b.neededLocked(r) && (r.marked == 0 || time.Unix(0, r.marked).Before(oldest)) {
			some = append(some, r.id)
		}
	}
	return some, first
}

func (b *copier) neededLocked(r indexed) bool {
	return r.named == b.checks || r.note != 0 || b.wanted[r.id] != nil
}
