package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/sqlite"
)

// The jobs in restored or loaded content may have run since, or belong to another app. They are
// held in the commit that brings them, so that no worker ever sees them waiting. A job that still
// waits in the database has not run, and keeps waiting. Package queue has the table.
const (
	hasJobs = `SELECT 1 FROM sqlite_schema WHERE name = 'wasmatrix_jobs' AND type = 'table' AND rootpage > 0`
	// nextJobs returns the ids of some jobs after ?1 that would run, as a JSON array, and then the
	// last of them. It returns no row at the end.
	nextJobs = `WITH page AS (SELECT id FROM wasmatrix_jobs WHERE id > ?1 AND +state IN ('waiting', 'running')
ORDER BY id LIMIT 2000)
SELECT json_group_array(id) FROM page HAVING count(*) UNION ALL SELECT max(id) FROM page HAVING count(*)`
	notWaiting = `SELECT json_group_array(value) FROM json_each(?1)
WHERE NOT EXISTS (SELECT 1 FROM wasmatrix_jobs AS job WHERE job.id = value AND +job.state = 'waiting')`
	// With its key, a held job would keep new jobs out of the queue.
	hold = `UPDATE wasmatrix_jobs SET state = 'held', key = NULL WHERE id IN (SELECT value FROM json_each(?1))`
)

type runSQL = func(string, ...string) ([]string, error)

// holdJobs adds the holding of its jobs to the content of a replacement. The caller has the turn.
func (d *database) holdJobs(ctx context.Context, content *pages.Changes) error {
	old, dir := d.tip(), d.seat.State.dir
	changes, err := sqlite.Edit(ctx, replacedBy{old, content}, dir, func(next runSQL) error {
		if found, err := next(hasJobs); len(found) == 0 {
			return err
		}
		var opened bool
		err := sqlite.Read(ctx, old, dir, func(present runSQL) error {
			opened = true
			return holdFinished(present, next)
		})
		if opened {
			return err
		}
		return holdFinished(func(string, ...string) ([]string, error) { return nil, err }, next)
	})
	if changes != nil {
		err = errors.Join(content.Add(changes), changes.Close())
	}
	if err != nil && !isUnusable(err) {
		return fmt.Errorf("hold the jobs of %s: %w", d.part(), err)
	}
	return nil
}

// isUnusable reports whether an error means that an app has broken its table of jobs. No worker can
// claim those, and one app must not keep a cluster from being restored.
func isUnusable(err error) bool {
	code, _ := strconv.Atoi(capability.FromError(err).Code) // 0 unless the error is SQLite's
	return slices.Contains([]sqlite3.ErrorCode{sqlite3.ERROR, sqlite3.CONSTRAINT, sqlite3.CORRUPT, sqlite3.NOTADB},
		sqlite3.ExtendedErrorCode(code).Code())
}

// holdFinished holds the jobs of the next content that don't wait in the present one.
func holdFinished(present, next runSQL) error {
	for after := ""; ; {
		page, err := next(nextJobs, after)
		if err != nil || len(page) == 0 {
			return err
		}
		ids := page[0]
		// If the present content has no jobs, or is damaged, none is known to wait.
		if some, err := present(notWaiting, ids); err == nil {
			ids = some[0]
		}
		if _, err := next(hold, ids); err != nil {
			return err
		}
		after = page[1]
	}
}

// replacedBy is a database as it will be after a replacement, which may have only some blocks.
type replacedBy struct {
	old     pages.Reader
	content *pages.Changes
}

func (r replacedBy) Size() int64 { return r.content.Size() }

func (r replacedBy) ReadBlock(n uint32, offset int, to []byte) error {
	if ok, err := r.content.Overlay(n, offset, to); ok {
		return err
	}
	return r.old.ReadBlock(n, offset, to)
}
