package history

import (
	"errors"
	"math"
	"slices"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Holes returns the ranges that the log lacks and would keep, the newest first. A thinned one may
// follow.
func (l *Log) Holes(now time.Time) []Range {
	holes := l.gaps(now)
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.regainableLocked(); s != nil {
		return append(holes, rangeOf(s.HistorySegment))
	}
	return holes
}

// gaps returns the holes for which there is no segment at all.
func (l *Log) gaps(now time.Time) (holes []Range) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.draft.about
	for _, s := range slices.Backward(l.segments) {
		if s.GetLast() < next.GetAfter() {
			holes = append(holes, Range{s.GetLast(), next.GetAfter()})
		}
		next = s.HistorySegment
	}
	if next.GetAfter() > 0 && next.GetSince() > now.Add(-Kept).UnixNano() && l.bytes+2*segmentBytes <= l.cfg.Room(l.bytes) {
		holes = append(holes, Range{0, next.GetAfter()})
	}
	return holes
}

// Edits counts the imports and erasures. While it stays the same, the log only changes at its ends,
// and is thinned.
func (l *Log) Edits() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.edits
}

// Begin returns the entry after which the log has no hole. It may be thinned, though.
func (l *Log) Begin() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tailLocked()[0].GetAfter()
}

// Covers reports whether the log has no hole after an entry.
func (l *Log) Covers(after uint64) bool { return l.Begin() <= after }

// Export returns a segment with the newest changes that the log has of a range, or nil if it has
// none. The entries of the range must be applied.
func (l *Log) Export(hole Range) ([]byte, error) {
	for {
		index := l.newestIn(hole)
		if index == 0 {
			return nil, nil
		}
		switch p, err := l.part(index); {
		case err == nil:
			return p.cut(hole)
		case !errors.Is(err, ErrHole):
			return nil, err
		case l.newestIn(hole) == index: // the log is closed
			return nil, err
		}
	}
}

// newestIn returns the last entry of a range that the log covers, or 0.
func (l *Log) newestIn(r Range) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if both, ok := r.overlap(Range{l.draft.about.GetAfter(), math.MaxUint64}); ok {
		return both.Last
	}
	for _, s := range slices.Backward(l.segments) {
		if both, ok := r.overlap(rangeOf(s.HistorySegment)); ok {
			return both.Last
		}
	}
	return 0
}

// cut returns a segment with the changes in a range.
func (p part) cut(wanted Range) ([]byte, error) {
	both, _ := p.overlap(wanted)
	d := p.redraft(both.After, p.since)
	err := p.records.each(Range{p.After, both.Last}, func(c *pb.DatabaseChange) error {
		if c.GetIndex() <= both.After {
			d = p.redraft(both.After, c.GetTime())
			return nil
		}
		return d.add(c)
	})
	if err != nil {
		return nil, err
	}
	d.about.Last = both.Last
	return d.encode()
}

// redraft returns an empty draft for records of a part.
func (p part) redraft(after uint64, since int64) *draft {
	within := cutoffs{}
	for app, c := range p.cutoffs {
		if c.GetIndex() > after {
			within[app] = c
		} else {
			since = max(since, c.GetTime())
		}
	}
	d := newDraft(after, since)
	d.about.Cutoffs = within
	return d
}

// Import adds a segment of another replica's [Log.Export], unless the log has its range and has
// not thinned it.
func (l *Log) Import(raw []byte) error {
	about, _, err := decodeSegment(raw)
	if err != nil {
		return err
	}
	if about.GetAfter() >= about.GetLast() {
		return nil
	}
	if regained, err := l.regain(about, raw); regained {
		return err
	}
	defer l.Sync() // without the lock, for which commits wait
	l.mu.Lock()
	defer l.mu.Unlock()
	at := l.findLocked(about.GetAfter() + 1)
	next := l.draft.about
	if at < len(l.segments) {
		next = l.segments[at].HistorySegment
	}
	if l.closed || about.GetLast() > next.GetAfter() {
		return nil
	}
	l.erased = 0
	l.edits++
	return l.writeLocked(about, raw)
}
