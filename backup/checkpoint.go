package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// leastGrowth is the size up to which increments don't cause a checkpoint before the day ends.
	leastGrowth = 64 << 20
	// mostKeyChanges is the number of writes above which a rollup has all keys instead. Reading the
	// history takes memory for each key that has changed.
	mostKeyChanges = 200_000
)

// checkpoints is what a writer knows about the start of the newest chain.
type checkpoints struct {
	base *entry // the chain's base
	last *entry // that base, or its last rollup
	// The sizes of the base and of the rest of the chain.
	baseBytes, logBytes int64
	rolledBytes         int64 // the part of logBytes that is in rollups
	// patched is set if the chain needs increments in the place of a bad checkpoint, or has a
	// checkpoint that lacks checksums or can't be read.
	patched bool
}

func checkpointsOf(c chain) checkpoints {
	p := checkpoints{base: c[0], last: c.checkpoint(), baseBytes: c[0].size()}
	for _, e := range c[1:] {
		if p.logBytes += e.size(); e.dir == rollupDir {
			p.rolledBytes += e.size()
		}
	}
	p.patched = slices.ContainsFunc(c, func(e *entry) bool { return e.dir == logDir && e.number < p.last.number })
	return p
}

// checkpointDue reports whether the next increment should get a checkpoint.
func (w *writer) checkpointDue(changed bool) bool {
	switch {
	case !w.idle():
		return false
	case w.logBytes > max(w.baseBytes, leastGrowth):
		return true
	case w.age(w.last) < day:
		return false
	case w.patched:
		return true
	}
	// Two later bases must exist before one with erased data can be deleted.
	return changed || w.hasErased(w.base) || w.left.oldest != nil && w.hasErased(w.left.oldest) && w.age(w.base) >= keepDaily
}

// baseDue reports whether the next checkpoint should be a base. The limit on its age lets deleted
// data leave the backup.
func (w *writer) baseDue() bool {
	return 2*w.logBytes > w.baseBytes || w.age(w.base) >= keepDaily || w.hasErased(w.base) ||
		w.patched || w.last.lacks > 0 || w.last.untimed
}

func (w *writer) age(e *entry) time.Duration { return w.now().Sub(time.Unix(0, e.ended)) }

// hasErased reports whether a base may keep data that was erased from the history. The contents of
// blobs count as used until a check has marked them.
func (w *writer) hasErased(base *entry) bool {
	return w.cfg.Erased().Add(2 * tidyEvery).After(time.Unix(0, base.began))
}

// checkpoint writes a rollup or a base that can stand in for an increment, from the same keys. It
// closes them.
func (w *writer) checkpoint(ctx context.Context, e entry, keys KeyView) {
	snapshot, replaced, last, whole := w.metadata.snapshot, w.logBytes, *w.last, w.baseDue()
	w.start(ctx, func(ctx context.Context) func() error {
		if keys != nil {
			defer keys.Close()
		}
		var err error
		u := w.to.upload(ctx, rollupDir, e.streamID())
		if !whole {
			err = errors.Join(writeMetadata(u, snapshot), w.writeRollup(u, last, keys))
			if err != nil && u.err == nil && ctx.Err() == nil {
				w.cfg.Log.InfoContext(ctx, "can't read the changes of the day from the history; the backup gets a new base", "err", err)
				whole = true
			}
		}
		abandoned := whole && u.parts > 0
		if whole {
			var lacks lacking
			u = w.to.upload(ctx, baseDir, e.streamID())
			if lacks, err = w.writeBase(u, &entry{}, snapshot, keys); err == nil {
				err = errors.Join(leftOut(lacks.databases)...) // the chain still has these databases
			}
		} else {
			e.parent, e.skipped = last.began, e.number-last.number-1
		}
		e.newest = w.newestWrite(keys)
		if e.ended = w.now().UnixNano(); err == nil {
			err = w.complete(u, e.streamTrailer())
		}
		return func() error {
			if err != nil || abandoned {
				w.shelf = nil
			}
			if err != nil {
				return fmt.Errorf("write a new %s: %w", u.dir, err)
			}
			later := w.logBytes - replaced
			if w.rolledBytes += u.size; whole {
				w.checkpoints = checkpoints{base: &e, baseBytes: u.size}
			}
			w.last, w.logBytes, w.tidied = &e, w.rolledBytes+later, time.Time{}
			return nil
		}
	})
}

// writeRollup adds the changes of databases and keys since a checkpoint.
func (w *writer) writeRollup(u *upload, since entry, keys KeyView) error {
	if err := w.writeAllChanges(u, since.position); err != nil || keys == nil {
		return err
	}
	if keys.Mark().Index > since.keysMark.Index+mostKeyChanges {
		return writeAllKeys(u, keys, u.key)
	}
	return writeKeyChanges(u, &since, keys, u.key)
}
