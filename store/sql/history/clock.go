package history

import (
	"context"
	"errors"
	"math"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// mostOvertaken is how far times may step back without a wrong clock. An entry gets its time before
// it reaches the log, so those of other databases can overtake it. It is acknowledged after them,
// and so counts as late as they do.
const mostOvertaken = 10 * time.Second

// passage finds where the times of records pass a given time. If a clock was wrong for a while,
// they pass it more than once: also when that clock jumped forward. The shortest step counts. That
// mistakes a jump for the real step only if no database changed for longer than the clock was off.
type passage struct {
	of, previous time.Time
	whole        bool      // the history has the first change ever
	first        time.Time // of its records

	step  time.Duration // the shortest so far
	after uint64        // the entry before that step
	found bool          // the step isn't before the history
}

// next takes the time of the first record after an entry.
func (p *passage) next(after uint64, t time.Time) {
	if p.mayBegin(t) {
		if !p.first.IsZero() && t.After(p.of) {
			p.step, p.after, p.found = t.Sub(p.of), after, true
		}
		p.first = t
	}
	if step := t.Sub(p.previous); !p.previous.After(p.of) && t.After(p.of) && step <= p.step {
		p.step, p.after, p.found = step, after, true
	}
	if t.After(p.previous) || p.previous.Sub(t) > mostOvertaken {
		p.previous = t
	}
}

// mayBegin reports whether a time is the first one of a whole history, or earlier. An earlier one
// shows that the cluster began with a fast clock. Nothing says when that was corrected, so the
// changes until then count as older than any time, and a restore keeps them.
func (p *passage) mayBegin(t time.Time) bool {
	return p.whole && (p.first.IsZero() || p.first.Sub(t) > mostOvertaken)
}

// EntryAt returns the last entry up to a time, among those up to an applied one. It returns 0 for a
// time before the first change ever, and [ErrHole] for one before the newest hole of a needed app.
func (l *Log) EntryAt(ctx context.Context, t time.Time, applied uint64, needed Apps) (uint64, error) {
	index, err := l.entryAt(ctx, t, applied, needed)
	if errors.Is(err, ErrHole) && !errors.Is(err, errThinned) && l.Covers(0) {
		return 0, nil
	}
	return index, err
}

// entryAt is like [Log.EntryAt], but takes the time before the first change for a hole.
func (l *Log) entryAt(ctx context.Context, t time.Time, applied uint64, needed Apps) (uint64, error) {
	r := reader{log: l, needed: Only()}
	since, periods, removed := l.periods()
	p := passage{of: t, previous: since, whole: l.Covers(0), step: math.MaxInt64}
	if since.After(t) {
		p.step = since.Sub(t)
	}
	for _, s := range periods {
		switch {
		case s.After >= applied:
		case s.oldest.After(t) && !p.mayBegin(s.oldest):
			p.next(s.After, s.oldest)
		case !s.newest.After(t):
			p.next(s.After, s.newest)
		default:
			if err := r.each(ctx, Range{s.After, min(s.Last, applied)}, func(c *pb.DatabaseChange) error {
				p.next(c.GetIndex()-1, time.Unix(0, c.GetTime()))
				return nil
			}); err != nil {
				return 0, err
			}
			removed.addAll(r.last.cutoffs) // it may have been thinned meanwhile
		}
	}
	for app, c := range removed {
		if needed(app) && time.Unix(0, c.GetTime()).After(t) {
			return 0, errThinned
		}
	}
	if p.next(applied, t.Add(max(time.Since(t), 1))); !p.found {
		return 0, ErrHole
	}
	return max(p.after, min(removed.last(needed).GetIndex(), applied)), nil
}

// period is a segment or the draft, with the times of its records.
type period struct {
	Range

	oldest, newest time.Time
}

// periods returns when the history after the newest hole begins, its parts that have records, and
// its cutoffs.
func (l *Log) periods() (since time.Time, all []period, _ cutoffs) {
	l.mu.Lock()
	defer l.mu.Unlock()
	tail := l.tailLocked()
	for _, s := range tail {
		if s.GetOldest() != 0 {
			all = append(all, period{rangeOf(s), time.Unix(0, s.GetOldest()), time.Unix(0, s.GetNewest())})
		}
	}
	return time.Unix(0, tail[0].GetSince()), all, cutoffsOf(tail)
}
