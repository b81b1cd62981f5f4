package wasmsql

import (
	"bytes"
	"context"
	"database/sql/driver"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/sdk/go/internal/abi"
)

// conn is a connection. It never returns driver.ErrBadConn, after which database/sql would repeat a
// statement that may have been committed. The node reconnects by itself.
type conn struct {
	address

	number  uint32
	dialect string
	writer  *writer // nil unless it is SQLite

	chosen *timeFormat // by the data source name; nil if the database decides
	known  *knownTimes // nil unless it is SQLite
	held   *finding    // from the first time in a transaction to its end

	raw       bool                                                  // values are read as they are stored
	functions map[string]func([]driver.Value) (driver.Value, error) // by their line in declared
	declared  string
	answer    func([]byte) []byte // nil without functions

	open  bool   // the last statement has left a transaction open
	inTx  bool   // from BeginTx until Commit or Rollback
	flags uint32 // of the statements in that transaction
	args  []byte // the last encoded arguments, for their memory
	rest  int64  // see takeRest

	// Guests are slow at text, and often repeat a statement.
	lastQuery   string
	lastWrites  bool
	lastColumns *columns
}

var (
	_ driver.ConnBeginTx    = (*conn)(nil)
	_ driver.ExecerContext  = (*conn)(nil)
	_ driver.QueryerContext = (*conn)(nil)
	_ driver.Pinger         = (*conn)(nil)
)

const (
	readOnly = 1        // the flag of sql_run
	keptArgs = 16 << 10 // bytes
)

// ExecContext implements [driver.ExecerContext].
func (c *conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	b, err := c.run(ctx, query, args, resultBytes)
	if err != nil {
		return nil, err
	}
	_ = c.drop(c.takeRest()) // the statement has succeeded, and its rows also end with the connection
	return result{changes: b.integer(), lastID: b.integer(), hasID: c.dialect == sqlite || c.dialect == mysql}, nil
}

// QueryContext implements [driver.QueryerContext].
func (c *conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if send := jobSender.Load(); send != nil && query == sendJob {
		return (*send)(c, args)
	}
	b, err := c.run(ctx, query, args, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	b = b[resultBytes:]
	if c.lastColumns == nil || !bytes.HasPrefix(b, c.lastColumns.encoded) {
		if c.lastColumns = newColumns(b, c.dialect); c.raw {
			clear(c.lastColumns.kinds)
		}
	}
	b = b[len(c.lastColumns.encoded):]
	return &rows{columns: c.lastColumns, all: b, unread: b, conn: c, rest: c.takeRest()}, nil
}

// Ping implements [driver.Pinger].
func (c *conn) Ping(ctx context.Context) error {
	_, err := c.run(ctx, "SELECT 1", nil, 0)
	return err
}

// Close implements [driver.Conn].
func (c *conn) Close() error {
	abi.SQLClose(c.number)
	c.open = false
	c.writer.settle()
	return nil
}

// run runs a statement, and returns up to most bytes of its result.
func (c *conn) run(ctx context.Context, query string, args []driver.NamedValue, most int32) (values, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if c.inTx && !inTransaction(c.number) { // the statement would be committed on its own
		return nil, errorf(abi.ErrConflict,
			"the transaction has ended before Commit or Rollback: by one of its statements, or with the request that began it")
	}
	if c.open && !inTransaction(c.number) {
		if answered, err := c.afterRequest(query); answered {
			return make(values, resultBytes+1+8), err
		}
	}
	format, err := c.timeFormat(ctx, query, args)
	if err != nil {
		return nil, err
	}
	encoded, names, err := encode(c.args[:0], args, format)
	if err != nil {
		return nil, err
	}
	if cap(encoded) <= keptArgs {
		c.args = encoded
	}
	if query != c.lastQuery {
		c.lastQuery, c.lastWrites = query, mayWrite(query)
	}
	if c.writer != nil && c.flags&readOnly == 0 && (c.lastWrites || inTransaction(c.number)) {
		if err := c.writer.await(ctx, c.number, c.lastWrites); err != nil {
			return nil, err
		}
		defer c.writer.ran(c.number)
	}
	return c.call(ctx, query, encoded, names, most)
}

// afterRequest answers the statements of a transaction that has ended with its request. They would
// be committed one by one.
func (c *conn) afterRequest(query string) (answered bool, _ error) {
	word, rest := firstWord(query)
	rollback := among(word, "ROLLBACK") && !among("TO", strings.Fields(rest)...)
	c.open = !rollback && !among(word, "BEGIN", "START", "COMMIT", "END")
	if rollback || among(word, "BEGIN", "START") {
		return rollback, nil
	}
	return true, errorf(abi.ErrConflict,
		"the transaction was rolled back at the end of the request that began it; run ROLLBACK, or set `process: true`")
}

// query runs one of the driver's own statements, and returns the values of all its rows.
func (c *conn) query(ctx context.Context, query string) (all []driver.Value, err error) {
	b, err := c.run(ctx, query, nil, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	b = b[resultBytes:]
	for b = b[len(newColumns(b, c.dialect).encoded):]; len(b) > 0; {
		all = append(all, b.next())
	}
	return all, nil
}

// another returns a second connection to the same database. The caller must close it.
func (c *conn) another() *conn {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	lastNumber++
	return &conn{address: c.address, number: lastNumber, dialect: c.dialect, writer: c.writer, known: c.known}
}

// call passes a statement to the node.
func (c *conn) call(ctx context.Context, query string, args, names []byte, most int32) (values, error) {
	abi.Calling.Lock()
	defer abi.Calling.Unlock()
	var timeout int64
	deadline, limited := ctx.Deadline()
	if limited {
		if timeout = abi.Milliseconds(min(time.Until(deadline), 1<<62)); timeout <= 0 {
			return nil, context.DeadlineExceeded
		}
	}
	argsAt, argsSize := abi.Data(args)
	namesAt, namesSize := abi.Data(names)
	size := c.runAsDriver(func(more uint32) int32 {
		size := abi.SQLRun(c.number, c.capability, c.database, query, argsAt, argsSize, namesAt, namesSize, c.flags|more, timeout)
		return abi.Finished(size, ctx.Done(), c.answer)
	})
	if c.open = inTransaction(c.number); size >= 0 {
		return abi.ResultUpTo(min(size, most)), nil
	}
	e := failure(size)
	e.Code = string(abi.ResultUpTo(abi.SQLErrorCode()))
	e.late = limited && !time.Now().Before(deadline)
	e.canceled = errors.Is(ctx.Err(), context.Canceled)
	return nil, e
}

func inTransaction(connection uint32) bool { return abi.SQLInTransaction(connection) > 0 }

// Prepare implements [driver.Conn]. The node prepares a statement when it first runs, and finds it
// again by its text. So mistakes in it show only then.
func (c *conn) Prepare(query string) (driver.Stmt, error) { return stmt{c, query}, nil }

// stmt is a prepared statement.
type stmt struct {
	conn  *conn
	query string
}

// ExecContext implements [driver.StmtExecContext].
func (s stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.ExecContext(ctx, s.query, args)
}

// QueryContext implements [driver.StmtQueryContext].
func (s stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.QueryContext(ctx, s.query, args)
}

// Exec implements [driver.Stmt].
func (s stmt) Exec(args []driver.Value) (driver.Result, error) {
	return s.ExecContext(context.Background(), unnamed(args))
}

// Query implements [driver.Stmt].
func (s stmt) Query(args []driver.Value) (driver.Rows, error) {
	return s.QueryContext(context.Background(), unnamed(args))
}

// NumInput implements [driver.Stmt]. The database checks the number of arguments.
func (stmt) NumInput() int { return -1 }

// Close implements [driver.Stmt].
func (stmt) Close() error { return nil }

func unnamed(args []driver.Value) []driver.NamedValue {
	named := make([]driver.NamedValue, len(args))
	for n, v := range args {
		named[n] = driver.NamedValue{Ordinal: n + 1, Value: v}
	}
	return named
}

// result is the outcome of Exec.
type result struct {
	changes, lastID int64
	hasID           bool
}

// resultBytes is the size of the first two values of a result, which are all that Exec needs.
const resultBytes = 2 * (1 + 8)

// RowsAffected implements [driver.Result].
func (r result) RowsAffected() (int64, error) { return r.changes, nil }

// LastInsertId implements [driver.Result].
func (r result) LastInsertId() (int64, error) {
	if !r.hasID {
		return 0, errorf(abi.ErrInvalidRequest, "this database doesn't tell the id of the last row; use INSERT … RETURNING id")
	}
	return r.lastID, nil
}
