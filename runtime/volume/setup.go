package volume

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// setUpSchema is the stored format. Version 0.7 ignores the table. writer is the last one that has
// known the row. stamp describes what the step has left, and is empty until it has ended.
const setUpSchema = `CREATE TABLE IF NOT EXISTS setups (step TEXT PRIMARY KEY, path TEXT NOT NULL, release_id TEXT NOT NULL,
  writer INTEGER NOT NULL, stamp TEXT NOT NULL) WITHOUT ROWID;`

// stillKnown selects the rows that no writer of version 0.7 has passed over.
const stillKnown = "writer = (SELECT number FROM writer)"

// SetUps records which release steps with unless-exists have begun, and have not succeeded. Such a
// step is skipped once its file exists. But it may create that file, and then fail or lose its
// host. The records are restored and cloned together with the files.
//
// A set-up may destroy data. So a record only counts while the file is as the step has left it, and
// until the step's release goes on without the set-up.
type SetUps struct {
	Run     Run
	Writer  Writer // 0 if it only reads
	Catalog *Catalog
	Path    string // of the volume
}

// IsUnfinished reports whether a step must run again although its file may exist. The file ""
// stands for any.
func (s SetUps) IsUnfinished(ctx context.Context, step, file string) (bool, error) {
	rows, err := s.find(ctx, "path, stamp", stillKnown+" AND step = ? AND ? IN (path, '')", step, file)
	if len(rows) == 0 {
		return false, err
	}
	left := string(rows[0][1].Bytes)
	if left == "" {
		return true, nil
	}
	now, err := s.stamp(ctx, string(rows[0][0].Bytes), left)
	return now == left, err
}

// Begin records that a step of a release is about to create a file.
func (s SetUps) Begin(ctx context.Context, step, file, releaseID string) error {
	return s.change(ctx, "REPLACE INTO setups VALUES (?, ?, ?, ?, '')", step, file, releaseID, int(s.Writer))
}

// Resume records that a command is about to repeat an unfinished step.
func (s SetUps) Resume(ctx context.Context, step string) error {
	return s.change(ctx, "UPDATE setups SET stamp = '' WHERE step = ?", step)
}

// Finish records that a step has succeeded. Its changes must be stored.
func (s SetUps) Finish(ctx context.Context, step string) error {
	return s.change(ctx, "DELETE FROM setups WHERE step = ?", step)
}

// Settle records what the steps that have ended have left. Their changes must be stored, and no
// other guest must have run since. A step that has left nothing needs no record.
func (s SetUps) Settle(ctx context.Context) error {
	rows, err := s.find(ctx, "step, path", stillKnown+" AND stamp = ''")
	for _, r := range rows {
		step, file := string(r[0].Bytes), string(r[1].Bytes)
		left, err := s.stamp(ctx, file, "")
		switch {
		case err == nil && left != "":
			err = s.change(ctx, "UPDATE setups SET stamp = ? WHERE step = ?", left, step)
		case err == nil, capability.FromError(err).Status == capability.PermissionDenied:
			err = s.Finish(ctx, step)
		}
		if err != nil {
			return fmt.Errorf("record the state of %s: %w", file, err)
		}
	}
	return err
}

// Keep makes unfinished steps accept their files as they are, if isKept says so.
func (s SetUps) Keep(ctx context.Context, isKept func(file, releaseID string) bool) error {
	rows, err := s.find(ctx, "step, path, release_id", "1")
	for _, r := range rows {
		if err == nil && isKept(string(r[1].Bytes), string(r[2].Bytes)) {
			err = s.Finish(ctx, string(r[0].Bytes))
		}
	}
	return err
}

// KeepUnsettled makes the steps accept their files whose remains nobody has recorded, because they
// have lost their hosts. It needs no writer: a record that is missing can only skip a step.
func (s SetUps) KeepUnsettled(ctx context.Context) error {
	if rows, err := s.find(ctx, "step", "stamp = ''"); len(rows) == 0 {
		return err
	}
	_, err := s.Run.rows(ctx, "DELETE FROM setups WHERE stamp = ''")
	return err
}

// listFile sums up the names at and below ?2, and the journals of a program's own SQLite. It leaves
// out a link at ?2, because a change of the target would go unnoticed.
const listFile = `WITH RECURSIVE tree (path, file) AS (SELECT rtrim(?1, '/'), ?3 UNION ALL
  SELECT path || '/' || name, names.file FROM tree JOIN names ON dir = tree.file
    WHERE instr(?2, path || '/') = 1 OR instr(path || '/', ?2 || '/') = 1)
SELECT count(*), sum(file), sum(size), sum(modified % 1000000007), sum(length(path)) FROM tree JOIN files USING (file)
  WHERE instr(path, ?2 || '/') = 1 OR kind != ?4 AND path IN (?2, ?2 || '-wal', ?2 || '-journal')`

// stamp returns a text that changes with a file, directory or database, or "" if there is none. It
// doesn't read the databases if their sizes show that the result differs from an earlier one.
func (s SetUps) stamp(ctx context.Context, file, earlier string) (string, error) {
	rows, err := s.Run.rows(ctx, listFile, s.Path, file, files.VolumeRoot, int(files.Link))
	if err != nil {
		return "", err
	}
	var numbers []int64
	for _, v := range rows[0] {
		numbers = append(numbers, v.Int)
	}
	var databases []string
	for _, path := range s.Catalog.Paths() {
		if !strings.HasPrefix(path+"/", file+"/") {
			continue
		}
		size, err := s.Catalog.size(s.Catalog.Name(path))
		if err != nil {
			return "", err
		}
		if size > 0 {
			numbers, databases = append(numbers, size), append(databases, s.Catalog.Name(path))
		}
	}
	if numbers[0] == 0 && len(databases) == 0 {
		return "", nil
	}
	sizes, content := fmt.Sprint(numbers), sha256.New()
	if earlier != "" && !strings.HasPrefix(earlier, sizes) {
		return sizes, nil
	}
	for _, database := range databases {
		if err := s.Catalog.copy(database, content); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("%s %x", sizes, content.Sum(nil)), nil
}

func (s SetUps) find(ctx context.Context, columns, condition string, args ...any) ([][]capability.Value, error) {
	if exists, err := s.Run.has(ctx, "setups"); !exists {
		return nil, err
	}
	return s.Run.rows(ctx, "SELECT "+columns+" FROM setups WHERE "+condition, args...)
}

func (s SetUps) change(ctx context.Context, statement string, args ...any) error {
	return s.Run.within(ctx, "BEGIN IMMEDIATE;"+setUpSchema, func() error {
		if err := s.Writer.Check(ctx, s.Run, 0); err != nil {
			return err
		}
		_, err := s.Run.rows(ctx, statement, args...)
		return err
	})
}

// inheritSetUps passes the records on to a writer that is about to take the volume.
func (w Writer) inheritSetUps(ctx context.Context, run Run) error {
	if exists, err := run.has(ctx, "setups"); !exists {
		return err
	}
	_, err := run.rows(ctx, "UPDATE setups SET writer = ? WHERE "+stillKnown, int(w))
	return err
}
