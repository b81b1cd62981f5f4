package history

import (
	"context"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// State is a database after an entry.
type State struct {
	Key

	Content pages.Reader
	Index   uint64
	Sum     uint64
	Owner   string
	// Changed is the entry of its last commit, or 0 if that was before the log was opened.
	Changed uint64
}

// Undo builds a database as it was at a time, and passes it to use. It returns [ErrHole] if the
// history lacks a later commit. dir is for a temporary file.
func (l *Log) Undo(ctx context.Context, now State, to time.Time, dir string, use func(*Image) error) error {
	after, err := l.entryAt(ctx, to, now.Index, Only(now.app()))
	if err != nil {
		return err
	}
	return l.undoAfter(ctx, now, after, dir, use)
}

func (l *Log) undoAfter(ctx context.Context, now State, after uint64, dir string, use func(*Image) error) error {
	if l.Reach().lost[now.Key].GetIndex() > after { // before all the work
		return ErrHole
	}
	image := now.image(dir)
	defer image.space.close() //nolint:errcheck // nothing in it is needed
	err := image.undo(ctx, l, now.Key, Range{after, now.Index})
	if err == nil {
		err = image.check()
	}
	if err != nil {
		return err
	}
	return use(image)
}

func (s State) image(dir string) *Image {
	space := &workspace{dir: dir, cached: cachedBlocks}
	return &Image{Owner: s.Owner, space: space, base: s.Content, size: s.Content.Size(), sum: s.Sum}
}

// undo takes back the commits of a database in a range.
func (i *Image) undo(ctx context.Context, from *Log, k Key, in Range) error {
	r, undoing := reader{log: from, needed: Only(k.app())}, false
	return r.commits(ctx, in, func(c *pb.DatabaseChange) error {
		commit := c.GetCommit()
		switch {
		case keyOf(c) != k:
			return nil
		case commit.GetLost():
			return ErrHole
		case !undoing:
			undoing, i.size, i.sum = true, commit.GetSizeBefore(), commit.GetSumBefore()
		}
		if commit.GetSize() == 0 {
			i.Owner = commit.GetOwner()
		}
		return r.whole(ctx, c, i.apply)
	})
}
