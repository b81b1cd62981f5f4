package wasmsql

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// ConvertTimes changes the times in an SQLite database to the format of CURRENT_TIMESTAMP, which
// guests use from then on. It returns the number of changed rows.
//
// Call it when no guest with the SDK of version 0.2 uses the database any more, for example in
// a release step. Calling it again does no harm. With PostgreSQL and MySQL, it does nothing.
//
// It converts the times of that SDK in all columns, and those of other drivers in columns that are
// declared as times. Numbers stay as they are, and triggers don't fire. Other writers wait while it
// reads the whole database, which it does twice.
func ConvertTimes(ctx context.Context, db *sql.DB) (rows int64, err error) {
	pooled, err := db.Conn(ctx)
	if err != nil {
		return 0, err
	}
	defer pooled.Close()
	err = pooled.Raw(func(raw any) error {
		c, ok := raw.(*conn)
		switch {
		case !ok:
			return errorf(abi.ErrInvalidRequest, `ConvertTimes got a connection of the type %T; use the driver "wasmatrix"`, raw)
		case c.dialect != sqlite:
			return nil
		}
		defer c.known.Store(nil)
		for range 2 { // writers that have waited for the first pass still have the earlier format
			changed, err := c.convert(ctx)
			if err != nil {
				return explained(err, "convert times")
			}
			rows += changed
		}
		return nil
	})
	return rows, err
}

// convert converts all times and records the format, in one transaction.
func (c *conn) convert(ctx context.Context) (rows int64, err error) {
	c = c.another()
	defer c.Close() // rolls back after an error, and ends the setting
	// Parents and children change alike, so ON UPDATE must not act.
	for _, statement := range []string{"PRAGMA foreign_keys = OFF", "BEGIN IMMEDIATE"} {
		if _, err := c.query(ctx, statement); err != nil {
			return 0, err
		}
	}
	_, tables, err := c.schema(ctx, allTables)
	if err != nil {
		return 0, err
	}
	triggers, err := c.query(ctx, "SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY rowid")
	if err != nil {
		return 0, err
	}
	last := []string{"DROP VIEW IF EXISTS " + recordName, "CREATE VIEW " + recordOf(sqliteTimes)}
	for trigger := range slices.Chunk(triggers, 2) {
		if _, err := c.query(ctx, "DROP TRIGGER "+quoted(trigger[0].(string))); err != nil {
			return 0, err
		}
		last = append(last, trigger[1].(string))
	}
	for _, t := range tables {
		r, err := c.run(ctx, t.conversion(), nil, resultBytes)
		if err != nil {
			return 0, explained(err, "table "+t.name)
		}
		rows += r.integer()
	}
	for _, statement := range append(last, "COMMIT") {
		if _, err := c.query(ctx, statement); err != nil {
			return 0, err
		}
	}
	return rows, nil
}

// conversion returns the statement that converts the times of a table. It changes all columns of a
// row at once, because a CHECK may compare them. OR ABORT overrides a table's ON CONFLICT REPLACE.
func (t table) conversion() string {
	differs := func(column string) string {
		if slices.Contains(t.times, column) {
			return matches("????-??-??[T ]??:??:??*")(column) + " AND " + column + " COLLATE BINARY <> " + converted(column)
		}
		return isOld(column) + " AND " + converted(column) + " NOT NULL"
	}
	var changes []string
	for _, column := range t.columns {
		changes = append(changes, column+" = CASE WHEN "+differs(column)+" THEN "+converted(column)+" ELSE "+column+" END")
	}
	return "UPDATE OR ABORT " + t.name + " SET " + strings.Join(changes, ", ") + " WHERE " + anyOf(t.columns, differs)
}

// converted returns an expression for a column's time in the format sqliteTimes, or NULL if it is
// no time. datetime() would round the fraction, so that is copied as text.
func converted(column string) string {
	rest := "substr(" + column + ", 20)"
	zone := "ltrim(" + rest + ", '.0123456789')"
	fraction := "substr(" + column + ", 20, length(" + rest + ") - length(" + zone + "))"
	// time.Time.String writes " +0100 CET".
	offset := "iif(" + zone + " GLOB ' [+-]???? *', substr(" + zone + ", 2, 3) || ':' || substr(" + zone + ", 5, 2), " + zone + ")"
	return "(datetime(substr(" + column + ", 1, 19) || " + offset + ") || rtrim(rtrim(" + fraction + ", '0'), '.'))"
}
