package sqlite

import (
	"context"
	"errors"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

// Check returns an error unless a file is a sound SQLite database. It may need collations,
// functions or modules of the program that has written it. Tables that need functions or modules
// aren't checked.
func Check(ctx context.Context, file pages.Reader, dir string) error {
	return CheckWithin(ctx, file, dir, NewBudget(NewCores(1)), readOnly{})
}

// Limiter is the part of a [Source] that limits a statement.
type Limiter interface {
	Spill(size int64) error
	App() string
	Patience() time.Duration
}

// CheckWithin is [Check] for a guest's file. The check runs SQL from the file's schema, so it needs
// the limits of a statement.
func CheckWithin(ctx context.Context, file pages.Reader, dir string, budget *Budget, l Limiter) error {
	c, err := Open(ctx, limited{readOnly{file}, l}, dir, budget)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.guard(ctx, func() error {
		// A quick check only asks whether each key follows the previous one.
		err := c.db.CollationNeeded(func(db *sqlite3.Conn, name string) {
			_ = db.CreateCollation(name, func(_, _ []byte) int { return 1 }) // the check reports a missing one
		})
		if err != nil {
			return err
		}
		if err := c.quickCheck("1"); !errors.Is(err, sqlite3.ERROR) {
			return err
		}
		tables, err := c.texts("SELECT quote(name) FROM sqlite_schema WHERE type = 'table'")
		for _, name := range tables {
			if err := c.quickCheck(name); err != nil && !errors.Is(err, sqlite3.ERROR) {
				return err
			}
		}
		return err
	})
}

// quickCheck checks a table, or all with the argument 1.
func (c *Conn) quickCheck(argument string) error {
	answers, err := c.texts("PRAGMA quick_check(" + argument + ")")
	if err == nil && answers[0] != "ok" {
		return errors.New(answers[0])
	}
	return err
}

// Read lets use query a file. A query returns its first column. dir is for temporary files.
func Read(
	ctx context.Context, file pages.Reader, dir string, use func(query func(string, ...string) ([]string, error)) error,
) error {
	c, err := Open(ctx, readOnly{file}, dir, NewBudget(NewCores(1)))
	if err != nil {
		return err
	}
	defer c.Close()
	return c.guard(ctx, func() error { return use(c.texts) })
}

// Edit is like [Read], but the statements may write, in one transaction and without triggers. It
// returns what they have changed, or nil. The file stays as it is, and the caller must close the
// changes.
func Edit(
	ctx context.Context, file pages.Reader, dir string, use func(query func(string, ...string) ([]string, error)) error,
) (*pages.Changes, error) {
	c, err := Open(ctx, edited{readOnly{file}}, dir, NewBudget(NewCores(1)))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	err = c.guard(ctx, func() error {
		if _, err := c.db.Config(sqlite3.DBCONFIG_ENABLE_TRIGGER, false); err != nil {
			return err
		}
		if err := c.exec("BEGIN"); err != nil {
			return err
		}
		if err := use(c.texts); err != nil {
			return err
		}
		return c.exec("COMMIT")
	})
	if err != nil {
		return nil, err
	}
	return c.Committed(), nil
}

// edited is the source for a file whose changes the caller takes.
type edited struct{ readOnly }

func (edited) Write() error     { return nil }
func (edited) Grow(int64) error { return nil }

// readOnly is the source for a file that doesn't change.
type readOnly struct{ file pages.Reader }

func (r readOnly) Read() (pages.Reader, error) { return r.file, nil }
func (readOnly) Write() error                  { return errors.ErrUnsupported }
func (readOnly) Grow(int64) error              { return errors.ErrUnsupported }
func (readOnly) Spill(int64) error             { return nil }
func (readOnly) App() string                   { return "" }
func (readOnly) Patience() time.Duration       { return 0 }
func (readOnly) Done()                         {}

// limited is the source for a guest's file that doesn't change.
type limited struct {
	readOnly

	by Limiter
}

func (l limited) Spill(size int64) error  { return l.by.Spill(size) }
func (l limited) App() string             { return l.by.App() }
func (l limited) Patience() time.Duration { return l.by.Patience() }
