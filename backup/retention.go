package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/calendar"
)

// The rule for old entries.
const (
	day = calendar.Day
	// All entries are kept that a restore to a time within keepAll needs.
	keepAll = 7 * day
	// The first checkpoint of each day is kept for keepDaily, with those that it continues.
	keepDaily = 30 * day
	// The newest keepBases good checkpoints are kept with their increments, however old they are.
	keepBases = 2
)

// thin applies the rule to sorted checkpoints. It returns those to delete, and the number of the
// first increment to keep.
func thin(all []*entry, now time.Time) (old []*entry, keepFrom uint64) {
	isBase := func(e *entry) bool { return e.dir != rollupDir }
	good := slices.DeleteFunc(slices.Clone(all), func(b *entry) bool { return !b.sound || b.lacks > 0 })
	for len(good) > 0 && !isBase(good[0]) {
		good = good[1:]
	}
	n := len(good) - keepBases
	// The increments since a base make up for damaged rollups.
	for n >= 0 && (now.Sub(time.Unix(0, good[n].ended)) < keepAll || !isBase(good[n])) {
		n--
	}
	if !slices.ContainsFunc(good[max(0, n+1):], isBase) { // the newest base may be damaged, too
		n--
	}
	if n < 0 {
		return nil, 0
	}
	daily, lastDay := map[*entry]bool{}, time.Time{}
	for _, b := range good[:n] {
		if ended := time.Unix(0, b.ended); !ended.Truncate(day).Equal(lastDay) && now.Sub(ended) < keepDaily {
			daily[b], lastDay = true, ended.Truncate(day)
		}
	}
	continued := !isBase(good[n])
	for _, b := range slices.Backward(all[:slices.Index(all, good[n])]) {
		if continued || daily[b] {
			continued = !isBase(b) || !slices.Contains(good, b)
		} else {
			old = append(old, b)
		}
	}
	return old, good[n].number + 1
}

// inventory is what is left after pruning.
type inventory struct {
	oldest *entry // checkpoint
	size   int64  // of all entries
	// Modules and blobs that nothing has used since neededSince can be deleted.
	neededSince time.Time
	// The increments before a number have been pruned for keepFrom, and have this size. The next
	// pruning needn't list them again.
	keepFrom, counted uint64
	countedSize       int64
}

// prune deletes the entries that the rule doesn't keep. The rule depends only on names, so a
// deposed leader deletes nothing that its successor would keep.
func (w *writer) prune(ctx context.Context, c *catalog, before inventory, now time.Time) (inventory, error) {
	old, keepFrom := thin(c.bases, now)
	if len(old) > 0 || keepFrom != before.keepFrom {
		before = inventory{}
	}
	left := inventory{size: before.countedSize, keepFrom: keepFrom, counted: before.counted, countedSize: before.countedSize}
	kept := slices.DeleteFunc(slices.Clone(c.bases), func(b *entry) bool { return slices.Contains(old, b) })
	unsettled := slices.DeleteFunc(slices.Clone(kept), (*entry).settled)
	var names []string
	ahead, first := c.bases, fmt.Sprintf(numberFormat, keepFrom)
	for s, err := range streams(ctx, c.in, logDir, fmt.Sprintf(numberFormat, before.counted)) {
		for ; err == nil && len(ahead) > 0 && s.id >= fmt.Sprintf(numberFormat, ahead[0].number+1); ahead = ahead[1:] {
			left.counted, left.countedSize = max(left.counted, ahead[0].number+1), left.size
			names, err = nil, w.deleteBackward(ctx, names)
		}
		if err != nil {
			return left, err
		}
		_, _, ours := splitID(s.id) // also what an interruption has left
		if ours && s.id < first && !slices.ContainsFunc(unsettled, entryOf(s).completes) {
			names = append(names, s.names()...)
		} else {
			left.size += s.size()
		}
	}
	for _, b := range kept {
		left.size, left.oldest = left.size+b.size(), cmp.Or(left.oldest, b)
	}
	err := w.deleteBackward(ctx, names)
	for _, b := range old {
		if err == nil {
			err = w.delete(ctx, b.names())
		}
	}
	if err == nil {
		err = w.delete(ctx, c.sumsExcept(kept, keepFrom))
	}
	return left, err
}

// deleteBackward deletes the increments after a checkpoint, the last one first. So an interruption
// shortens their chain, and leaves no hole.
func (w *writer) deleteBackward(ctx context.Context, names []string) error {
	slices.Reverse(names)
	return w.delete(ctx, names)
}

// completes reports whether an increment is needed to bring all parts of a base to one moment. e
// may be nil.
func (e *entry) completes(base *entry) bool {
	return e != nil && e.number > base.number && e.parent < base.newest
}
