package sqlite

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"slices"
	"strings"
)

// choose returns the statements of a text that a call runs.
func (c *Conn) choose(text string, call Call) ([]Statement, error) {
	all := split(text)
	if len(all) > 1 && c.settings.Choose != nil {
		return c.settings.Choose(all, call)
	}
	return all, nil
}

// exec runs the statements of a process in one call of the node.
func (c *Conn) exec(ctx context.Context, all []Statement, args []driver.NamedValue) (driver.Result, error) {
	defer c.noteSchema(all)
	text, values, err := c.bind(ctx, all, args)
	if err != nil {
		return nil, err
	}
	if target := vacuumTarget(text); target != "" && len(all) == 1 {
		return c.last, c.vacuumInto(ctx, target, values)
	}
	writes := 0
	for n := range all {
		if all[n].changesRows() {
			writes++
		}
	}
	if writes > 1 {
		return c.execWrites(ctx, all, text, values)
	}
	r, err := c.wholeConn.ExecContext(ctx, text, values)
	if err != nil {
		return nil, c.failure(ctx, err)
	}
	if writes == 1 { // other statements leave SQLite's count as it is
		c.last.changes, _ = r.RowsAffected()
	}
	c.last.id, err = r.LastInsertId()
	return c.resultOf(all), err
}

// resultOf returns the result of the statements that have just run.
func (c *Conn) resultOf(all []Statement) result {
	mayInsert := func(s Statement) bool { return s.changesRows() && s.verb != "UPDATE" && s.verb != "DELETE" }
	if c.settings.ResetsID && (c.last.changes == 0 || !slices.ContainsFunc(all, mayInsert)) {
		return result{changes: c.last.changes}
	}
	return c.last
}

// execWrites asks for the changes of the last statement, because the node reports their sum.
func (c *Conn) execWrites(ctx context.Context, all []Statement, text string, values []driver.NamedValue) (driver.Result, error) {
	row := make([]driver.Value, 2)
	found, err := c.wholeConn.QueryContext(ctx, text+";SELECT changes(), last_insert_rowid()", values)
	if err == nil {
		err = errors.Join(found.Next(row), found.Close())
	}
	if err != nil {
		return nil, c.failure(ctx, err)
	}
	c.last.changes, _ = row[0].(int64)
	c.last.id, _ = row[1].(int64)
	return c.resultOf(all), nil
}

// query is like exec, and returns the rows of the last statement.
func (c *Conn) query(ctx context.Context, all []Statement, args []driver.NamedValue) (driver.Rows, error) {
	defer c.noteSchema(all)
	text, values, err := c.bind(ctx, all, args)
	if err != nil {
		return nil, err
	}
	found, err := c.wholeConn.QueryContext(ctx, text, values)
	if err != nil {
		return nil, c.failure(ctx, err)
	}
	return &processRows{rows: rows{found.(typedRows), &c.settings}, conn: c, all: all, text: text}, nil
}

// bind returns the text of statements, and one value for each of their parameters. If a statement
// lacks an argument, those before it run, as they do with the real drivers.
func (c *Conn) bind(ctx context.Context, all []Statement, args []driver.NamedValue) (string, []driver.NamedValue, error) {
	if err := c.writeTimes(ctx, args); err != nil {
		return "", nil, err
	}
	if len(all) == 1 && !all[0].HasNames() && all[0].Parameters == len(args) &&
		!slices.ContainsFunc(args, func(arg driver.NamedValue) bool { return arg.Name != "" }) {
		return all[0].text, args, nil
	}
	var texts []string
	var values []driver.NamedValue
	for n := range all {
		s, earlier := &all[n], len(values)
		values = append(values, make([]driver.NamedValue, s.Parameters)...)
		if unbound := c.settings.Bind(s, args, earlier, values[earlier:]); unbound != nil {
			if n > 0 {
				if _, err := c.exec(ctx, all[:n], args); err != nil {
					return "", nil, err
				}
			}
			return "", nil, cmp.Or(c.check(ctx, s), unbound)
		}
		texts = append(texts, s.text)
	}
	return strings.Join(texts, ""), values, nil
}

// failure returns the driver's error for a failed call. Programs compare that of a context with ==.
func (c *Conn) failure(ctx context.Context, err error) error {
	for _, ended := range [...]error{context.Canceled, context.DeadlineExceeded} {
		switch {
		case !errors.Is(err, ended):
		case c.driver.Strict:
			return c.driver.Translate(interrupted, ended)
		default:
			return cmp.Or(ctx.Err(), ended)
		}
	}
	return c.driver.translate(err)
}

// result is the outcome of Exec.
type result struct{ changes, id int64 }

func (r result) RowsAffected() (int64, error) { return r.changes, nil }

func (r result) LastInsertId() (int64, error) { return r.id, nil }
