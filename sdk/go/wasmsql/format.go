package wasmsql

import (
	"context"
	"database/sql/driver"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

const (
	// remembered is how long a guest relies on a finding.
	remembered = time.Second
	// quickToSearch is the number of pages up to which only writing statements record the format.
	quickToSearch = 64
	// recordPatience is how long a reading statement waits to record the format.
	recordPatience = 100 * time.Millisecond
)

// The texts that tell formats apart.
var (
	isOld     = matches("????-??-??T??:??:??.?????????Z")
	hasT      = matches("????-??-??T??:??*[0-9Z]")
	hasSpace  = matches("????-??-?? ??:??*")
	hasOffset = matches("????-??-?? ??:??:??*[+-]??:??")
)

// finding is the format of the times in an SQLite database. docs/internals/decisions/020-times.md
// explains how the driver finds it, and why.
type finding struct {
	format   *timeFormat
	recorded bool // in the database

	at   time.Time
	host uint64 // each unit test has other databases
}

// knownTimes holds the finding that the connections to a database share.
type knownTimes = atomic.Pointer[finding]

// serves reports whether a statement can rely on the finding, which may be nil.
func (f *finding) serves(writes bool) bool {
	return f != nil && f.host == abi.HostNumber() && (f.recorded || !writes)
}

// timeFormat returns the format for the times among the arguments of a statement. It returns nil
// if there are none, or if the database isn't SQLite.
func (c *conn) timeFormat(ctx context.Context, query string, args []driver.NamedValue) (*timeFormat, error) {
	if c.held != nil && !inTransaction(c.number) {
		c.held = nil
	}
	if c.dialect != sqlite || !slices.ContainsFunc(args, isTime) {
		return nil, nil
	}
	if c.chosen != nil {
		return c.chosen, nil
	}
	writes := c.flags&readOnly == 0 && mayWrite(query) || c.writer.has(c.number)
	if c.held.serves(writes) {
		return c.held.format, nil
	}
	if f := c.known.Load(); f.serves(writes) && time.Since(f.at) < remembered {
		return f.format, nil
	}
	f := &finding{host: abi.HostNumber()}
	lasts, err := c.find(ctx, f, writes)
	if err != nil {
		return nil, explained(err, "find the format of the database's times")
	}
	if f.at = time.Now(); lasts {
		c.known.Store(f)
	}
	if inTransaction(c.number) {
		c.held = f
	}
	return f.format, nil
}

func isTime(arg driver.NamedValue) bool {
	_, ok := arg.Value.(time.Time)
	return ok
}

// find fills in a finding, and reports whether it lasts beyond the statement or its transaction.
func (c *conn) find(ctx context.Context, f *finding, writes bool) (lasts bool, err error) {
	reader := c
	if inTransaction(c.number) && c.flags&readOnly == 0 && !c.writer.has(c.number) {
		reader = c.another() // after a plain BEGIN, a read could make the first write fail
		defer reader.Close()
	}
	if f.format, err = reader.recordedFormat(ctx); err != nil || f.format != nil {
		f.recorded = true
		return f.format != rfc3339Times, err // ConvertTimes may end that format at any moment
	}
	if f.format, err = reader.search(ctx); err != nil {
		return false, explained(err, `search all rows, which "sql?times=sqlite" avoids if none has a time with a T`)
	}
	switch {
	case !writes && reader != c: // a commit, too, could make the first write fail
		return true, nil
	case !writes:
		return true, c.recordIfLarge(ctx, f.format)
	}
	recorded, err := c.record(ctx, f.format)
	switch {
	case errors.Is(err, abi.ErrPermissionDenied), errors.Is(err, abi.ErrExhausted): // the statement may still work, as DELETE does
		return false, nil
	case err != nil:
		return false, err
	}
	f.format, f.recorded = recorded, true
	return f.format != rfc3339Times && !inTransaction(c.number), nil // a rollback would remove the record
}

// A database records its format in a view. Unlike a new row, a new view changes neither changes()
// nor last_insert_rowid().
const recordName = "wasmatrix_times"

// recordOf returns the SQL of that view, as sqlite_schema has it after "CREATE VIEW ".
func recordOf(f *timeFormat) string { return recordName + " AS SELECT '" + f.name + "' AS format" }

// formatIn returns the format that the SQL of a view records.
func formatIn(record string) (*timeFormat, error) {
	if parts := strings.Split(record, "'"); len(parts) == 3 && formatNamed(parts[1]) != nil {
		return formatNamed(parts[1]), nil
	}
	return nil, errorf(abi.ErrInvalidRequest, "%s names no format that this guest knows; use a later SDK, or drop the view",
		recordName)
}

// tablesToCheck is a condition for conn.schema: the tables that may have columns of times, unless
// the database has the format of older guests.
const tablesToCheck = "(instr(upper(s.sql), 'DATE') OR instr(upper(s.sql), 'TIMESTAMP')) AND EXISTS " +
	"(SELECT 1 FROM main.sqlite_schema WHERE name = '" + recordName + "' AND NOT instr(sql, 'rfc3339'))"

// recordedFormat returns the format that the database records, or nil. It returns an error if an
// older guest has recently added times in another format.
func (c *conn) recordedFormat(ctx context.Context) (*timeFormat, error) {
	record, tables, err := c.schema(ctx, tablesToCheck)
	if record == "" {
		return nil, err
	}
	format, err := formatIn(record)
	if err != nil {
		return nil, err
	}
	mixed, err := c.firstWith(ctx, tables, func(t table) string { return t.newRow(t.times, isOld) })
	if mixed != "" {
		return nil, errorf(abi.ErrInvalidRequest, "table %s has times with a T, as guests with an older SDK write them, "+
			"and they don't compare with the others; rebuild those guests, and then call wasmsql.ConvertTimes once", mixed)
	}
	return format, err
}

// search returns the format that suits the rows of a database. Columns of times come first, since
// others may have any text of users. But older guests may have written to any column of any row.
func (c *conn) search(ctx context.Context) (*timeFormat, error) {
	_, tables, err := c.schema(ctx, allTables)
	if err != nil {
		return nil, err
	}
	for _, step := range []struct {
		query  func(table) string
		format *timeFormat
	}{
		{func(t table) string { return t.newRow(t.times, hasT) }, rfc3339Times},
		{func(t table) string { return t.anyRow(t.times, hasT) }, rfc3339Times},
		{func(t table) string { return t.newRow(t.times, hasOffset) }, offsetTimes},
		{func(t table) string { return t.anyRow(t.columns, isOld) }, rfc3339Times},
		{func(t table) string { return t.newRow(t.times, hasSpace) }, sqliteTimes},
		{func(t table) string { return t.anyRow(t.columns, hasT) }, rfc3339Times},
	} {
		if found, err := c.firstWith(ctx, tables, step.query); err != nil || found != "" {
			return step.format, err
		}
	}
	return sqliteTimes, nil
}

// record records a format, unless another guest was faster. It returns the one that holds.
func (c *conn) record(ctx context.Context, f *timeFormat) (*timeFormat, error) {
	found, err := c.query(ctx,
		"CREATE VIEW IF NOT EXISTS "+recordOf(f)+"; SELECT sql FROM main.sqlite_schema WHERE name = '"+recordName+"' COLLATE NOCASE")
	if err != nil {
		return nil, err
	}
	return formatIn(found[0].(string))
}

// recordIfLarge saves later requests a long search. It gives up if the guest may not write, or
// would have to wait.
func (c *conn) recordIfLarge(ctx context.Context, f *timeFormat) error {
	pages, err := c.query(ctx, "PRAGMA main.page_count")
	if err != nil || pages[0].(int64) <= quickToSearch {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, recordPatience)
	defer cancel()
	writer := c.another() // c may be in a read-only transaction
	defer writer.Close()
	_, _ = writer.record(ctx, f) // the next request searches again
	return nil
}
