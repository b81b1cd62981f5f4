package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
	"unique"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/blob"
	"github.com/wasmatrix/wasmatrix/store/blob/content"
	keys "github.com/wasmatrix/wasmatrix/store/kv/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// formerAtOnce is how many contents of the history a pass fetches at most.
const formerAtOnce = 4096

// former holds the contents that this node's history of the names needs.
type former struct {
	mu       sync.Mutex // guards the fields below
	read     keys.Cursor
	contents []formerContent // sorted
	partial  bool            // the last update has failed
}

type formerContent struct {
	mark // with wanted, tried and surplus

	size    int64
	written int64 // in Unix seconds
	// The entry of the log in which a name last lost it, and its time in Unix nanoseconds.
	index   uint64
	dropped int64
	app     unique.Handle[string] // after which that name's bucket is named, or severalApps
}

// severalApps stands for the apps that have all dropped a content.
var severalApps = unique.Make("")

// eachFormer is like [keys.View.FormerNames] for the contents of those names.
func eachFormer(
	ctx context.Context, view *keys.View, from *keys.Cursor, reset func(), each func(content.Hash, formerContent) error,
) (history.Reach, error) {
	return view.FormerNames(ctx, from, reset, func(key keys.Key, at *pb.DatabaseChange) error {
		name, err := decode(key.Value)
		if v := name.GetCurrent(); v != nil {
			hash, app := content.Hash(v.GetSha256()), unique.Make(fact.AppOf(key.Bucket))
			return each(hash, formerContent{
				markOf(hash), v.GetSizeBytes(), v.GetModifiedAt().GetSeconds(), at.GetIndex(), at.GetTime(), app,
			})
		}
		return err
	})
}

// update reads what the history has added.
func (f *former) update(ctx context.Context, view *keys.View) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	sorted := len(f.contents)
	merge := func() {
		slices.SortFunc(f.contents,
			func(a, b formerContent) int { return cmp.Or(a.compare(b.mark), cmp.Compare(b.index, a.index)) })
		for n := len(f.contents) - 1; n > 0; n-- {
			if a, b := &f.contents[n-1], f.contents[n]; a.compare(b.mark) == 0 && a.app != b.app {
				a.app = severalApps
			}
		}
		f.contents = slices.CompactFunc(f.contents, func(a, b formerContent) bool { return a.compare(b.mark) == 0 })
		sorted = len(f.contents)
	}
	reset := func() { f.contents, sorted = nil, 0 }
	reach, err := eachFormer(ctx, view, &f.read, reset, func(_ content.Hash, c formerContent) error {
		if f.contents = append(f.contents, c); len(f.contents) > 2*sorted+formerAtOnce {
			merge()
		}
		return nil
	})
	if len(f.contents) > sorted {
		merge()
	}
	if f.partial = err != nil; err != nil {
		return fmt.Errorf("read the history of the names of blobs: %w", err)
	}
	f.contents = slices.DeleteFunc(f.contents, func(c formerContent) bool { return c.index <= reach.Begin(c.app.Value()) })
	return nil
}

// names reports whether the history may name a content. With limited, the surplus doesn't count.
func (f *former) names(hash content.Hash, limited bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, ok := slices.BinarySearchFunc(f.contents, markOf(hash), formerContent.compare)
	return ok && (!limited || !f.contents[n].is(surplus)) || f.partial
}

// set adds flags to a content, and returns what it was before. ok is false if the history doesn't
// name it.
func (f *former) set(hash content.Hash, flag mark) (before formerContent, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, ok := slices.BinarySearchFunc(f.contents, markOf(hash), formerContent.compare)
	if ok {
		before = f.contents[n]
		f.contents[n].mark |= flag
	}
	return before, ok
}

// spare marks the unused contents that stay on the disk for the history: in the order of
// [sortForSparing], as far as there is room. Those in S3 need none.
func (k *keeper) spare(ctx context.Context, view *keys.View, stored census, r *report) error {
	f := &k.former
	if err := f.update(ctx, view); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	k.limitHistory(stored, r)
	var (
		taken  int64
		newest []*formerContent
	)
	for n := range f.contents {
		c := &f.contents[n]
		c.mark &^= wanted
		switch has := stored.set(c.mark, 0); {
		case c.is(surplus):
			r.lose(c)
		case has.is(inS3) && has != inS3|borrowed|onDisk:
			c.mark &^= tried
		case has.is(used):
			c.mark |= tried
		case has.is(onDisk):
			taken += c.size + overhead
			fallthrough
		default:
			newest = append(newest, c)
		}
	}
	room := k.cfg.Spare(taken)
	production := sortForSparing(newest, room, k.cfg.Previews())
	whole, unfound := room, int64(0)
	for n, c := range newest {
		switch size := c.size + overhead; {
		case size > room:
			r.lose(c)
			if dropped := time.Unix(0, c.dropped); n < production && size <= whole && dropped.After(r.crowdedOut) {
				r.crowdedOut = dropped
			}
			if !r.returning { // until the return has ended, there may be room again
				c.mark |= tried
			}
		case stored.set(c.mark, spared).is(onDisk):
			room, r.spared = room-size, r.spared+size
		case !c.is(tried):
			room, c.mark, r.formerLeft = room-size, c.mark|wanted, true
		case unfound+size <= room: // it may be lost, so it displaces no older content yet
			unfound, r.unfound = unfound+size, append(r.unfound, c.mark)
			fallthrough
		default:
			r.lose(c)
		}
	}
	if !r.formerLeft {
		k.fetchedTo = f.read
	}
	return nil
}

// lose records that a restore can't return to the time before a content was dropped.
func (r *report) lose(c *formerContent) {
	if r.gone == nil {
		r.gone = map[string]time.Time{}
	}
	if dropped := time.Unix(0, c.dropped); dropped.After(r.gone[c.app.Value()]) {
		r.gone[c.app.Value()] = dropped
	}
}

// sortForSparing puts the contents of previews last, and returns how many others there are. Recent
// ones get half of the room. Then apps take turns by size, each with what it has dropped last. So
// the app with most is cut short first.
func sortForSparing(all []*formerContent, room int64, isPreview func(app string, at time.Time) bool) (production int) {
	const afterProduction = 1 << 62
	type turn struct {
		content *formerContent
		bytes   int64 // of its app, up to this content
	}
	slices.SortFunc(all, func(a, b *formerContent) int { return cmp.Compare(b.index, a.index) })
	turns, taken, forRecent := make([]turn, len(all)), map[unique.Handle[string]]int64{}, room/2
	for n, c := range all {
		taken[c.app] += c.size + overhead
		turns[n] = turn{c, taken[c.app]}
		if isPreview(c.app.Value(), time.Unix(0, c.dropped)) {
			turns[n].bytes += afterProduction
			continue
		}
		production++
		if c.size <= forRecent && time.Since(time.Unix(0, c.dropped)) < history.Recent {
			forRecent, turns[n].bytes = forRecent-c.size-overhead, 0
		}
	}
	slices.SortFunc(turns, func(a, b turn) int {
		return cmp.Or(cmp.Compare(a.bytes, b.bytes), cmp.Compare(b.content.index, a.content.index))
	})
	for n, t := range turns {
		all[n] = t.content
	}
	return production
}

// fetchFormer gets such contents from the other holders for a moment, and leaves the rest to the
// next pass. So the history outlasts the voters. Only the history has their whole hashes.
func (k *keeper) fetchFormer(ctx context.Context, view *keys.View, r *report) error {
	missing, from := map[content.Hash]int64{}, k.fetchedTo
	_, err := eachFormer(ctx, view, &from, func() {}, func(hash content.Hash, _ formerContent) error {
		if c, _ := k.former.set(hash, 0); c.is(wanted) {
			if missing[hash] = c.size; len(missing) == formerAtOnce {
				return errEnough
			}
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	if len(missing) == 0 { // they were named earlier, or the history has ended
		r.formerLeft, k.fetchedTo = k.fetchedTo != keys.Cursor{}, keys.Cursor{}
	}
	began := time.Now()
	for hash, size := range missing {
		if time.Since(began) > leastRest {
			break
		}
		if k.contents.Has(hash) {
			continue
		}
		switch err := k.fetch(ctx, hash, size); {
		case err == nil, errors.Is(err, errNoCopy):
			k.former.set(hash, tried)
		case r.returning && !blob.Is(err, capability.Exhausted):
			return err
		default:
			k.cfg.Log.DebugContext(ctx, "can't fetch the content of a deleted blob; a restore tries again", "err", err)
			k.former.set(hash, tried)
		}
	}
	return nil
}

// fetchUnfound looks again for the contents of the history that passes have given up on. Such a
// content is only lost if the given former holders say so, too.
func (k *keeper) fetchUnfound(ctx context.Context, r *report, formerIDs ...string) (failed error) {
	for batch := range slices.Chunk(r.unfound, formerAtOnce) {
		sizes, err := k.sizesOf(ctx, slices.Clone(batch))
		if err != nil {
			return err
		}
		for hash, size := range sizes {
			if err := k.fetch(ctx, hash, size, formerIDs...); !errors.Is(err, errNoCopy) {
				failed = cmp.Or(failed, err)
			}
		}
	}
	return failed
}

// sizesOf returns the whole hashes and the sizes of some contents of the history.
func (k *keeper) sizesOf(ctx context.Context, some census) (map[content.Hash]int64, error) {
	view, err := k.cfg.Keys.View(ctx)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	some.sort()
	sizes := map[content.Hash]int64{}
	_, err = eachFormer(ctx, view, &keys.Cursor{}, func() {}, func(hash content.Hash, c formerContent) error {
		if some.of(hash) != 0 {
			sizes[hash] = c.size
		}
		return nil
	})
	return sizes, err
}

// FullHistory reports whether deleted contents have filled their room, and then returns the time
// since which they are kept.
func (e *Engine) FullHistory() (since time.Time, full bool) {
	if last := e.keeper.report(); last != nil {
		since = last.crowdedOut
	}
	return since, !since.IsZero()
}

// Shortened returns, by app, since when the contents of its deleted blobs are kept. The app ""
// stands for contents that several apps had. The caller must not change the map.
func (e *Engine) Shortened() (map[string]time.Time, error) {
	if last := e.keeper.report(); last != nil && last.history != nil { // the first pass skips the history
		return last.gone, nil
	}
	if e.Used() {
		return nil, capability.Errorf(capability.Unavailable, "the contents of blobs have not been counted yet")
	}
	return nil, nil
}

// Tidy asks for a pass, because the history may have changed. It makes one at once if the history
// takes too much room, unless one runs.
func (e *Engine) Tidy(ctx context.Context) error {
	e.mover.again.Store(true)
	last := e.keeper.report()
	if e.keeper.missed.Store(true); last == nil || last.spared <= e.cfg.Spare(last.spared) || len(e.keeper.turn) > 0 {
		return nil
	}
	_, err := e.keeper.pass(ctx)
	return err
}
