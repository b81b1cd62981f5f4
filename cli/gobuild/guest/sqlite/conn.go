package sqlite

import (
	"context"
	"database/sql/driver"
	"strings"
)

// wholeConn is a connection of package wasmsql.
type wholeConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ExecerContext
	driver.QueryerContext
	driver.Pinger
}

// conn translates the errors of a connection. Rows need no translation, since a query returns all
// of them at once.
type conn struct {
	wholeConn

	translate Translate
}

func (c conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	result, err := c.wholeConn.ExecContext(ctx, query, withoutSurplus(query, args))
	return result, c.translate.apply(err)
}

func (c conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	rows, err := c.wholeConn.QueryContext(ctx, query, withoutSurplus(query, args))
	return rows, c.translate.apply(err)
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

func (c conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	begun, err := c.wholeConn.BeginTx(ctx, o)
	if err != nil {
		return nil, c.translate.apply(err)
	}
	return tx{begun, c.translate}, nil
}

func (c conn) Prepare(query string) (driver.Stmt, error) {
	prepared, err := c.wholeConn.Prepare(query)
	if err != nil {
		return nil, c.translate.apply(err)
	}
	return stmt{prepared, c, query}, nil
}

type tx struct {
	driver.Tx

	translate Translate
}

func (t tx) Commit() error { return t.translate.apply(t.Tx.Commit()) }

type stmt struct {
	driver.Stmt

	conn  conn
	query string
}

func (s stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.ExecContext(ctx, s.query, args)
}

func (s stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.QueryContext(ctx, s.query, args)
}
