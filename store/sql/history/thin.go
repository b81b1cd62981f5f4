package history

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// leastThinned is the room below which a log only drops its oldest segments.
	leastThinned = 4 * segmentBytes
	// mostBacklog is how far writes may run ahead of thinning before the oldest segments are dropped.
	// Histories leave at least twice that much to the disk, beyond its reserve.
	mostBacklog = 32 << 20
	// thinAhead divides the room. Thinning frees that much more than is needed, so that it is rare.
	thinAhead = 32
	// tidyTime is how long [Log.Tidy] thins. A blob waits 10 seconds for the room of both logs.
	tidyTime = 4 * time.Second
	// mostMerged is how many segments one step of thinning reads.
	mostMerged = 32
)

// thinning is one step. It merges consecutive segments, without the records of its victims.
type thinning struct {
	victims

	previous *segment // a thinned one, which the result may continue; nil for none
	from     []*segment
	wanted   int64 // bytes to free
}

// makeRoom thins the log if it is too large. If that isn't enough, it drops the oldest segments. It
// reports whether it has finished before ctx.
func (l *Log) makeRoom(ctx context.Context) bool {
	used, room := l.Usage()
	for more := used > room; more; more = l.step() {
		if ctx.Err() != nil {
			wake.Up(l.overfull)
			return false
		}
	}
	return true
}

// step takes one step of makeRoom, and reports whether another one is due.
func (l *Log) step() bool {
	l.rewriting.Lock()
	defer l.rewriting.Unlock()
	next := l.planOrTrim(l.cfg.Previews())
	if next == nil {
		return false
	}
	if err := next(); err != nil && !errors.Is(err, ErrHole) {
		l.cfg.Log.Warn("could not shorten the history app by app; dropping the oldest changes of all", "err", err)
		l.planOrTrim(nil)
		return false
	}
	return true
}

// planOrTrim returns the next step. If there is none, it trims the log before that can grow again.
func (l *Log) planOrTrim(isPreview func(string, time.Time) bool) func() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	room := l.cfg.Room(l.bytes)
	wanted := l.bytes - room + room/thinAhead
	if wanted > 0 && room >= leastThinned && isPreview != nil && !l.closed {
		for _, s := range l.segments {
			if !s.GetMeasured() {
				return func() error { return l.measure(s) }
			}
		}
		v, among := chooseVictims(l.segments, l.savedLocked(room), room, isPreview)
		if t := plan(among, v, wanted); t != nil {
			return func() error { return l.thin(t) }
		}
	}
	l.backlog = 0
	l.trimLocked(room)
	return nil
}

// measure finds the shares in a segment of an earlier version.
func (l *Log) measure(s *segment) error {
	d := newDraft(s.GetAfter(), s.GetSince())
	if err := l.copyWithout(nil, s, d); err != nil {
		return err
	}
	about := proto.CloneOf(s.HistorySegment)
	about.Shares, about.Measured = d.shares(), true
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := slices.Index(l.segments, s); at >= 0 {
		l.segments[at] = &segment{about, s.bytes}
	}
	return nil
}

// savedLocked returns how many segments the backup no longer needs. If it is far behind, all count
// as saved, and it may need a new base.
func (l *Log) savedLocked(room int64) int {
	since, most := l.cfg.Unsaved(l.bytes)
	saved, unsaved := len(l.segments), int64(0)
	for ; most > 0 && saved > 0 && time.Unix(0, l.segments[saved-1].GetNewest()).After(since); saved-- {
		unsaved += l.segments[saved-1].bytes
	}
	if unsaved > max(room/2, most) {
		return len(l.segments)
	}
	return saved
}

// plan returns the step for the oldest segments with victims, or nil if there are none.
func plan(among []*segment, v victims, wanted int64) *thinning {
	first := slices.IndexFunc(among, v.anyIn)
	if first < 0 {
		return nil
	}
	t, begin := &thinning{victims: v, wanted: wanted, from: []*segment{among[first]}}, first
	continues := func(begin, n int) bool {
		return among[n-1].GetLast() == among[n].GetAfter() && among[n].GetNewest()-among[begin].GetSince() <= int64(sealAfter)
	}
	if first > 0 && len(among[first-1].GetCutoffs()) > 0 && continues(first-1, first) {
		t.previous, begin = among[first-1], first-1
	}
	for n := first + 1; n < min(len(among), first+mostMerged) && continues(begin, n) && v.anyIn(among[n]); n++ {
		t.from = append(t.from, among[n])
	}
	return t
}

func (l *Log) thin(t *thinning) error {
	var merged []*segment
	d := newDraft(t.from[0].GetAfter(), t.from[0].GetSince())
	if s := t.previous; s != nil {
		longer := newDraft(s.GetAfter(), s.GetSince())
		if err := l.copyWithout(nil, s, longer); err != nil {
			return err
		}
		if len(longer.records) < segmentBytes/2 {
			d, merged = longer, append(merged, s)
		}
	}
	for _, s := range t.from {
		apps := t.in(s)
		if err := l.copyWithout(apps, s, d); err != nil {
			return err
		}
		for app := range apps {
			t.wanted -= s.bytes * int64(s.GetShares()[app]) / wholeShare
		}
		merged = append(merged, s)
		if t.wanted <= 0 || len(d.records) >= segmentBytes {
			break
		}
	}
	d.about.Since = merged[0].GetSince()
	raw, err := d.encode()
	if err != nil {
		return err
	}
	return l.replace(merged, raw)
}

// copyWithout adds a segment to a draft, except for the records of the apps from [victims.in].
func (l *Log) copyWithout(apps map[string]bool, s *segment, to *draft) error {
	defer func() { to.about.Last = s.GetLast() }()
	removed := cutoffs(to.about.GetCutoffs())
	removed.addAll(s.GetCutoffs())
	for app, preview := range apps {
		if s.GetShares()[app] == wholeShare && !slices.ContainsFunc(s.GetNotable(), namesOwner) { // it needn't be read
			removed.add(app, &pb.HistoryCutoff{Index: s.GetLast(), Time: s.GetNewest(), Preview: preview})
			return nil
		}
	}
	p, err := l.read(s)
	if err != nil {
		return err
	}
	return p.records.each(p.Range, func(c *pb.DatabaseChange) error {
		app := keyOf(c).app()
		if preview, isVictim := apps[app]; isVictim {
			removed.add(app, &pb.HistoryCutoff{Index: c.GetIndex(), Time: c.GetTime(), Preview: preview})
			if !namesOwner(c) {
				return nil
			}
			c.Delta, c.Commit.Lost, c.Commit.Began = nil, true, 0
		}
		return to.add(c)
	})
}

// namesOwner reports whether a record deletes a database that isn't named after its owner. Without
// that record, a restore of the owner wouldn't miss the database.
func namesOwner(c *pb.DatabaseChange) bool {
	owner := c.GetCommit().GetOwner()
	return c.GetCommit().GetSize() == 0 && owner != "" && owner != keyOf(c).app()
}
