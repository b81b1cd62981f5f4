package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Erasure says whose changes up to a time must not be kept.
type Erasure struct {
	Until time.Time
	Of    func(Key) bool
	// Ordered is when it was asked for, if that is after Until.
	Ordered time.Time
}

func (e Erasure) ordered() time.Time { return cmp.Or(e.Ordered, e.Until) }

// Erase removes the deltas that some erasures name, so that their commits are lost. It is cheap if
// there is nothing new. Call it regularly: Raft and other replicas may bring such deltas back.
//
// A record without a commit belongs to the next commit of its key. With single, it is a whole
// change.
func (l *Log) Erase(ctx context.Context, all []Erasure, single bool) error {
	l.rewriting.Lock()
	defer l.rewriting.Unlock()
	e := eraser{single: single, begun: map[Key]bool{}}
	l.mu.Lock()
	e.all = slices.DeleteFunc(slices.Clone(all), func(one Erasure) bool { return one.ordered().UnixNano() <= l.erased })
	if len(e.all) == 0 {
		l.mu.Unlock()
		return nil
	}
	l.erased = slices.MaxFunc(e.all, func(a, b Erasure) int { return a.ordered().Compare(b.ordered()) }).ordered().UnixNano()
	if l.draft.about.GetOldest() <= l.erased {
		l.sealLocked(l.draft.about.GetLast())
	}
	segments := slices.DeleteFunc(slices.Clone(l.segments), func(s *segment) bool { return s.GetOldest() > l.erased })
	l.forgetLocked(anyExtract)
	l.mu.Unlock()
	defer l.forget(anyExtract) // those that were made meanwhile
	for _, s := range slices.Backward(segments) {
		if err := errors.Join(ctx.Err(), l.rewrite(s, e.edit)); err != nil {
			l.mu.Lock()
			l.erased = 0
			l.mu.Unlock()
			return fmt.Errorf("erase changes from the history: %w", err)
		}
	}
	return nil
}

// eraser gets the records of a log, from the newest to the oldest.
type eraser struct {
	all    []Erasure
	single bool
	begun  map[Key]bool // all earlier records of these are erased
}

// edit erases a record if that is due, and reports whether that has changed it.
func (e eraser) edit(c *pb.DatabaseChange) bool {
	k, whole := keyOf(c), e.single || c.GetCommit() != nil
	if whole && !e.begun[k] {
		e.begun[k] = slices.ContainsFunc(e.all, func(one Erasure) bool { return c.GetTime() <= one.Until.UnixNano() && one.Of(k) })
	}
	if !e.begun[k] || len(c.GetDelta()) == 0 && (!whole || c.GetCommit().GetLost()) {
		return false
	}
	if c.Delta = nil; e.single {
		c.Commit = &pb.ChangeCommit{}
	}
	if whole {
		c.Commit.Lost, c.Commit.Began = true, 0
	}
	return true
}

// rewrite replaces a segment if edit changes any of its records.
func (l *Log) rewrite(s *segment, edit func(*pb.DatabaseChange) bool) error {
	var all []*pb.DatabaseChange
	stored, err := l.read(s)
	if errors.Is(err, ErrHole) {
		return nil
	} else if err == nil {
		err = stored.records.each(Range{0, math.MaxUint64}, func(c *pb.DatabaseChange) error { all = append(all, c); return nil })
	}
	changed := false
	for _, c := range slices.Backward(all) {
		changed = edit(c) || changed
	}
	if err != nil || !changed {
		return err
	}
	d := stored.redraft(s.GetAfter(), s.GetSince())
	for _, c := range all {
		if err := d.add(c); err != nil {
			return err
		}
	}
	d.about.Last = s.GetLast()
	raw, err := d.encode()
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := slices.Index(l.segments, s); at >= 0 && !l.closed {
		if err := atomicfile.Write(l.path(d.about), raw); err != nil {
			return err
		}
		l.segments[at], l.bytes = &segment{d.about, int64(len(raw))}, l.bytes+int64(len(raw))-s.bytes
		l.edits++
	}
	return nil
}
