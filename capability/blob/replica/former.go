package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability/blob/content"
	keys "github.com/wasmatrix/wasmatrix/capability/kv/replica"
)

// former holds the contents that the history of the names needs.
type former struct {
	read     keys.Cursor
	contents map[content.Hash]*formerContent
	missing  []*formerContent // for which the last pass has found room
}

type formerContent struct {
	hash    content.Hash
	size    int64
	dropped time.Time // when a name last had it
	tried   bool      // this node has deleted it, or no node has it
}

// spare returns the unused contents that stay for the history: the last ones that were dropped, as
// far as there is room. used says which of the stored ones a name has.
func (k *keeper) spare(
	ctx context.Context, view *keys.View, stored []content.Hash, used []bool, r *report,
) (spared map[content.Hash]bool, _ error) {
	f := &k.former
	reset := func() { f.contents = map[content.Hash]*formerContent{} }
	since, err := view.FormerNames(ctx, &f.read, reset, func(key keys.Key, at time.Time) error {
		name, err := decode(key.Value)
		if v := name.GetCurrent(); v != nil {
			hash := content.Hash(v.GetSha256())
			f.contents[hash] = &formerContent{hash: hash, size: v.GetSizeBytes(), dropped: at}
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the history of the names of blobs: %w", err)
	}
	var taken int64
	spared, f.missing = map[content.Hash]bool{}, nil
	for hash, c := range f.contents {
		switch n, has := slices.BinarySearchFunc(stored, hash, content.Hash.Compare); {
		case c.dropped.Before(since):
			delete(f.contents, hash)
		case has && !used[n]:
			spared[hash], taken = true, taken+c.size+overhead
		case has:
			c.tried = true
		}
	}
	room := k.cfg.Spare(taken)
	whole := room
	for _, c := range slices.SortedFunc(maps.Values(f.contents),
		func(a, b *formerContent) int { return b.dropped.Compare(a.dropped) }) {
		switch size := c.size + overhead; {
		case size > room:
			n, has := slices.BinarySearchFunc(stored, c.hash, content.Hash.Compare)
			if r.crowdedOut.IsZero() && size <= whole && (!has || !used[n]) {
				r.crowdedOut = c.dropped
			}
			c.tried = true
			delete(spared, c.hash)
		case spared[c.hash]:
			room, r.spared = room-size, r.spared+size
		case !c.tried:
			room, f.missing = room-size, append(f.missing, c)
		}
	}
	return spared, nil
}

// fetchFormer gets such contents from the other holders for a moment, and leaves the rest to the
// next pass. So the history outlasts the voters.
func (k *keeper) fetchFormer(ctx context.Context, r *report) {
	for began := time.Now(); len(k.former.missing) > 0 && time.Since(began) < leastRest; k.former.missing = k.former.missing[1:] {
		c := k.former.missing[0]
		err := k.fetch(ctx, c.hash, c.size)
		c.tried, r.unsettled = true, true
		if err != nil && !errors.Is(err, errNoCopy) {
			k.cfg.Log.DebugContext(ctx, "can't fetch the content of a deleted blob; a restore tries again", "err", err)
		}
	}
}

// FullHistory reports whether deleted contents have filled their room, and then returns the time
// since which they are kept.
func (e *Engine) FullHistory() (since time.Time, full bool) {
	if last := e.keeper.report(); last != nil {
		since = last.crowdedOut
	}
	return since, !since.IsZero()
}

// Tidy asks for a pass, because the history may have changed. It makes one at once if the history
// takes too much room, unless one runs.
func (e *Engine) Tidy(ctx context.Context) error {
	last := e.keeper.report()
	if e.keeper.missed.Store(true); last == nil || last.spared <= e.cfg.Spare(last.spared) || len(e.keeper.turn) > 0 {
		return nil
	}
	_, err := e.keeper.pass(ctx)
	return err
}
