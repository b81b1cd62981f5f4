package sqlite

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"
)

// wholeConn is a connection of package wasmsql.
type wholeConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ExecerContext
	driver.QueryerContext
	driver.Pinger
}

// Conn gives a connection the values and errors of a driver.
type Conn struct {
	wholeConn

	driver   Driver
	settings Settings
}

// ofProcess is what a connection of a process can do besides. A pool may have an older SDK.
type ofProcess interface {
	InTransaction() bool
	AddFunction(name string, arguments int, pure bool, f func([]driver.Value) (driver.Value, error)) error
}

// AddFunction lets statements call a scalar function. arguments is their number, or -1 for any.
func (c *Conn) AddFunction(name string, arguments int, pure bool, f func([]driver.Value) (driver.Value, error)) error {
	if Locate == nil {
		return fmt.Errorf("SQLite's function %s in Go needs `process: true`", name)
	}
	return c.wholeConn.(ofProcess).AddFunction(name, arguments, pure, f)
}

// ExecContext implements [driver.ExecerContext].
func (c *Conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if target := vacuumTarget(query); target != "" {
		return driver.RowsAffected(0), c.vacuumInto(ctx, target, args)
	}
	result, err := c.wholeConn.ExecContext(ctx, query, c.arguments(query, args))
	return result, c.driver.translate(err)
}

// QueryContext implements [driver.QueryerContext].
func (c *Conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	found, err := c.wholeConn.QueryContext(ctx, query, c.arguments(query, args))
	if typed, ok := found.(typedRows); ok && (c.settings.Read != nil || c.settings.Zone != nil) {
		found = &rows{typed, &c.settings}
	}
	return found, c.driver.translate(err)
}

// value returns the only value of a query.
func (c *Conn) value(ctx context.Context, query string, args ...driver.NamedValue) (driver.Value, error) {
	row := make([]driver.Value, 1)
	found, err := c.wholeConn.QueryContext(ctx, query, args)
	if err == nil {
		err = errors.Join(found.Next(row), found.Close())
	}
	return row[0], c.driver.translate(err)
}

func (c *Conn) arguments(query string, args []driver.NamedValue) []driver.NamedValue {
	for n, arg := range args {
		if t, ok := arg.Value.(time.Time); ok && c.settings.WriteTime != nil {
			args[n].Value = c.settings.WriteTime(t)
		}
	}
	return withoutSurplus(query, args)
}

type typedRows interface {
	driver.RowsColumnTypeDatabaseTypeName
	driver.RowsColumnTypeScanType
}

// rows converts values. Its errors need no translation, since a query returns all rows at once.
type rows struct {
	typedRows

	*Settings
}

func (r *rows) Next(to []driver.Value) error {
	if err := r.typedRows.Next(to); err != nil {
		return err
	}
	for n := range to {
		if r.Read != nil {
			to[n] = r.Read(to[n], r.ColumnTypeDatabaseTypeName(n))
		}
		if t, ok := to[n].(time.Time); ok && r.Zone != nil {
			to[n] = t.In(r.Zone)
		}
	}
	return nil
}

func (r *rows) ColumnTypeScanType(column int) reflect.Type {
	if declared := r.ColumnTypeDatabaseTypeName(column); r.Read != nil && (IsTime(declared) || declared == "BOOLEAN") {
		return reflect.TypeFor[any]()
	}
	return r.typedRows.ColumnTypeScanType(column)
}

// withoutSurplus drops the arguments that no question mark can take. The usual drivers ignore them,
// and programs rely on that, but nodes reject them.
func withoutSurplus(query string, args []driver.NamedValue) []driver.NamedValue {
	if most := strings.Count(query, "?"); len(args) > most && !hasNames(query) {
		return args[:most]
	}
	return args
}

// hasNames reports whether a query may have parameters with a name or a number.
func hasNames(query string) bool {
	for _, rest := range strings.Split(query, "?")[1:] {
		if rest != "" && '0' <= rest[0] && rest[0] <= '9' {
			return true
		}
	}
	return strings.ContainsAny(query, ":@$")
}

// BeginTx implements [driver.ConnBeginTx].
func (c *Conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	if Locate != nil && !o.ReadOnly {
		_, err := c.ExecContext(ctx, c.settings.begin, nil)
		return plainTx{c}, err
	}
	begun, err := c.wholeConn.BeginTx(ctx, o)
	if err != nil {
		return nil, c.driver.translate(err)
	}
	return tx{begun, c.driver}, nil
}

// Prepare implements [driver.Conn].
func (c *Conn) Prepare(query string) (driver.Stmt, error) {
	prepared, err := c.wholeConn.Prepare(query)
	if err != nil {
		return nil, c.driver.translate(err)
	}
	return stmt{prepared, c, query}, nil
}

type tx struct {
	driver.Tx

	driver Driver
}

func (t tx) Commit() error { return t.driver.translate(t.Tx.Commit()) }

// plainTx is a transaction that a statement has begun.
type plainTx struct{ conn *Conn }

// Commit ends the transaction even if a deferred constraint fails, since database/sql forgets it.
func (t plainTx) Commit() error {
	_, err := t.conn.ExecContext(context.Background(), "COMMIT", nil)
	return cmp.Or(err, t.Rollback())
}

func (t plainTx) Rollback() (err error) {
	if t.conn.wholeConn.(ofProcess).InTransaction() {
		_, err = t.conn.ExecContext(context.Background(), "ROLLBACK", nil)
	}
	return err
}

type stmt struct {
	driver.Stmt

	conn  *Conn
	query string
}

func (s stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.ExecContext(ctx, s.query, args)
}

func (s stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.QueryContext(ctx, s.query, args)
}
