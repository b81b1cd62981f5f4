package sqlite

import (
	"context"
	"database/sql/driver"
	"sync/atomic"
)

// Prepare implements [driver.Conn].
func (c *Conn) Prepare(query string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), query)
}

// PrepareContext implements [driver.ConnPrepareContext].
func (c *Conn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	s := &stmt{conn: c, query: query, inputs: -1}
	if Locate == nil {
		return s, nil
	}
	var err error
	if s.all, err = c.choose(query, Prepare); len(s.all) > 0 && !c.settings.PreparesLate {
		err = c.check(ctx, &s.all[0])
	}
	if err != nil {
		return nil, err
	}
	if len(s.all) > 0 && c.settings.Inputs != nil {
		s.inputs = c.settings.Inputs(&s.all[0])
	}
	return s, nil
}

// A connection remembers this many statements that the database has accepted, if their text isn't
// longer. Some libraries prepare a statement each time that they run it.
const (
	maxAccepted     = 100
	maxAcceptedText = 8 << 10
)

// schemaChanges increases whenever the process may have changed the schema of a database.
var schemaChanges atomic.Uint64

// explain begins a statement that is only prepared. Voters answer it from their own copies.
const explain = "EXPLAIN QUERY PLAN "

// check returns the error with which SQLite fails to prepare a statement.
func (c *Conn) check(ctx context.Context, s *Statement) (err error) {
	switch s.verb {
	case "PRAGMA", "EXPLAIN", "VACUUM": // a pragma would take effect, and the others can't be explained
		return nil
	}
	schema := schemaChanges.Load()
	if at, ok := c.accepted[s.text]; ok && at == schema {
		return nil
	}
	text, nulls := explain+s.text, make([]driver.NamedValue, s.Parameters)
	if e, ok := c.wholeConn.(explainer); ok {
		err = e.Explain(ctx, text, nulls)
	} else {
		_, err = c.wholeConn.ExecContext(ctx, text, nulls)
	}
	if err != nil || len(s.text) > maxAcceptedText {
		return c.failure(ctx, err)
	}
	if c.accepted == nil || len(c.accepted) == maxAccepted {
		c.accepted = map[string]uint64{}
	}
	c.accepted[s.text] = schema
	return nil
}

// explainer is a connection of package wasmsql, unless the program has the SDK of version 0.4.
type explainer interface {
	Explain(ctx context.Context, query string, args []driver.NamedValue) error
}

// noteSchema is called after statements have run. A change of the schema counts until its
// transaction ends, since it may be rolled back, and other connections see it only then.
func (c *Conn) noteSchema(ran []Statement) {
	for n := range ran {
		verb := ran[n].verb
		c.altering = c.altering || verb == "CREATE" || verb == "ALTER" || verb == "DROP"
	}
	if c.altering {
		schemaChanges.Add(1)
		c.altering = c.InTransaction()
	}
}

// stmt is a prepared statement.
type stmt struct {
	conn   *Conn
	query  string
	all    []Statement // nil in a pool
	inputs int
}

func (s *stmt) NumInput() int { return s.inputs }

func (*stmt) Close() error { return nil }

func (s *stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	if s.all == nil {
		return s.conn.ExecContext(ctx, s.query, args)
	}
	return s.conn.exec(ctx, s.all, args)
}

func (s *stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	if s.all == nil {
		return s.conn.QueryContext(ctx, s.query, args)
	}
	return s.conn.query(ctx, s.all, args)
}

func (s *stmt) Exec(args []driver.Value) (driver.Result, error) {
	return s.ExecContext(context.Background(), numbered(args))
}

func (s *stmt) Query(args []driver.Value) (driver.Rows, error) {
	return s.QueryContext(context.Background(), numbered(args))
}

func numbered(args []driver.Value) (all []driver.NamedValue) {
	for n, v := range args {
		all = append(all, driver.NamedValue{Ordinal: n + 1, Value: v})
	}
	return all
}
