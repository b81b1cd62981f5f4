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
)

// part is the content of a segment, or of the draft.
type part struct {
	Range

	since   int64
	records records
}

// part returns the part with an entry, which must be applied.
func (l *Log) part(index uint64) (part, error) {
	l.mu.Lock()
	if d := l.draft; index > d.about.GetAfter() {
		defer l.mu.Unlock()
		return part{Range{d.about.GetAfter(), math.MaxUint64}, d.about.GetSince(), d.records}, nil
	}
	var s *segment
	if at := l.findLocked(index); at < len(l.segments) && l.segments[at].GetAfter() < index {
		s = l.segments[at]
	}
	l.mu.Unlock()
	if s == nil {
		return part{}, ErrHole
	}
	all, err := l.read(s)
	return part{rangeOf(s.HistorySegment), s.GetSince(), all}, err
}

// read returns the records of a segment. A damaged one becomes a hole.
func (l *Log) read(s *segment) (records, error) {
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
			return nil, ErrHole
		}
		return nil, fmt.Errorf("%w: %w", errDropped, err)
	}
	return all, err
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
// any.
func (l *Log) Each(ctx context.Context, in Range, use func(*pb.DatabaseChange) error) error {
	return (&reader{log: l}).each(ctx, in, use)
}

// reader reads a log. It keeps the last part, since a commit's pieces are read after the commit.
type reader struct {
	log  *Log
	last part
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
		if err := p.records.each(in, use); err != nil {
			return err
		}
		in.After = p.Last
	}
	return nil
}
