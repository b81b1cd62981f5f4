package wasmsql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// Begin implements [driver.Conn].
func (c *conn) Begin() (driver.Tx, error) { return c.BeginTx(context.Background(), driver.TxOptions{}) }

// BeginTx implements [driver.ConnBeginTx].
func (c *conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	statements, err := beginning(c.dialect, o)
	for n := 0; n < len(statements) && err == nil; n++ {
		_, err = c.run(ctx, statements[n], nil, 0)
	}
	if c.dialect == sqlite && !o.ReadOnly && errors.Is(err, abi.ErrPermissionDenied) { // the grant may allow reading
		_, err = c.run(ctx, "BEGIN", nil, 0)
	}
	if err != nil {
		return nil, err
	}
	if c.inTx = true; c.dialect == sqlite && o.ReadOnly {
		c.flags = readOnly
	}
	return tx{c}, nil
}

// beginning returns the statements that begin a transaction.
func beginning(dialect string, o driver.TxOptions) ([]string, error) {
	switch {
	case dialect == sqlite && o.ReadOnly: // linearizable, which satisfies every level
		return []string{"BEGIN"}, nil
	case dialect == sqlite:
		return []string{"BEGIN IMMEDIATE"}, nil // waits for its turn now, so that it can't conflict later
	}
	var isolation, access string
	switch level := sql.IsolationLevel(o.Isolation); level {
	case sql.LevelDefault:
	case sql.LevelReadUncommitted, sql.LevelReadCommitted, sql.LevelRepeatableRead, sql.LevelSerializable:
		isolation = " ISOLATION LEVEL " + strings.ToUpper(level.String())
	case sql.LevelSnapshot:
		isolation = " ISOLATION LEVEL REPEATABLE READ"
	default:
		return nil, errorf(abi.ErrInvalidRequest, "%s doesn't have the isolation level %s; use sql.LevelSerializable", dialect, level)
	}
	if o.ReadOnly {
		access = " READ ONLY"
	}
	if dialect == mysql && isolation != "" {
		return []string{"SET TRANSACTION" + isolation, "START TRANSACTION" + access}, nil
	}
	return []string{"START TRANSACTION" + isolation + access}, nil
}

// tx is the transaction of a connection.
type tx struct{ conn *conn }

// Commit implements [driver.Tx].
func (t tx) Commit() error {
	_, err := t.conn.run(context.Background(), "COMMIT", nil, 0)
	// SQLite keeps the transaction if a deferred constraint fails, but database/sql forgets it.
	if after := t.Rollback(); after != nil {
		return errors.Join(err, after)
	}
	return err
}

// Rollback implements [driver.Tx].
func (t tx) Rollback() error {
	c := t.conn
	c.inTx, c.open, c.flags = false, false, 0
	if !inTransaction(c.number) {
		c.writer.settle()
		return nil
	}
	_, err := c.run(context.Background(), "ROLLBACK", nil, 0)
	if inTransaction(c.number) {
		return c.Close() // rolls back, too; the next statement reconnects
	}
	return err
}

// InTransaction reports whether the last statement has left a transaction open.
func (c *conn) InTransaction() bool { return c.open }
