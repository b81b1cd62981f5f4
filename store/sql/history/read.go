package history

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"slices"
	"syscall"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var (
	// ErrHole is returned if the log lacks changes that are needed.
	ErrHole = errors.New("a part of the history is missing")
	// errDropped is a hole that the call has made, by dropping a damaged segment.
	errDropped = fmt.Errorf("%w, because it was damaged", ErrHole)
	// errThinned is a hole in the changes of one app.
	errThinned = fmt.Errorf("%w, because the disk had no room for it", ErrHole)
)

// part is the content of a segment, or of the draft.
type part struct {
	Range

	since   int64
	records records
	cutoffs cutoffs
}

// part returns the part with an entry, which must be applied.
func (l *Log) part(index uint64) (part, error) {
	for gone := (*segment)(nil); ; { // thinning may merge the segment with others meanwhile
		s, draft := l.locate(index)
		if draft != nil {
			return *draft, nil
		}
		if s == nil || s == gone {
			return part{}, ErrHole
		}
		p, err := l.read(s)
		if !errors.Is(err, ErrHole) || errors.Is(err, errDropped) {
			return p, err
		}
		gone = s
	}
}

// locate returns the segment with an entry, or the draft, or neither.
func (l *Log) locate(index uint64) (*segment, *part) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if d := l.draft; index > d.about.GetAfter() {
		return nil, &part{Range: Range{d.about.GetAfter(), math.MaxUint64}, since: d.about.GetSince(), records: d.records}
	}
	if at := l.findLocked(index); at < len(l.segments) && l.segments[at].GetAfter() < index {
		return l.segments[at], nil
	}
	return nil, nil
}

// read returns the content of a segment. A damaged one becomes a hole.
func (l *Log) read(s *segment) (part, error) {
	var (
		about *pb.HistorySegment
		all   records
	)
	path := l.path(s.HistorySegment)
	raw, err := os.ReadFile(path)
	l.bytesRead.Add(int64(len(raw)))
	if err == nil {
		about, all, err = decodeSegment(raw)
	}
	if err == nil && rangeOf(about) != rangeOf(s.HistorySegment) {
		err = errDamaged
	}
	if isDamage(err) {
		err = fmt.Errorf("%s: %w", path, err)
		if !l.discard(s, "read", err) {
			return part{}, ErrHole
		}
		return part{}, fmt.Errorf("%w: %w", errDropped, err)
	}
	return part{rangeOf(about), about.GetSince(), all, about.GetCutoffs()}, err
}

// isDamage reports whether another attempt to read a file would fail, too.
func isDamage(err error) bool {
	return errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EIO)
}

// Verify reads all segments, and calls pace with the size of each. It returns the ranges of those
// that were damaged, and are holes now.
func (l *Log) Verify(pace func(bytes int) error) (damaged []Range, _ error) {
	l.mu.Lock()
	all := slices.Clone(l.segments)
	l.mu.Unlock()
	for _, s := range all {
		switch _, err := l.read(s); {
		case errors.Is(err, errDropped):
			damaged = append(damaged, rangeOf(s.HistorySegment))
		case err != nil && !errors.Is(err, ErrHole):
			return damaged, err
		}
		if err := pace(int(s.bytes)); err != nil {
			return damaged, err
		}
	}
	return damaged, nil
}

// Each passes on the records in a range of applied entries. It returns [ErrHole] if the log lacks
// any of the needed apps.
func (l *Log) Each(ctx context.Context, in Range, needed Apps, use func(*pb.DatabaseChange) error) error {
	return (&reader{log: l, needed: needed}).each(ctx, in, use)
}

// reader reads a log. It keeps the last part, since a commit's pieces are read after the commit.
type reader struct {
	log    *Log
	needed Apps
	last   part
}

// commits passes on the commits in a range of applied entries, without their pieces.
func (r *reader) commits(ctx context.Context, in Range, use func(*pb.DatabaseChange) error) error {
	return r.each(ctx, in, func(c *pb.DatabaseChange) error {
		if c.GetCommit() == nil {
			return nil
		}
		return use(c)
	})
}

// whole passes on a commit, and then its pieces. Pieces that were never committed are not among
// them, because a database has one transaction in the log at a time.
func (r *reader) whole(ctx context.Context, commit *pb.DatabaseChange, use func(*pb.DatabaseChange) error) error {
	began := commit.GetCommit().GetBegan()
	if err := use(commit); err != nil || began == 0 {
		return err
	}
	return r.each(ctx, Range{began - 1, commit.GetIndex() - 1}, func(c *pb.DatabaseChange) error {
		if keyOf(c) != keyOf(commit) {
			return nil
		}
		return use(c)
	})
}

func (r *reader) each(ctx context.Context, in Range, use func(*pb.DatabaseChange) error) error {
	for in.After < in.Last {
		if err := ctx.Err(); err != nil {
			return err
		}
		p := r.last
		if in.After < p.After || in.After >= p.Last {
			var err error
			if p, err = r.log.part(in.After + 1); err != nil {
				return err
			}
			r.last = p
		}
		if p.cutoffs.last(r.needed).GetIndex() > in.After {
			return errThinned
		}
		if err := p.records.each(in, use); err != nil {
			return err
		}
		in.After = p.Last
	}
	return nil
}
