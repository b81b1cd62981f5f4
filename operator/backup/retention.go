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
	// The first base of each day is kept for keepDaily.
	keepDaily = 30 * day
	// The newest keepBases good bases are kept with their increments, however old they are.
	keepBases = 2
)

// thin applies the rule to sorted bases. It returns those to delete, and the number of the first
// increment to keep.
func thin(bases []*entry, now time.Time) (old []*entry, keepFrom uint64) {
	good := slices.DeleteFunc(slices.Clone(bases), func(b *entry) bool { return !b.sound || b.lacks > 0 })
	n := len(good) - keepBases
	for n >= 0 && now.Sub(time.Unix(0, good[n].ended)) < keepAll {
		n--
	}
	if n < 0 {
		return nil, 0
	}
	var lastDay time.Time
	for _, b := range bases[:slices.Index(bases, good[n])] {
		ended := time.Unix(0, b.ended)
		if today := ended.Truncate(day); slices.Contains(good, b) && !today.Equal(lastDay) && now.Sub(ended) < keepDaily {
			lastDay = today
		} else {
			old = append(old, b)
		}
	}
	return old, good[n].number + 1
}

// inventory is what is left after pruning.
type inventory struct {
	oldest *entry // base
	size   int64  // of all entries
}

// prune deletes the entries that the rule doesn't keep. The rule depends only on names, so a
// deposed leader deletes nothing that its successor would keep.
func (w *writer) prune(ctx context.Context, c *catalog) (left inventory, _ error) {
	old, keepFrom := thin(c.bases, w.now())
	var (
		names []string
		daily []*entry
	)
	for _, b := range c.bases {
		if slices.Contains(old, b) {
			names = append(names, b.names()...)
			continue
		}
		if left.size, left.oldest = left.size+b.size(), cmp.Or(left.oldest, b); b.number < keepFrom && !b.settled() {
			daily = append(daily, b)
		}
	}
	bases := len(names)
	for s, err := range streams(ctx, c.in, logDir, "") {
		if err != nil {
			return left, err
		}
		_, _, ours := splitID(s.id) // also what an interruption has left
		if ours && s.id < fmt.Sprintf(numberFormat, keepFrom) && !slices.ContainsFunc(daily, entryOf(s).completes) {
			names = append(names, s.names()...)
		} else {
			left.size += s.size()
		}
	}
	slices.Reverse(names[bases:]) // an interruption shortens the chains of old bases, and leaves no holes
	if err := w.delete(ctx, names[bases:]); err != nil {
		return left, err
	}
	return left, w.delete(ctx, names[:bases])
}

// completes reports whether an increment is needed to bring all parts of a base to one moment. e
// may be nil.
func (e *entry) completes(base *entry) bool {
	return e != nil && e.number > base.number && e.parent < base.newest
}
