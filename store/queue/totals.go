package queue

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// Triggers keep the totals. But REPLACE deletes rows without them, rebuilding the table drops them,
// and people can edit both tables. So lists and refused jobs compare the totals, and repair them.

const (
	// fewJobs is up to how many jobs each list compares.
	fewJobs = 1000
	// checkPause is how many times as long as a comparison of more jobs has taken the next one waits.
	checkPause = 200
)

// wrongTotals selects whether the totals differ from the jobs, and the number of jobs.
const wrongTotals = `SELECT
(SELECT group_concat(concat_ws(' ', queue, jobs, dead, bytes) ORDER BY queue) FROM (` + countJobs + `)) IS NOT
(SELECT group_concat(concat_ws(' ', name, jobs, dead, bytes) ORDER BY name) FROM wasmatrix_queues WHERE jobs OR dead OR bytes),
(SELECT count(*) FROM wasmatrix_jobs)`

// checkTotals counts the jobs of a database again if its totals are wrong.
func (qs *Queues) checkTotals(ctx context.Context, name string, db database) error {
	if due, ok := qs.nextCheck.Load(name); ok && time.Now().Before(due.(time.Time)) {
		return nil
	}
	began := time.Now()
	r, err := db.do(ctx, wrongTotals)
	if qs.nextCheck.Delete(name); err == nil && rowsOf(r)[0][1].Int > fewJobs {
		qs.nextCheck.Store(name, time.Now().Add(checkPause*time.Since(began)))
	}
	switch {
	case isMissing(err) && !strings.Contains(err.Error(), "wasmatrix_queues"): // there are no jobs
		return nil
	case err != nil && !isMissing(err):
		return err
	case err == nil && rowsOf(r)[0][0].Int == 0:
		return nil
	}
	if _, err := db.do(ctx, "BEGIN IMMEDIATE;"+schema+"COMMIT"); err != nil {
		return fmt.Errorf("count the jobs of database %s again: %w", name, err)
	}
	return nil
}
