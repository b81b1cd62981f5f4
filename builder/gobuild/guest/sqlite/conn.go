package sqlite

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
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

	driver     Driver
	settings   Settings
	address    string // for package wasmsql
	knowsTimes bool   // settings.WriteTime suits the database

	// Only a process uses these fields.
	path     string            // of the file; empty for a database in memory
	last     result            // of Exec
	accepted map[string]uint64 // the texts that were prepared, with schemaChanges at that time
	altering bool              // its open transaction may have changed the schema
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

// InTransaction reports whether a transaction of a process is open.
func (c *Conn) InTransaction() bool { return c.wholeConn.(ofProcess).InTransaction() }

// Exec runs statements.
func (c *Conn) Exec(query string, args []driver.Value) (driver.Result, error) {
	return c.ExecContext(context.Background(), query, numbered(args))
}

// Query runs statements, and returns the rows of the last one.
func (c *Conn) Query(query string, args []driver.Value) (driver.Rows, error) {
	return c.QueryContext(context.Background(), query, numbered(args))
}

// ExecContext implements [driver.ExecerContext].
func (c *Conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if Locate == nil {
		args, err := c.argumentsInPool(ctx, query, args)
		if err != nil {
			return nil, err
		}
		r, err := c.wholeConn.ExecContext(ctx, query, args)
		return r, c.driver.translate(err)
	}
	call := Exec
	if len(args) == 0 {
		call = Script
	}
	all, err := c.choose(query, call)
	if err != nil {
		return nil, err
	}
	return c.exec(ctx, all, args)
}

// QueryContext implements [driver.QueryerContext].
func (c *Conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if strings.HasPrefix(query, "SEND JOB --") { // from wasmsql.SendJob, with arguments but no parameters
		return c.wholeConn.QueryContext(ctx, query, args)
	}
	if Locate == nil {
		args, err := c.argumentsInPool(ctx, query, args)
		if err != nil {
			return nil, err
		}
		found, err := c.wholeConn.QueryContext(ctx, query, args)
		if typed, ok := found.(typedRows); ok && c.settings.Zone != nil {
			found = &rows{typed, &c.settings}
		}
		return found, c.driver.translate(err)
	}
	all, err := c.choose(query, Query)
	if err != nil {
		return nil, err
	}
	return c.query(ctx, all, args)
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

// argumentsInPool returns the arguments for a node, which binds them as for our SDK.
func (c *Conn) argumentsInPool(ctx context.Context, query string, args []driver.NamedValue) ([]driver.NamedValue, error) {
	if err := c.writeTimes(ctx, args); err != nil {
		return nil, err
	}
	if len(args) > 1 && !c.driver.Rules.BindsNumbers && strings.Contains(query, "$") &&
		slices.ContainsFunc(split(query), func(s Statement) bool { return s.renumbered }) {
		return nil, errors.New("in a pool, $2 is always the second argument, but this driver numbers such parameters as they appear; " +
			"write ?2, or set `process: true`")
	}
	return withoutSurplus(query, args), nil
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
	lock := c.settings.lock
	if c.settings.Lock != nil {
		var err error
		if lock, err = c.settings.Lock(o, lock); err != nil {
			return nil, err
		}
	}
	if Locate != nil && (!o.ReadOnly || !c.driver.Strict) { // the other drivers let a read-only transaction write
		_, err := c.ExecContext(ctx, "BEGIN "+lock, nil)
		if lock != "" && onlyReads(err) {
			_, err = c.ExecContext(ctx, "BEGIN", nil)
		}
		return plainTx{c}, err
	}
	begun, err := c.wholeConn.BeginTx(ctx, o)
	if err != nil {
		return nil, c.driver.translate(err)
	}
	return tx{begun, c.driver}, nil
}

// onlyReads reports whether a statement has failed because its connection may not write.
func onlyReads(err error) bool {
	e, ok := errors.AsType[*wasmsql.Error](err)
	return ok && (e.Code == strconv.Itoa(readOnly) || errors.Is(err, wasmatrix.ErrPermissionDenied))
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
	if t.conn.InTransaction() {
		_, err = t.conn.ExecContext(context.Background(), "ROLLBACK", nil)
	}
	return err
}
