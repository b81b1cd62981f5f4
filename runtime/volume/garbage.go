package volume

import (
	"context"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// Collect deletes some of the blobs that files have not used for a time.
func (v *Volume) Collect(ctx context.Context, run Run, unusedFor time.Duration) error {
	rows, err := run.rows(ctx, "SELECT blob FROM garbage WHERE since <= unixepoch() - ? LIMIT 256", int64(unusedFor.Seconds()))
	if len(rows) == 0 {
		return err
	}
	var keys []any
	for _, r := range rows {
		if _, err := v.cfg.Blobs.Delete(ctx, v.cfg.Bucket, string(r[0].Bytes), ""); err != nil {
			return err
		}
		keys = append(keys, string(r[0].Bytes))
	}
	_, err = run.rows(ctx, "DELETE FROM garbage WHERE blob IN ("+strings.Repeat(",?", len(keys))[1:]+")", keys...)
	return err
}

// FindOrphans marks as garbage the blobs that earlier writers sent before some time, and that no
// row names. A crash leaves them.
func (v *Volume) FindOrphans(ctx context.Context, run Run, before time.Time) error {
	for after, more := "", true; more; {
		blobs, next, err := v.cfg.Blobs.List(ctx, v.cfg.Bucket, "", after, capability.MaxList)
		var keys []any
		for _, b := range blobs {
			if after = b.Key; b.Modified.Before(before) && !strings.HasPrefix(b.Key, v.cfg.Writer.prefix()) {
				keys = append(keys, b.Key)
			}
		}
		if more = next; len(keys) > 0 {
			_, err = run.rows(ctx, "INSERT OR IGNORE INTO garbage (blob) SELECT column1 FROM (VALUES "+
				strings.Repeat(",(?)", len(keys))[1:]+
				") WHERE NOT EXISTS (SELECT 1 FROM contents WHERE NOT is_page AND data = column1)", keys...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
