package backup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability/kv/replica"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// shelfCheck is the part of a [copier] that compares the shelf with all names, and prunes it. That
// can take hours after many deletions, so contents are copied meanwhile.
type shelfCheck struct {
	checked      time.Time // when the last one began
	checkFailure error
	// After trouble, the next check comes after a pause that grows: each attempt sends a content up
	// to its damage.
	troubled bool
	pause    time.Duration

	// While a check runs: the contents that are or have been needed, and those that were stored.
	named map[string]*content
	added map[string]bool
}

// check begins a check, if one is due.
func (b *copier) check(ctx context.Context, keys KeyView) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.w.now()
	if age := now.Sub(b.checked); b.named != nil || age < tidyEvery && (!b.troubled || age < b.pause) {
		return
	}
	if b.pause = (retry.Backoff{First: interval, Most: choreAgain}).After(b.pause); !b.troubled {
		b.pause = 0
	} else if b.shelf == nil {
		b.pause = min(b.pause, longestPause)
	}
	named := map[string]*content{}
	err := keys.BlobNames(func(k replica.Key) error {
		c, err := contentOf(k)
		if c != nil {
			named[c.hash] = c
		}
		return err
	})
	if b.checked, b.troubled = now, err != nil; err != nil {
		b.checkFailure = err
		return
	}
	maps.DeleteFunc(b.wanted, func(hash string, c *content) bool { return !c.queued && named[hash] == nil })
	if maps.Copy(named, b.wanted); len(named) == 0 && b.shelf != nil && len(b.shelf.stored) == 0 && b.checkFailure == nil {
		return
	}
	var oldest time.Time
	if base := b.w.left.oldest; base != nil {
		oldest = time.Unix(0, base.began)
	}
	round := b.round
	b.named, b.added, b.awaited = named, map[string]bool{}, b.awaited+1
	b.work.Go(func() {
		hashes, leftovers, err := b.list(ctx, round)
		if err == nil {
			err = b.w.delete(ctx, leftovers)
		}
		if err == nil {
			err = b.prune(ctx, hashes, oldest)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.named, b.added, b.checkFailure, b.troubled = nil, nil, err, b.troubled || err != nil
	})
}

// list reads the shelf, and queues what it lacks. It returns the hashes on it, and the objects that
// failed uploads have left.
func (b *copier) list(ctx context.Context, round int) (hashes, leftovers []string, _ error) {
	listed, err := listShelf(ctx, b.w.to, blobDir, unusedBlobDir)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.endedLocked(round); err != nil {
		b.failure = err
		return nil, nil, err
	}
	for _, s := range listed.unfinished {
		digits, _, _ := splitID(s.id)
		if c := b.wanted[hashPrefix+digits]; !b.added[hashPrefix+digits] && (c == nil || !c.queued || b.shelf == nil) {
			leftovers = append(leftovers, s.names()...)
		}
	}
	b.size.Store(0)
	for _, s := range listed.stored {
		b.size.Add(s.size())
	}
	for hash := range b.added {
		listed.stored[hash] = &stream{}
	}
	b.shelf, b.checkFailure = listed, nil
	for hash, c := range b.named {
		if c = cmp.Or(b.wanted[hash], c); b.wanted[hash] == nil && !b.hasLocked(hash) || b.wanted[hash] != nil && !c.queued {
			b.queueLocked(c)
		}
	}
	b.startLocked(ctx)
	return slices.Collect(maps.Keys(listed.stored)), leftovers, nil
}

func (b *copier) prune(ctx context.Context, hashes []string, oldest time.Time) error {
	needed := func(hash string) bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.named[hash] != nil
	}
	for _, hash := range slices.DeleteFunc(hashes, needed) {
		err := b.edit(hash, func(one *shelf) error {
			before := one.stored[hash].size()
			left, err := b.w.pruneShelf(ctx, one, needed, oldest)
			b.size.Add(left - before)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
