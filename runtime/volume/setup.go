package volume

import "context"

// A release step with unless-exists is skipped once its file exists. But it may create that file,
// and then fail or lose its host. So the volume records that a step has begun, until the step has
// succeeded. The record is restored and cloned together with the files.

// setUpSchema is the stored format. Version 0.7 ignores the table.
const setUpSchema = "CREATE TABLE IF NOT EXISTS setups (step TEXT PRIMARY KEY, path TEXT NOT NULL) WITHOUT ROWID;"

// IsUnfinished reports whether a step has begun to create a file, and has not succeeded. The file
// "" stands for any.
func IsUnfinished(ctx context.Context, run Run, step, file string) (bool, error) {
	if exists, err := run.has(ctx, "setups"); !exists {
		return false, err
	}
	rows, err := run.rows(ctx, "SELECT 1 FROM setups WHERE step = ? AND ? IN (path, '')", step, file)
	return len(rows) > 0, err
}

// BeginSetUp records that a step is about to create a file.
func (w Writer) BeginSetUp(ctx context.Context, run Run, step, file string) error {
	return w.changeSetUps(ctx, run, "REPLACE INTO setups VALUES (?, ?)", step, file)
}

// FinishSetUp records that a step has succeeded. Its changes must be stored.
func (w Writer) FinishSetUp(ctx context.Context, run Run, step string) error {
	return w.changeSetUps(ctx, run, "DELETE FROM setups WHERE step = ?", step)
}

// KeepFiles makes unfinished steps accept the files that a user has put in their place.
func (w Writer) KeepFiles(ctx context.Context, run Run, isPut func(file string) bool) error {
	if exists, err := run.has(ctx, "setups"); !exists {
		return err
	}
	rows, err := run.rows(ctx, "SELECT step, path FROM setups")
	for _, r := range rows {
		if err == nil && isPut(string(r[1].Bytes)) {
			err = w.FinishSetUp(ctx, run, string(r[0].Bytes))
		}
	}
	return err
}

func (w Writer) changeSetUps(ctx context.Context, run Run, statement string, args ...any) error {
	return run.within(ctx, "BEGIN IMMEDIATE;"+setUpSchema, func() error {
		if err := w.Check(ctx, run, 0); err != nil {
			return err
		}
		_, err := run.rows(ctx, statement, args...)
		return err
	})
}
