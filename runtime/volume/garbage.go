package volume

import (
	"context"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

const (
	// GarbageFor is how long the blobs of deleted files stay, for those who are copying the volume.
	GarbageFor = time.Minute
	// keysAtOnce is how many blobs one statement names.
	keysAtOnce = 256
	// collectEvery is the time between two looks for garbage.
	collectEvery = 5 * time.Second
	// searchesPerHistory makes the search for orphans daily if the history lasts a week.
	searchesPerHistory = 7
)

// Tidy deletes unused blobs until ctx ends. history is how far back the rows can be restored. Tidy
// begins at once, because the next deploy or a full disk may end the writer soon.
func (v *Volume) Tidy(ctx context.Context, run Run, history time.Duration) {
	for search := time.Now(); ctx.Err() == nil; retry.Pause(ctx, collectEvery) {
		err := v.Collect(ctx, run, GarbageFor)
		if err == nil && !time.Now().Before(search) {
			pause := history / searchesPerHistory
			// Changes leave the history in groups, up to a hundredth of its length late.
			if err = v.FindOrphans(ctx, run, history+history/100); err != nil {
				pause = min(pause, GarbageFor)
			}
			search = time.Now().Add(pause)
		}
		if err != nil && ctx.Err() == nil {
			v.cfg.Explain("can't free the space of deleted files; retrying: %s", err)
		}
	}
}

// Collect deletes the blobs that files have not used for a time.
func (v *Volume) Collect(ctx context.Context, run Run, unusedFor time.Duration) error {
	for {
		keys, err := run.keys(ctx, "SELECT blob FROM garbage WHERE since <= min(unixepoch(), ?) - ? LIMIT ?",
			v.cfg.Clock.Limit(time.Now()).Unix(), int64(unusedFor.Seconds()), keysAtOnce)
		if len(keys) == 0 {
			return err
		}
		var deleting errgroup.Group
		deleting.SetLimit(blobsAtOnce) // as fast as they are written
		for _, key := range keys {
			deleting.Go(func() error {
				_, err := v.cfg.Blobs.Delete(ctx, v.cfg.Bucket, key.(string), "")
				return err
			})
		}
		if err := deleting.Wait(); err != nil {
			return err
		}
		if _, err := run.rows(ctx, "DELETE FROM garbage WHERE blob IN "+listOf(keys), keys...); err != nil {
			return err
		}
	}
}

// Retain delays the deletion of the blobs that a [Snapshot] has, and whose files the writer has
// changed since. A reader must call it several times within [GarbageFor]. run is another
// connection.
func (v *Volume) Retain(ctx context.Context, run Run) error {
	if exists, err := v.cfg.Read.has(ctx, "contents"); !exists {
		return err
	}
	for after := any(""); ; {
		keys, err := run.keys(ctx, "SELECT blob FROM garbage WHERE blob > ? AND since <= unixepoch() ORDER BY blob LIMIT ?",
			after, keysAtOnce)
		if len(keys) == 0 {
			return err
		}
		after = keys[len(keys)-1]
		keys, err = v.cfg.Read.keys(ctx, "SELECT data FROM contents WHERE NOT is_page AND data IN "+listOf(keys), keys...)
		if len(keys) > 0 {
			_, err = run.rows(ctx, "UPDATE garbage SET since = unixepoch() + ? WHERE blob IN "+listOf(keys),
				append([]any{int64(GarbageFor.Seconds())}, keys...)...)
		}
		if err != nil {
			return err
		}
	}
}

// keys returns the first column of a query, as arguments for another one.
func (run Run) keys(ctx context.Context, text string, args ...any) (keys []any, _ error) {
	rows, err := run.rows(ctx, text, args...)
	for _, r := range rows {
		keys = append(keys, string(r[0].Bytes))
	}
	return keys, err
}

func listOf(args []any) string { return "(" + strings.Repeat(",?", len(args))[1:] + ")" }

// FindOrphans marks the blobs of other writers that no row names. A crash leaves such blobs, and
// so does a restore of only the rows. They become garbage after a delay, during which that restore
// can be undone. The delay begins with the first mark, and continues under later writers.
//
// A writer that has lost the volume marks nothing, because its successor may have sent blobs whose
// rows are still in flight.
func (v *Volume) FindOrphans(ctx context.Context, run Run, delay time.Duration) error {
	for after, more := "", true; more; {
		blobs, next, err := v.cfg.Blobs.List(ctx, v.cfg.Bucket, "", after, capability.MaxList)
		var keys []any
		for _, b := range blobs {
			if after = b.Key; !strings.HasPrefix(b.Key, v.cfg.Writer.prefix()) {
				keys = append(keys, b.Key)
			}
		}
		if more = next; len(keys) > 0 {
			_, err = run.rows(ctx, "INSERT OR IGNORE INTO garbage SELECT column1, max(unixepoch(), ?) + ? FROM (VALUES "+
				strings.Repeat(",(?)", len(keys))[1:]+") WHERE (SELECT number FROM writer) = ? "+
				"AND NOT EXISTS (SELECT 1 FROM contents WHERE NOT is_page AND data = column1)",
				slices.Concat([]any{v.cfg.Clock.Latest().Unix(), int64(delay.Seconds())}, keys, []any{int(v.cfg.Writer)})...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
