package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// Changes calls each for all writes and deletions after another view's [View.Mark]. Those of one
// key come in order. It returns [history.ErrHole] if no replica knows them all, maybe after some
// calls.
func (v *View) Changes(ctx context.Context, after Mark, each func(Key) error) error {
	if !v.history.Covers(after.Index) {
		_ = v.fill(ctx) // reading reports a hole that remains
	}
	if after.Founding != v.founding || after.Index > v.index {
		return history.ErrHole
	}
	written := map[string]int64{} // the next change of a key, or the view, has the value
	err := v.history.Each(ctx, history.Range{After: after.Index, Last: v.index}, history.AllApps, func(c *pb.DatabaseChange) error {
		k, err := keyBefore(c)
		at := string(k.path())
		if k.Written, written[at] = written[at], c.GetTime(); err != nil || k.Written == 0 {
			return err
		}
		return each(k)
	})
	if err != nil {
		return err
	}
	for _, at := range slices.Sorted(maps.Keys(written)) {
		k, err := v.find([]byte(at))
		if k.Written = written[at]; err == nil {
			err = each(k)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// At calls each for the keys of some buckets as they were at a time: first for those that have
// changed since, and then for the others, in order. A key that came later has the revision 0.
//
// Calls for the same app and time read the history only once, so they must want the same buckets.
// Those must be named after the app. app is empty for any other call.
func (v *View) At(
	ctx context.Context, t time.Time, app string, wanted func(history.Key) bool, each func(k Key, changed bool) error,
) error {
	needed := history.AllApps
	if app != "" {
		needed = history.Only(app)
	}
	after, err := v.history.EntryAt(ctx, t, v.index, needed)
	if errors.Is(err, history.ErrHole) {
		_ = v.fill(ctx) // a hole that remains is reported below
		after, err = v.history.EntryAt(ctx, t, v.index, needed)
	}
	bucket := history.Key{Name: app}
	changed := map[string]bool{}
	first := func(c *pb.DatabaseChange) (bool, error) {
		k, err := keyBefore(c)
		if !wanted(k.In()) || changed[string(k.path())] {
			return false, nil
		}
		if changed[string(k.path())], bucket = true, k.In(); err != nil {
			return false, err
		}
		return true, each(k, true)
	}
	switch since := (history.Range{After: after, Last: v.index}); {
	case err != nil:
	case app != "":
		err = v.history.EachNeeded(ctx, app, since, first)
	default:
		err = v.history.Each(ctx, since, needed, func(c *pb.DatabaseChange) error { _, err := first(c); return err })
	}
	if errors.Is(err, history.ErrHole) {
		return capability.Errorf(capability.InvalidRequest,
			"the history of keys and blobs reaches back only to %s; choose a later time, or use --from with a backup",
			v.history.Reach().Since(bucket).Add(time.Second-1).UTC().Format(time.RFC3339))
	} else if err != nil {
		return err
	}
	return v.Select(wanted, func(k Key) error {
		if changed[string(k.path())] {
			return nil
		}
		return each(k, false)
	})
}

// AllAt is like [View.All], for a recent time: it keeps the keys that have changed since in memory.
func (v *View) AllAt(ctx context.Context, t time.Time, each func(Key) error) error {
	var earlier []Key
	sorted := sync.OnceFunc(func() { slices.SortFunc(earlier, func(a, b Key) int { return bytes.Compare(a.path(), b.path()) }) })
	upTo := func(next *Key) (err error) {
		for sorted(); err == nil && len(earlier) > 0 && (next == nil || bytes.Compare(earlier[0].path(), next.path()) < 0); {
			err, earlier = each(earlier[0]), earlier[1:]
		}
		return err
	}
	err := v.At(ctx, t, "", func(history.Key) bool { return true }, func(k Key, changed bool) error {
		if !changed {
			return cmp.Or(upTo(&k), each(k))
		}
		if k.Revision != 0 {
			earlier = append(earlier, k)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return upTo(nil)
}

// Cursor is how far somebody has read the history.
type Cursor struct {
	log          *history.Log
	edits, index uint64
}

// Fill gets what this node's history lacks from the other replicas. It returns an error if one that
// may have more doesn't answer.
func (v *View) Fill(ctx context.Context) error { return v.fill(ctx) }

// FormerNames calls each for the names of blobs that were changed or deleted since a cursor, with
// that change, and advances the cursor. If the history before the cursor has changed, it calls
// reset, and begins anew. It returns the reach of the history.
func (v *View) FormerNames(
	ctx context.Context, from *Cursor, reset func(), each func(Key, *pb.DatabaseChange) error,
) (history.Reach, error) {
	if edits := v.history.Edits(); from.log != v.history || from.edits != edits {
		*from = Cursor{log: v.history, edits: edits}
		reset()
	}
	if from.index > v.index { // a later view has advanced it
		return v.history.Reach(), nil
	}
	unread := history.Range{After: max(from.index, v.history.Begin()), Last: v.index}
	err := v.history.Each(ctx, unread, history.Only(), func(c *pb.DatabaseChange) error {
		if k, erased := keyBefore(c); erased == nil && k.Revision != 0 && namesBlobs(k.Provider) {
			return each(k, c)
		}
		return nil
	})
	if err == nil {
		from.index = v.index
	}
	return v.history.Reach(), err
}
